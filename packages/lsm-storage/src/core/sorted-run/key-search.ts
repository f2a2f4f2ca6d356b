/**
 * Searches sorted keys in flat memory, without an object per key. It compares the common prefix once, then the heads,
 * and whole keys only among equal heads.
 */

import { concatBytes } from '../base/bytes.ts';
import { headOf, headsBelow } from './key-heads.ts';

/** The number of keys in a segment, whose heads fill one CPU cache line. Must be a power of two. */
const SEGMENT = 16;

/** The offset of a key's second head. It is 3 and not 4, because the first head has 31 bits and so lacks one bit of the fourth byte. */
const NEXT_HEAD = 3;

export class KeySearch {
  readonly count: number;
  /** The keys without their common prefix. Key i lies from `#bounds[i]` to `#bounds[i + 1]`. */
  readonly #rests: Uint8Array;
  readonly #bounds: Uint32Array;
  readonly #sharedLength: number;
  /**
   * Holds the common prefix, one byte per word; then the last head of each full segment; then, for each segment, its
   * first and second heads. A lookup touches one place in memory for the first two parts and one for its segment, where
   * a binary search of all heads touches ten. It rarely reads a key.
   */
  readonly #table: Int32Array;
  readonly #segments: number;

  /**
   * The keys are concatenated in `bytes`. `bounds` ascend, and there is one more than there are keys. The search keeps
   * and changes `bounds`, but not `bytes`.
   */
  constructor(bytes: Uint8Array, bounds: Uint32Array) {
    const count = bounds.length - 1;
    this.count = count;
    const shared = count < 2 ? 0 : sharedByFirstAndLast(bytes, bounds);
    this.#sharedLength = shared;
    this.#segments = Math.floor(count / SEGMENT);
    const heads = shared + this.#segments;
    const table = new Int32Array(heads + 2 * SEGMENT * Math.ceil(count / SEGMENT));
    for (let i = 0; i < shared; i++) table[i] = bytes[(bounds[0] as number) + i] as number;
    for (let i = 0; i < count; i++) {
      const start = (bounds[i] as number) + shared;
      const at = heads + placeOf(i);
      table[at] = headOf(bytes, start, bounds[i + 1] as number);
      table[at + SEGMENT] = headOf(bytes, start + NEXT_HEAD, bounds[i + 1] as number);
    }
    for (let i = 0; i < this.#segments; i++) {
      table[shared + i] = table[heads + placeOf((i + 1) * SEGMENT - 1)] as number;
    }
    this.#table = table;
    this.#rests = cutShared(bytes, bounds, shared);
    this.#bounds = bounds;
  }

  static of(keys: readonly Uint8Array[]): KeySearch {
    const bounds = new Uint32Array(keys.length + 1);
    let end = 0;
    for (let i = 0; i < keys.length; i++) bounds[i + 1] = end += (keys[i] as Uint8Array).length;
    return new KeySearch(concatBytes(keys), bounds);
  }

  /** The size of this search structure in memory. */
  get bytes(): number {
    return this.#rests.length + this.#bounds.byteLength + this.#table.byteLength;
  }

  /** Returns a copy of the key at `index`, including the common prefix. */
  keyAt(index: number): Uint8Array {
    const shared = this.#sharedLength;
    const rest = this.#rests.subarray(this.#bounds[index], this.#bounds[index + 1]);
    const key = new Uint8Array(shared + rest.length);
    for (let i = 0; i < shared; i++) key[i] = this.#table[i] as number;
    key.set(rest, shared);
    return key;
  }

  /** Counts the keys that are less than or equal to this one. */
  notGreater(key: Uint8Array): number {
    const { count } = this;
    const order = this.#compareShared(key);
    if (order !== 0) return order < 0 ? count : 0;
    const table = this.#table;
    const shared = this.#sharedLength;
    const head = headOf(key, shared, key.length);
    const start = headsBelow(table, shared, this.#segments, head) * SEGMENT;
    const heads = shared + this.#segments;
    let low = start + headsBelow(table, heads + placeOf(start), Math.min(SEGMENT, count - start), head);
    // Usually at most one key has the same head, so search from here in doubling steps.
    let high = low;
    for (let step = 1; high < count && this.#isNotGreater(high, head, key); step *= 2) {
      low = high + 1;
      high += step;
    }
    if (high > count) high = count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#isNotGreater(middle, head, key)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** True if the key at `index` is at most `key`. Its head must be at least `head`, because any other head is taken to be greater. */
  #isNotGreater(index: number, head: number, key: Uint8Array): boolean {
    const at = this.#sharedLength + this.#segments + placeOf(index);
    if (this.#table[at] !== head) return false;
    const next = (this.#table[at + SEGMENT] as number) - headOf(key, this.#sharedLength + NEXT_HEAD, key.length);
    return next === 0 ? this.#compare(index, key) <= 0 : next < 0;
  }

  /** Compares the key at `index` with `key`, which must begin with the common prefix. */
  #compare(index: number, key: Uint8Array): number {
    const start = this.#bounds[index] as number;
    const length = (this.#bounds[index + 1] as number) - start;
    const shared = this.#sharedLength;
    const left = key.length - shared;
    const compared = length < left ? length : left;
    for (let i = 0; i < compared; i++) {
      const difference = (this.#rests[start + i] as number) - (key[shared + i] as number);
      if (difference !== 0) return difference;
    }
    return length - left;
  }

  /** Returns a negative number if all stored keys are below `key`, a positive one if all are above, and 0 if `key` has their prefix. */
  #compareShared(key: Uint8Array): number {
    const length = this.#sharedLength;
    const compared = key.length < length ? key.length : length;
    for (let i = 0; i < compared; i++) {
      const difference = (this.#table[i] as number) - (key[i] as number);
      if (difference !== 0) return difference;
    }
    return compared < length ? 1 : 0;
  }
}

function sharedByFirstAndLast(bytes: Uint8Array, bounds: Uint32Array): number {
  const last = bounds[bounds.length - 2] as number;
  const max = Math.min(bounds[1] as number, (bounds.at(-1) as number) - last);
  let shared = 0;
  while (shared < max && bytes[shared] === bytes[last + shared]) shared++;
  return shared;
}

/** Returns the keys without their first `shared` bytes, and changes the bounds to match. */
function cutShared(bytes: Uint8Array, bounds: Uint32Array, shared: number): Uint8Array {
  const rests = new Uint8Array(bytes.length);
  let end = 0;
  let start = 0;
  for (let i = 1; i < bounds.length; i++) {
    const keyEnd = bounds[i] as number;
    for (let at = start + shared; at < keyEnd; at++) rests[end++] = bytes[at] as number;
    bounds[i] = end;
    start = keyEnd;
  }
  return rests.slice(0, end);
}

/** Returns the index of a key's head within the segments of the table. */
function placeOf(index: number): number {
  return index + (index & -SEGMENT);
}
