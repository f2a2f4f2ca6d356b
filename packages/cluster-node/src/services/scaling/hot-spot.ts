/** Finds the key or hash tag with the most requests in the whole cluster. */
import type { HotSpot } from '@kv/wire/internal';
import type { MemberLoad } from '../../base/scaling-ports.ts';

/** Adds up the hot spots that the members have reported. The `share` of the result refers to all requests of the cluster. */
export function hottestOf(loads: readonly MemberLoad[]): HotSpot | undefined {
  const operations = loads.reduce((sum, load) => sum + load.operations, 0);
  if (operations === 0) return undefined;
  const sums = new Map<string, HotSpot>();
  for (const { hotSpot, operations: own } of loads) {
    if (hotSpot === undefined) continue;
    const identity = `${hotSpot.keyspaceId} ${hotSpot.partition}`;
    const share = (sums.get(identity)?.share ?? 0) + (hotSpot.share * own) / operations;
    sums.set(identity, { ...hotSpot, share });
  }
  return [...sums.values()].sort((a, b) => b.share - a.share)[0];
}
