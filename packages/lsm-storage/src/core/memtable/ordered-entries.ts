/**
 * The sorted index of a memtable: a list of short sorted lists, in which the number of its first entry stands for each
 * key. A search is two binary searches, and an insert shifts one short list. New keys stay unsorted until the order is
 * first needed, so a memtable with only writes and lookups pays nothing for it.
 */

import type { EntryArena } from './entry-arena.ts';
import { sortEntries } from './sort-entries.ts';

const CHUNK_KEYS = 256;

export interface EntryPlace {
  readonly chunk: number;
  readonly at: number;
}

export class OrderedEntries {
  readonly #entries: EntryArena;
  /** No chunk is empty, and every key of a chunk is smaller than every key of the next. */
  #chunks: number[][] = [];
  #waiting: number[] = [];
  /** Counts the changes of the chunks. A cursor compares it with its own copy, to know when its position is stale. */
  #changes = 0;

  constructor(entries: EntryArena) {
    this.#entries = entries;
  }

  /** Adds the first entry of a key. The caller must add each key only once. */
  add(entry: number): void {
    this.#waiting.push(entry);
  }

  /** Removes a key, given the number of its first entry. The key must be in the index. */
  remove(entry: number): void {
    this.#settle();
    this.#changes++;
    const key = this.#entries.key(entry);
    const c = firstWhere(this.#chunks.length, (i) => this.#reaches(this.#chunks[i]?.at(-1), key, true));
    const chunk = this.#chunks[c] ?? [];
    chunk.splice(chunk.indexOf(entry), 1);
    if (chunk.length === 0) this.#chunks.splice(c, 1);
  }

  get changes(): number {
    this.#settle();
    return this.#changes;
  }

  /** The keys in sorted chunks. Every key of a chunk is smaller than every key of the next chunk. */
  get chunks(): readonly (readonly number[])[] {
    return this.#chunks;
  }

  /** Like `chunks`, but with the keys that were added since the last search. */
  allChunks(): readonly (readonly number[])[] {
    this.#settle();
    return this.#chunks;
  }

  /** Finds the first key greater than `key`, or equal if `inclusive`. Points past the last chunk if there is none. */
  placeAbove(key: Uint8Array, inclusive: boolean): EntryPlace {
    this.#settle();
    const c = firstWhere(this.#chunks.length, (i) => this.#reaches(this.#chunks[i]?.at(-1), key, inclusive));
    const chunk = this.#chunks[c] ?? [];
    return { chunk: c, at: firstWhere(chunk.length, (i) => this.#reaches(chunk[i], key, inclusive)) };
  }

  /** Returns all keys in ascending order. */
  all(): number[] {
    return this.allChunks().flat();
  }

  #settle(): void {
    if (this.#waiting.length === 0) return;
    this.#changes++;
    const waiting = sortEntries(this.#entries, this.#waiting);
    this.#waiting = [];
    if (this.#isAppended(waiting)) {
      for (let i = 0; i < waiting.length; i += CHUNK_KEYS) this.#chunks.push([...waiting.subarray(i, i + CHUNK_KEYS)]);
      return;
    }
    for (const entry of waiting) this.#insert(entry);
  }

  /** True if the sorted keys can be appended as new chunks: the index is empty, or the keys follow all existing keys and fill a chunk. */
  #isAppended(entries: Uint32Array): boolean {
    const last = this.#chunks.at(-1)?.at(-1);
    if (last === undefined) return true;
    return entries.length >= CHUNK_KEYS && this.#entries.compareKeys(last, entries[0] as number) < 0;
  }

  #insert(entry: number): void {
    const key = this.#entries.key(entry);
    const found = firstWhere(this.#chunks.length, (i) => this.#reaches(this.#chunks[i]?.at(-1), key, true));
    const c = Math.min(found, this.#chunks.length - 1);
    const chunk = this.#chunks[c] as number[];
    chunk.splice(
      firstWhere(chunk.length, (i) => this.#reaches(chunk[i], key, true)),
      0,
      entry,
    );
    if (chunk.length > 2 * CHUNK_KEYS) this.#chunks.splice(c + 1, 0, chunk.splice(CHUNK_KEYS));
  }

  #reaches(candidate: number | undefined, key: Uint8Array, inclusive: boolean): boolean {
    if (candidate === undefined) return false;
    const order = this.#entries.compareKey(candidate, key);
    return inclusive ? order >= 0 : order > 0;
  }
}

/** The first index in [0, count) that satisfies a predicate which, once true, stays true; else `count`. */
function firstWhere(count: number, predicate: (index: number) => boolean): number {
  let low = 0;
  let high = count;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (predicate(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
