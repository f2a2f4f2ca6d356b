/** Reports the latency around a split, as JSON and as text. */
import { describeRun, type Run } from '../report/describe.ts';
import { alignColumns, formatNumber, formatSize } from '../report/formatting.ts';
import { describeTargets, judge, type Target, type TargetResult } from '../report/targets.ts';
import type { LoadOptions } from './elastic-load.ts';
import { describePhase } from './elastic-report.ts';
import type { Split } from './split-run.ts';

export interface SplitReport extends Split, LoadOptions, Run {
  readonly suite: 'split';
  readonly targets: readonly TargetResult[];
}

const target: Target = { workload: 'split', must: 3, aim: 1.5, unit: '×' };

export function judgeSplit({ before, splitting }: Split): TargetResult[] {
  return judge([target], () => before.p99Us && splitting.p99Us && splitting.p99Us / before.p99Us);
}

/** True if no call failed, no read was stale and no write was lost. */
export function isFaultless({ before, splitting, after, staleReads, lost }: Split): boolean {
  return staleReads + lost === 0 && [before, splitting, after].every(({ failed }) => Object.keys(failed).length === 0);
}

export function printSplitReport(report: SplitReport, print: (line: string) => void): void {
  const { values, valueBytes, perSecond, before, splitting, after, staleReads, lost, targets } = report;
  for (const line of describeRun(report)) print(line);
  const data = `${formatNumber(values)} values of ${formatSize(valueBytes)}`;
  print(`\n${data}, ${perSecond} operations per second, half of them writes\n`);
  const rows = [
    ['', 'seconds', 'done', 'failed', 'p50', 'p99'],
    ['before', ...describePhase(before)],
    ['from the split on', ...describePhase(splitting)],
    ['afterwards', ...describePhase(after)],
  ];
  for (const line of alignColumns(rows, 1)) print(line);
  print(`\nlost writes: ${lost}, stale reads: ${staleReads}\n`);
  for (const line of describeTargets(targets, () => 'p99 from the split on ÷ before')) print(line);
}
