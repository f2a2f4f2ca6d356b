/** Reports the latency around a split, as JSON and as text. */
import type { LoadOptions } from '../load/document-load.ts';
import type { Phase } from '../load/load.ts';
import { formatNumber, formatSize } from '../report/formatting.ts';
import { describeTargets, judge, type Target, type TargetResult } from '../report/targets.ts';
import { describePhases } from './elastic-report.ts';
import type { Split } from './split-run.ts';

export interface SplitReport extends Split, LoadOptions {
  readonly targets: readonly TargetResult[];
}

const target: Target = { workload: 'split', must: 3, aim: 1.5, unit: '×' };

export function judgeSplit({ before, splitting }: Record<'before' | 'splitting', Phase>): TargetResult[] {
  return judge([target], () => before.p99Us && splitting.p99Us && splitting.p99Us / before.p99Us);
}

export function printSplitReport(report: SplitReport, print: (line: string) => void): void {
  const { values, valueBytes, before, splitting, after, targets } = report;
  const title = `${formatNumber(values)} values of ${formatSize(valueBytes)}; half of the calls are writes`;
  const phases = { before: [before], 'from the split on': [splitting], afterwards: [after] };
  for (const line of describePhases(title, phases, [report])) print(line);
  for (const line of describeTargets(targets, () => 'p99 from the split on ÷ before')) print(line);
}
