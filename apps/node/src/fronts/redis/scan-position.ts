/**
 * Converts between a member's scan cursor and a position of `SCAN`. The shard is the partition at the founding of the
 * cluster, so it keeps its meaning when partitions split. `after` has the rest: u8 splits · u16 partition · last key.
 */
import type { ScanPosition } from '@kv/resp';
import { decodeScanCursor, encodeScanCursor, scanFilter } from '@kv/wire';

/** @param splits the `cursorSplits` of the page */
export function positionOf(cursor: Uint8Array, splits = 0): ScanPosition {
  const { partition, after = [] } = decodeScanCursor(cursor);
  const shard = partition >>> splits;
  const isAtStart = after.length === 0 && shard << splits === partition;
  return { shard, after: isAtStart ? undefined : Uint8Array.of(splits, partition >>> 8, partition & 0xff, ...after) };
}

export function cursorAt({ shard, after }: ScanPosition, keyspaceId: number, prefix: Uint8Array): Uint8Array {
  if (after === undefined) return encodeScanCursor({ keyspaceId, filter: scanFilter({ prefix }), partition: shard });
  const [splits = 0, high = 0, low = 0] = after;
  const position = { keyspaceId, filter: (scanFilter({ prefix }) ^ splits) >>> 0, partition: (high << 8) | low };
  return encodeScanCursor(after.length > 3 ? { ...position, after: after.subarray(3) } : position);
}
