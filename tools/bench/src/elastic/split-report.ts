/** Reports the latency around a split, as JSON and as text. */
import type { LoadOptions } from '../load/document-load.ts';
import { describeTargets, judge, type Target, type TargetResult } from '../report/targets.ts';
import type { Split } from './split-run.ts';
import { describePhases } from './under-load-report.ts';

export interface SplitReport extends Split, LoadOptions {
  readonly targets: readonly TargetResult[];
}

const target: Target = { workload: 'split', must: 3, aim: 1.5, unit: '×' };

export function judgeSplit({ before, splitting }: Split): TargetResult[] {
  return judge([target], () => before.p99Us && splitting.p99Us && splitting.p99Us / before.p99Us);
}

export function printSplitReport(report: SplitReport, print: (line: string) => void): void {
  const { before, splitting, after, targets } = report;
  for (const line of describePhases(report, { before, 'from the split on': splitting, afterwards: after })) print(line);
  for (const line of describeTargets(targets, () => 'p99 from the split on ÷ before')) print(line);
}
