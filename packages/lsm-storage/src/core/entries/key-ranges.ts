/** Searches, merges, clips and subtracts lists of key ranges. */

import { compareBytes, copyBytes } from '../base/bytes.ts';
import { firstIndexWhere } from '../base/search.ts';
import { MAX_KEY_BYTES } from './entry.ts';
import type { KeyRange } from './versioned-entry.ts';

export const ALL_KEYS: KeyRange = { from: new Uint8Array(0), to: undefined };

/** Finds the range that covers the key. `ranges` must be sorted and disjoint. */
export function rangeCovering<R extends KeyRange>(ranges: readonly R[], key: Uint8Array): R | undefined {
  let low = 0;
  let high = ranges.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareBytes((ranges[middle] as R).from, key) <= 0) low = middle + 1;
    else high = middle;
  }
  const last = ranges[low - 1];
  return last !== undefined && endsAfter(last.to, key) ? last : undefined;
}

/** True if one of the ranges covers the key. `ranges` must be sorted and disjoint. */
export function coversKey(ranges: readonly KeyRange[], key: Uint8Array): boolean {
  return rangeCovering(ranges, key) !== undefined;
}

/** Merges lists of unsorted, overlapping ranges into one sorted list whose ranges do not touch. */
export function mergeRanges(lists: readonly (readonly KeyRange[])[]): KeyRange[] {
  const sorted = lists.flat().sort((left, right) => compareBytes(left.from, right.from));
  const merged: KeyRange[] = [];
  for (const range of sorted) {
    const last = merged.at(-1);
    if (last === undefined || !reaches(last.to, range.from)) merged.push(range);
    else if (endsAfter(range.to, last.to)) merged[merged.length - 1] = { from: last.from, to: range.to };
  }
  return merged;
}

/** Returns the parts of `ranges` that lie within `bounds`. `ranges` must be sorted and disjoint. */
export function clipRanges(ranges: readonly KeyRange[], bounds: KeyRange): KeyRange[] {
  if (!endsAfter(bounds.to, bounds.from)) return [];
  const start = firstIndexWhere(ranges, ({ to }) => endsAfter(to, bounds.from));
  const end = firstIndexWhere(ranges, ({ from }) => !endsAfter(bounds.to, from));
  return ranges.slice(start, end).map(({ from, to }) => ({
    from: compareBytes(from, bounds.from) < 0 ? bounds.from : from,
    to: earlierEnd(to, bounds.to),
  }));
}

/** Returns the parts of `ranges` that `removed` does not cover. Both must be sorted and disjoint. */
export function subtractRanges(ranges: readonly KeyRange[], removed: readonly KeyRange[]): KeyRange[] {
  const gapStarts = [ALL_KEYS.from, ...removed.map(({ to }) => to)];
  return gapStarts.flatMap((from, i) => (from === undefined ? [] : clipRanges(ranges, { from, to: removed[i]?.from })));
}

/** Returns the smaller of two range ends. `undefined` stands for no end. */
export function earlierEnd(left: Uint8Array | undefined, right: Uint8Array | undefined): Uint8Array | undefined {
  return endsAfter(left, right) ? right : left;
}

/** Returns the immediate successor of a byte string. */
export function successorOf(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}

/** Returns the first byte string after all that begin with `prefix`, or `undefined` if there is none. */
export function prefixEnd(prefix: Uint8Array): Uint8Array | undefined {
  const last = prefix.findLastIndex((byte) => byte < 0xff);
  if (last < 0) return undefined;
  const end = copyBytes(prefix.subarray(0, last + 1));
  end[last] = (end[last] as number) + 1;
  return end;
}

/** Returns the next key within the length limit, or `undefined` if there is none. */
export function keyAfter(key: Uint8Array): Uint8Array | undefined {
  return key.length < MAX_KEY_BYTES ? successorOf(key) : prefixEnd(key.subarray(0, MAX_KEY_BYTES));
}

/** True if `to` is greater than `other`. `undefined` is greater than every key. */
export function endsAfter(to: Uint8Array | undefined, other: Uint8Array | undefined): boolean {
  if (other === undefined) return false;
  return to === undefined || compareBytes(to, other) > 0;
}

/** True if there is no gap between a range that ends at `to` and one that begins at `from`. */
function reaches(to: Uint8Array | undefined, from: Uint8Array): boolean {
  return to === undefined || compareBytes(to, from) >= 0;
}
