/** Runs work until it is warm: its code is compiled, and the caches hold what they are going to hold. */
import type { Cost, Speed } from './job.ts';

type Stretch = Pick<Speed & Cost, 'opsPerSecond' | 'diskReadsPerOperation'>;

/** A smaller gain is noise. */
const minGain = 0.05;
const minSavedReads = 0.005;

/**
 * Ends after two stretches in a row were no better than the best before them, or after `maxStretches`.
 * @returns false if the work was still getting faster at the end
 */
export async function warmUp(runStretch: () => Promise<Stretch>, maxStretches: number): Promise<boolean> {
  let [fastest, fewestReads] = [0, Infinity];
  let steady = 0;
  for (let stretches = 0; stretches < maxStretches && steady < 2; stretches++) {
    const { opsPerSecond, diskReadsPerOperation: reads = 0 } = await runStretch();
    const isBetter = opsPerSecond > (1 + minGain) * fastest || reads < (1 - minGain) * fewestReads - minSavedReads;
    steady = isBetter ? 0 : steady + 1;
    if (isBetter) [fastest, fewestReads] = [Math.max(fastest, opsPerSecond), Math.min(fewestReads, reads)];
  }
  return steady === 2;
}
