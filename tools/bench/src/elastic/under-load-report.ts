/** Reports the phases of an event under load, and the results of the load's checks. */
import type { LoadOptions } from '../load/document-load.ts';
import type { Phase } from '../load/load.ts';
import { alignColumns, formatDuration, formatNumber, formatSize } from '../report/formatting.ts';
import type { Checked } from './under-load.ts';

/** True if no call failed, no read was stale and no write was lost. */
export function isFaultless({ staleReads, lost }: Checked, phases: readonly Phase[]): boolean {
  return staleReads + lost === 0 && phases.every(({ failed }) => Object.keys(failed).length === 0);
}

export function describePhases(report: LoadOptions & Checked, phases: Readonly<Record<string, Phase>>): string[] {
  const { values, valueBytes, perSecond, lost, staleReads, sloppyMisses } = report;
  const rows = Object.entries(phases).map(([name, { seconds, done, failed, p50Us = 0, p99Us = 0 }]) => {
    const failures = Object.entries(failed).map(([code, count]) => `${count} ${code}`);
    return [
      name,
      seconds.toFixed(1),
      formatNumber(done),
      failures.join(', ') || '0',
      ...[p50Us, p99Us].map(formatDuration),
    ];
  });
  return [
    `\n${formatNumber(values)} values of ${formatSize(valueBytes)}, ${perSecond} operations per second, half of them writes\n`,
    ...alignColumns([['', 'seconds', 'done', 'failed', 'p50', 'p99'], ...rows], 1),
    `\nlost writes: ${lost}, stale reads: ${staleReads}, reads that missed a sloppy write: ${sloppyMisses}\n`,
  ];
}
