/** One hash over the records of several ranges. Owners with the same hash have the same records there. */
import type { GroupCompare } from '@kv/wire';
import type { Losses } from '../ranges/losses.ts';
import type { RangeTrees } from '../trees/range-trees.ts';

export interface GroupDigestParts {
  readonly losses: Losses;
  readonly trees: RangeTrees;
}

/** Returns `undefined` if a hash tree is not built yet, or does not cover records that were lost. */
export function groupDigest(
  { losses, trees }: GroupDigestParts,
  keyspaceId: number,
  partitions: readonly number[],
): Pick<GroupCompare, 'high' | 'low'> | undefined {
  let [high, low] = [0, 0];
  for (const partition of partitions) {
    const range = { partition, keyspaceId };
    const counted = trees.peek(range);
    if (counted?.complete !== true || losses.of(range).length > 0) return undefined;
    // The hashes cover storage keys, which name their partition. So equal keys of two ranges do not cancel out.
    const { root } = counted.tree;
    high ^= root.high;
    low ^= root.low;
  }
  return { high: high >>> 0, low: low >>> 0 };
}
