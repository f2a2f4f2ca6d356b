/**
 * Sorts memtable entries by key, mostly with the native sort of numbers. Each number packs the entry's index and its
 * head: the four key bytes after the common prefix. Keys with equal heads are sorted recursively, and only small groups
 * are compared directly.
 */

import type { EntryArena } from './entry-arena.ts';

/** Fewer entries than this are sorted by comparing their keys directly, which is just as fast. */
const FEW_ENTRIES = 24;

/** The number of indexes that fit beside a 32-bit head, because a JavaScript number holds only 53 bits exactly. */
const MAX_PLACES = 2 ** 21;

/** Returns the entry numbers in ascending key order. The keys must be distinct. */
export function sortEntries(entries: EntryArena, numbers: readonly number[]): Uint32Array {
  const sorted = Uint32Array.from(numbers);
  sortInPlace(entries, sorted);
  return sorted;
}

function sortInPlace(entries: EntryArena, numbers: Uint32Array): void {
  if (isSorted(entries, numbers)) return;
  if (numbers.length < FEW_ENTRIES) {
    sortByComparing(entries, numbers);
    return;
  }
  const unsorted = numbers.slice();
  const places = Math.max(MAX_PLACES, 2 ** Math.ceil(Math.log2(numbers.length)));
  const heads = sortedHeads(entries, unsorted, places);
  for (let start = 0, end = 0; start < numbers.length; start = end) {
    const head = Math.floor((heads[start] as number) / places);
    for (; end < numbers.length && Math.floor((heads[end] as number) / places) === head; end++) {
      numbers[end] = unsorted[(heads[end] as number) - head * places] as number;
    }
    // If all heads are equal, recursion would never end, so compare the keys. This happens when some keys end where others continue with
    // zeros.
    if (end - start === numbers.length) sortByComparing(entries, numbers);
    else if (end - start > 1) sortInPlace(entries, numbers.subarray(start, end));
  }
}

/** Returns `head * places + index` for each key, in ascending order. */
function sortedHeads(entries: EntryArena, numbers: Uint32Array, places: number): Float64Array {
  const prefix = commonPrefixLength(entries, numbers);
  const unit = places / MAX_PLACES;
  const heads = new Float64Array(numbers.length);
  for (let i = 0; i < numbers.length; i++) {
    heads[i] = Math.floor(entries.keyWord(numbers[i] as number, prefix) / unit) * places + i;
  }
  return heads.sort();
}

function sortByComparing(entries: EntryArena, numbers: Uint32Array): void {
  numbers.sort((left, right) => entries.compareKeys(left, right));
}

/** True if the entries are already in key order, as is common for keys that begin with a counter or a time. */
function isSorted(entries: EntryArena, numbers: Uint32Array): boolean {
  for (let i = 1; i < numbers.length; i++) {
    if (entries.compareKeys(numbers[i - 1] as number, numbers[i] as number) > 0) return false;
  }
  return true;
}

function commonPrefixLength(entries: EntryArena, numbers: Uint32Array): number {
  const first = numbers[0] as number;
  let length = entries.keyLength(first);
  for (let i = 1; i < numbers.length && length > 0; i++) {
    length = entries.sharedKeyPrefix(first, numbers[i] as number, length);
  }
  return length;
}
