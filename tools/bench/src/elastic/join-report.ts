/** Reports the cost of a join, as JSON and as text. */
import { alignColumns, formatMiB, formatNumber, formatSize } from '../report/formatting.ts';
import { describeTargets, judge, type Target, type TargetResult } from '../report/targets.ts';
import type { Join } from './join-run.ts';

export interface JoinReport {
  readonly values: number;
  readonly valueBytes: number;
  readonly join: Join;
  readonly targets: readonly TargetResult[];
}

const target: Target = { workload: 'join', against: 'streaming', must: 6, aim: 3, unit: '×' };
/** With fewer bytes, V8's compiler takes much of the time. */
const leastBytes = 1_000_000_000;
/** Four nodes share three replicas. */
const newShare = 3 / 4;

export function judgeJoin(join: Join): TargetResult[] {
  return judge([target], () => (join.streamed.bytes < leastBytes ? undefined : timesStreaming(join)));
}

function timesStreaming({ giversSeconds, receiverSeconds, emptySeconds, streamed }: Join): number {
  return Math.max(0, giversSeconds + receiverSeconds - emptySeconds) / streamed.processorSeconds;
}

export function printJoinReport(report: JoinReport, print: (line: string) => void): void {
  const { values, valueBytes, join, targets } = report;
  const { seconds, giversSeconds, receiverSeconds, cleanupSeconds, emptySeconds, streamed } = join;
  print(
    `\n${formatNumber(values)} values of ${formatSize(valueBytes)}; the new node got ${formatMiB(streamed.bytes)}\n`,
  );
  const rows = [
    ['', 'seconds', 'CPU seconds'],
    ['the join', seconds.toFixed(1), (giversSeconds + receiverSeconds).toFixed(2)],
    ['  the three old nodes', '', giversSeconds.toFixed(2)],
    ['  the new node', '', receiverSeconds.toFixed(2)],
    ['a join without data', '', emptySeconds.toFixed(2)],
    ['bare streaming of the same files', streamed.seconds.toFixed(1), streamed.processorSeconds.toFixed(2)],
    ['afterwards the old nodes free their room', '', cleanupSeconds.toFixed(2)],
  ];
  for (const line of alignColumns(rows, 1)) print(line);
  print(
    `\nafter its start, the new node received ${formatNumber((newShare * values) / join.moveSeconds)} values a second\n`,
  );
  if (targets.length === 0) print(`${formatNumber(timesStreaming(join))} × bare streaming; not judged below 1 GB`);
  else for (const line of describeTargets(targets, () => 'CPU time, less an empty join ÷ bare streaming')) print(line);
}
