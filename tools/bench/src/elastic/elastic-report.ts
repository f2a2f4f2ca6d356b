/** What a run found, as `--json` prints it, and as text. */
import { describeRun, type Run } from '../report/describe.ts';
import { alignColumns, formatDuration, formatNumber, formatSize } from '../report/formatting.ts';
import { describeTargets, judge, type Target, type TargetResult } from '../report/targets.ts';
import type { LoadOptions, Phase } from './elastic-load.ts';
import type { Elastic } from './elastic-run.ts';

export interface ElasticReport extends Elastic, LoadOptions, Run {
  readonly suite: 'elastic';
  readonly targets: readonly TargetResult[];
}

const targets: readonly Target[] = [
  { workload: 'time', must: 10, aim: 5, unit: 'minutes' },
  { workload: 'copies', must: 1.05, aim: 1, unit: '×' },
  { workload: 'latency', must: 3, aim: 1.5, unit: '×' },
];

const meanings: Readonly<Record<string, string>> = {
  time: 'to join and to leave',
  copies: 'copies that moved, over the fewest that have to',
  latency: 'p99 while copies move, over that before or 17 ms',
};
/** Three times that is what users may notice. */
const unnoticedUs = 50_000 / 3;

export function judgeElastic({ before, joining, leaving }: Elastic): TargetResult[] {
  const slowest = Math.max(joining.p99Us ?? 0, leaving.p99Us ?? 0);
  const figures: Readonly<Record<string, number | undefined>> = {
    time: (joining.seconds + leaving.seconds) / 60,
    copies: (joining.takenCopies + leaving.takenCopies) / (joining.idealCopies + leaving.idealCopies),
    latency: slowest / Math.max(before.p99Us ?? 0, unnoticedUs),
  };
  return judge(targets, ({ workload }) => figures[workload]);
}

/** Calls that failed, in all phases. */
export function failuresIn({ before, joining, between, leaving }: Elastic): number {
  const counts = [before, joining, between, leaving].flatMap(({ failed }) => Object.values(failed));
  return counts.reduce((sum, count) => sum + count, 0);
}

export function printReport(report: ElasticReport, print: (line: string) => void): void {
  const { values, valueBytes, perSecond, before, joining, between, leaving, staleReads, lost } = report;
  for (const line of describeRun(report)) print(line);
  print(
    `\n${formatNumber(values)} values of ${formatSize(valueBytes)}, ${perSecond} operations per second, half of them writes\n`,
  );
  const phases: [string, Phase][] = [
    ['three nodes', before],
    ['a fourth node joins', joining],
    ['four nodes', between],
    ['the fourth node leaves', leaving],
  ];
  const rows = phases.map(([name, phase]) => [name, ...describePhase(phase)]);
  for (const line of alignColumns([['', 'seconds', 'done', 'failed', 'p50', 'p99'], ...rows], 1)) print(line);
  print(
    `\nlost writes: ${lost}, stale reads: ${staleReads}, reads that missed a sloppy write: ${report.sloppyMisses}\n`,
  );
  for (const line of describeTargets(report.targets, ({ workload }) => meanings[workload] ?? '')) print(line);
}

export function describePhase({ seconds, done, failed, p50Us = 0, p99Us = 0 }: Phase): string[] {
  const failures = Object.entries(failed).map(([code, count]) => `${count} ${code}`);
  return [
    seconds.toFixed(1),
    formatNumber(done),
    failures.join(', ') || '0',
    formatDuration(p50Us),
    formatDuration(p99Us),
  ];
}
