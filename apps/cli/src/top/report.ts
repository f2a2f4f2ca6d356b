/** The text of `kv top`: whole for a pipe, or in parts for a window. */
import type { ClusterActivity } from '@kv/admin-client';
import { paint } from '../terminal/paint.ts';
import { printable } from '../terminal/printable.ts';
import { formatLatency, formatRate, formatShare } from './figures.ts';
import { listsOf, stateNames } from './lists.ts';

const partitionsShown = 4;

export function formatReport(activity: ClusterActivity): string {
  const lists = listsOf(activity, Number.POSITIVE_INFINITY).flatMap((list) => ['', ...list.lines(0, list.entries)]);
  return [...summaryOf(activity), ...lists].join('\n');
}

/** Two lines. Members without figures come first, because the sums lack their requests. */
export function summaryOf({ members, total, refusedPerSecond, hotPartitions = [] }: ClusterActivity): string[] {
  const missing = Object.entries(stateNames).flatMap(([state, word]) => {
    const names = members.filter((member) => member.state === state).map(({ name }) => printable(name));
    if (names.length === 0) return [];
    return [
      paint(state === 'down' ? 'red' : 'yellow', `${names.length > 2 ? names.length : names.join(' and ')} ${word}`),
    ];
  });
  const facts = [
    members.length === 1 ? '1 node' : `${members.length} nodes`,
    ...missing,
    paint('bold', `${formatRate(total.perSecond)} ops/s`),
    total.failedPerSecond > 0 && paint('red', `${formatRate(total.failedPerSecond)} failed/s`),
    refusedPerSecond > 0 && paint('yellow', `${formatRate(refusedPerSecond)} refused/s`),
    total.p50Ms !== undefined && `p50 ${formatLatency(total.p50Ms)} · p99 ${formatLatency(total.p99Ms)}`,
  ];
  const partitions = hotPartitions
    .slice(0, partitionsShown)
    .map(({ partition, perSecond }) => `${partition} (${formatShare(perSecond, total.perSecond)})`);
  return [facts.filter(Boolean).join(' · '), `hottest partitions: ${partitions.join(', ') || 'none'}`];
}
