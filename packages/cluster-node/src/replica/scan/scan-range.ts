/** The part of the storage where a scan finds its keys. */
import { compareKeys } from '@kv/anti-entropy';
import { copyBytes, type KeyRange, type ReplicaScan, type ScanBounds } from '@kv/wire';
import type { Range } from '../../base/range.ts';
import type { RangeRecords } from '../ranges/range-records.ts';

type KeySpan = ScanBounds & Pick<ReplicaScan, 'after'>;

/** The storage keys of one partition that a scan asks for. */
export function storageRange(range: Range, { prefix, gte, lt, after }: KeySpan, records: RangeRecords): KeyRange {
  const all = records.rangeOf(range);
  const first = latest(gte, prefix);
  const end = earliest(lt, successorOf(prefix));
  // The first key behind another one is the same with a zero byte at its end.
  const behind = after && Uint8Array.of(...records.storageKey(range, after), 0);
  return {
    gte: latest(behind, first.length === 0 ? all.gte : records.storageKey(range, first)),
    lt: end === undefined ? all.lt : records.storageKey(range, end),
  };
}

/** Whether a key is one that the scan looks for. */
export function isWithin(key: Uint8Array, { prefix, gte, lt }: ScanBounds): boolean {
  if (!beginsWith(key, prefix)) return false;
  return (gte === undefined || compareKeys(key, gte) >= 0) && (lt === undefined || compareKeys(key, lt) < 0);
}

function beginsWith(key: Uint8Array, prefix: Uint8Array): boolean {
  // Without a view of the key: it costs more than to compare.
  for (let index = 0; index < prefix.length; index += 1) if (key[index] !== prefix[index]) return false;
  return true;
}

/** The first key behind all that begin with `prefix`; `undefined`: there is none. */
function successorOf(prefix: Uint8Array): Uint8Array | undefined {
  const last = prefix.findLastIndex((byte) => byte < 0xff);
  if (last < 0) return undefined;
  const end = copyBytes(prefix.subarray(0, last + 1));
  end[last] = (end[last] ?? 0) + 1;
  return end;
}

function latest(a: Uint8Array | undefined, b: Uint8Array): Uint8Array {
  return a !== undefined && compareKeys(a, b) > 0 ? a : b;
}

/** `undefined`: there is no end. */
export function earliest(a: Uint8Array | undefined, b: Uint8Array | undefined): Uint8Array | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return compareKeys(a, b) < 0 ? a : b;
}
