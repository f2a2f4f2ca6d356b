/**
 * Searches the sorted index of a memtable for many ranges at once. A binary search mostly waits for memory, because each key lies in another
 * page of the slabs. So this class copies the first bytes of all keys into one array, and all searches take each step together, which
 * lets the processor wait for many cache misses at once. A memtable that is never searched this way has no such copy.
 */

import type { BoundedRange } from '../entries/versioned-entry.ts';
import type { EntryArena } from './entry-arena.ts';

/** The number of four-byte words that are copied of each key. Keys that agree in all of them are compared in the slabs. */
const WORDS = 8;
const NONE = -1;

type Entries = readonly number[];

export class BulkSearch {
  readonly #entries: EntryArena;
  /** The first words of the key of each of the first `#copied` entries, big-endian and padded with zeros. */
  #words: Uint32Array = new Uint32Array(0);
  #copied = 0;

  constructor(entries: EntryArena) {
    this.#entries = entries;
  }

  /**
   * Returns the entry with the first key of each range, or with `reverse` the last key; -1 if the range has none.
   * @param chunks see `OrderedEntries.chunks`
   */
  nearestIn(ranges: readonly BoundedRange[], chunks: readonly Entries[], reverse: boolean): number[] {
    if (chunks.length === 0) return ranges.map(() => NONE);
    const keys = ranges.map(({ gte, lt }) => (reverse ? lt : gte));
    this.#copyNewKeys();
    const sought = wordsOf(keys);
    const firsts = chunks.map((chunk) => chunk[0] as number);
    const begun = this.#countBelow(keys, sought, new Array<Entries>(keys.length).fill(firsts));
    // A key is searched in the last chunk that begins below it, or else in the first chunk.
    const lists = keys.map((_, i) => chunks[Math.max(0, (begun[i] as number) - 1)] as Entries);
    const below = this.#countBelow(keys, sought, lists);
    const ends = ranges.map(({ gte, lt }) => (reverse ? gte : lt));
    const endWords = wordsOf(ends);
    return lists.map((list, i) => {
      const at = below[i] as number;
      const entry = reverse ? list[at - 1] : (list[at] ?? firsts[begun[i] as number]);
      if (entry === undefined) return NONE;
      const isBelowEnd = this.#compare(entry, ends, endWords, i) < 0;
      return isBelowEnd === reverse ? NONE : entry;
    });
  }

  /** Forgets the entries from this number on, because new entries will get their numbers. */
  truncate(count: number): void {
    this.#copied = Math.min(this.#copied, count);
  }

  #copyNewKeys(): void {
    const entries = this.#entries;
    if (this.#words.length < WORDS * entries.count) {
      const larger = new Uint32Array(WORDS * Math.ceil(1.25 * entries.count));
      larger.set(this.#words);
      this.#words = larger;
    }
    for (; this.#copied < entries.count; this.#copied++) {
      for (let word = 0; word < WORDS; word++)
        this.#words[WORDS * this.#copied + word] = entries.keyWord(this.#copied, 4 * word);
    }
  }

  /** Counts the entries below each key, in that key's sorted list. No list may be empty. */
  #countBelow(keys: readonly Uint8Array[], sought: Uint32Array, lists: readonly Entries[]): Int32Array {
    const words = this.#words;
    const { length } = keys;
    const memory = new Int32Array(3 * length);
    const [counts, probed, fetched] = [
      memory.subarray(0, length),
      memory.subarray(length),
      memory.subarray(2 * length),
    ];
    const longest = lists.reduce((most, list) => Math.max(most, list.length), 1);
    for (let step = 1 << (31 - Math.clz32(longest)); step > 0; step >>>= 1) {
      // No read of this loop depends on a comparison, so the cache misses overlap.
      for (let i = 0; i < length; i++) {
        const list = lists[i] as Entries;
        const entry = list[Math.min(list.length, (counts[i] as number) + step) - 1] as number;
        probed[i] = entry;
        fetched[i] = words[WORDS * entry] as number;
      }
      for (let i = 0; i < length; i++) {
        const first = ((fetched[i] as number) >>> 0) - (sought[WORDS * i] as number);
        const order = first || this.#compare(probed[i] as number, keys, sought, i);
        if (order < 0) counts[i] = Math.min((lists[i] as Entries).length, (counts[i] as number) + step);
      }
    }
    return counts;
  }

  /** Compares the key of an entry with `keys[index]`. `sought` holds the words of all `keys`. */
  #compare(entry: number, keys: readonly Uint8Array[], sought: Uint32Array, index: number): number {
    for (let word = 0; word < WORDS; word++) {
      const order = (this.#words[WORDS * entry + word] as number) - (sought[WORDS * index + word] as number);
      if (order !== 0) return order;
    }
    return this.#entries.compareKey(entry, keys[index] as Uint8Array);
  }
}

function wordsOf(keys: readonly Uint8Array[]): Uint32Array {
  const words = new Uint32Array(WORDS * keys.length);
  for (let i = 0; i < keys.length; i++) {
    const key = keys[i] as Uint8Array;
    const copied = Math.min(key.length, 4 * WORDS);
    for (let at = 0; at < copied; at++) {
      const word = WORDS * i + (at >>> 2);
      words[word] = (words[word] as number) | ((key[at] as number) << (24 - 8 * (at & 3)));
    }
  }
  return words;
}
