/** Compares the speed during a scrub with the speed without one. */
import { median } from '../measurement/median.ts';
import { alignColumns, formatNumber } from '../report/formatting.ts';
import { describeTargets, judge, type TargetResult } from '../report/targets.ts';

/** Gets come first, so that no compaction from the puts disturbs them. */
export const workloads = ['get-cold', 'put'] as const;
export type Workload = (typeof workloads)[number];

export interface Sample {
  readonly round: number;
  readonly workload: Workload;
  readonly scrubs: boolean;
  readonly opsPerSecond: number;
  /** Bytes a second that the scrub read during the measurement, at the node where it read the fewest. */
  readonly scrubRate: number;
}

export interface ScrubReport {
  readonly samples: readonly Sample[];
  /** Empty unless every node scrubbed during every measurement that asked for it. */
  readonly targets: readonly TargetResult[];
}

const mebibyte = 1024 * 1024;
/** The lowest rate of a scrub. Below it, the scrub did not run for the whole measurement. */
const minScrubRate = mebibyte;

export function judgeScrub(samples: readonly Sample[]): ScrubReport {
  if (samples.some(({ scrubs, scrubRate }) => scrubs && scrubRate < minScrubRate)) return { samples, targets: [] };
  const targets = workloads.map((workload) => ({ workload, must: 0.95, aim: 1, unit: '×' }));
  const ratioOf = (scrubbed: Sample): number[] =>
    samples
      .filter(({ round, workload, scrubs }) => !scrubs && round === scrubbed.round && workload === scrubbed.workload)
      .map(({ opsPerSecond }) => scrubbed.opsPerSecond / opsPerSecond);
  const measure = ({ workload }: { readonly workload: string }): number | undefined =>
    median(samples.filter((each) => each.scrubs && each.workload === workload).flatMap(ratioOf));
  return { samples, targets: judge(targets, measure) };
}

export function printScrub({ samples, targets }: ScrubReport, print: (line: string) => void): void {
  const rows = samples.map(({ round, workload, scrubs, opsPerSecond, scrubRate }) => [
    workload,
    scrubs ? 'on' : 'off',
    String(round + 1),
    ...[opsPerSecond, scrubRate / mebibyte].map((figure) => formatNumber(figure)),
  ]);
  const lines = alignColumns([['', 'scrub', 'round', 'a second', 'MiB/s scrubbed'], ...rows], 2);
  const verdict =
    targets.length === 0
      ? ['nothing is judged: a node did not scrub during a whole measurement']
      : describeTargets(targets, () => 'with a scrub ÷ without');
  for (const line of [...lines, '', ...verdict]) print(line);
}
