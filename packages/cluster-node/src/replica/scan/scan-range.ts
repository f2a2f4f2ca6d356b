/** Maps the bounds of a scan to storage keys. */
import { compareKeys } from '@kv/anti-entropy';
import type { KeyRange, ReplicaScan, ScanBounds } from '@kv/wire';
import { keyAfterPrefix } from '@kv/wire/internal';
import type { Range } from '../../base/range.ts';
import type { RangeRecords } from '../ranges/range-records.ts';

type KeySpan = ScanBounds & Pick<ReplicaScan, 'after'>;

/** Returns the storage keys that a scan covers in one bucket. */
export function storageRange(range: Range, span: KeySpan, records: RangeRecords): KeyRange {
  return storageRanges([range], span, records)[0] as KeyRange;
}

/** Like {@link storageRange}, for each of several buckets. */
export function storageRanges(
  ranges: readonly Range[],
  { prefix, gte, lt, after }: KeySpan,
  records: RangeRecords,
): KeyRange[] {
  const first = latest(gte, prefix);
  const end = earliest(lt, keyAfterPrefix(prefix));
  return ranges.map((range) => {
    // The successor of a key is the same key with a zero byte appended.
    const behind = after && Uint8Array.of(...records.storageKey(range, after), 0);
    return {
      gte: latest(behind, first.length === 0 ? records.rangeOf(range).gte : records.storageKey(range, first)),
      lt: end === undefined ? records.rangeOf(range).lt : records.storageKey(range, end),
    };
  });
}

/** True if the key is within the scan's bounds. */
export function isWithin(key: Uint8Array, { prefix, gte, lt }: ScanBounds): boolean {
  if (!beginsWith(key, prefix)) return false;
  return (gte === undefined || compareKeys(key, gte) >= 0) && (lt === undefined || compareKeys(key, lt) < 0);
}

function beginsWith(key: Uint8Array, prefix: Uint8Array): boolean {
  // A loop is cheaper than allocating a view of the key.
  for (let index = 0; index < prefix.length; index += 1) if (key[index] !== prefix[index]) return false;
  return true;
}

function latest(a: Uint8Array | undefined, b: Uint8Array): Uint8Array {
  return a !== undefined && compareKeys(a, b) > 0 ? a : b;
}

/** Returns the lower of two upper bounds. `undefined` means unbounded. */
function earliest(a: Uint8Array | undefined, b: Uint8Array | undefined): Uint8Array | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return compareKeys(a, b) < 0 ? a : b;
}
