/** What a run found, as `--json` prints it, and as text. */
import type { LoadOptions } from '../load/document-load.ts';
import type { Findings, Run } from '../report/describe.ts';
import { describeTargets, judge, type Target, type TargetResult } from '../report/targets.ts';
import type { Elastic } from './elastic-run.ts';
import { describePhases } from './under-load-report.ts';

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

export function printElasticReport(report: Findings<ElasticReport>, print: (line: string) => void): void {
  const phases = {
    'three nodes': report.before,
    'a fourth node joins': report.joining,
    'four nodes': report.between,
    'the fourth node leaves': report.leaving,
  };
  for (const line of describePhases(report, phases)) print(line);
  for (const line of describeTargets(report.targets, ({ workload }) => meanings[workload] ?? '')) print(line);
}
