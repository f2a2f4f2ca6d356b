/**
 * Finds the entries of a block by key hash. It is an open-addressing table, at most two thirds full.
 * A slot holds the upper half of a hash and an entry's index + 1. A free slot is 0.
 *
 *     31      16 15         0
 *     │ hash>>>16 │ index + 1 │
 *
 * A lookup that has the hash already touches one cache line, where a binary search touches eight or nine.
 */

/** Smaller blocks get no index, because a binary search is as fast. Blocks above the maximum get none, because a slot has 16 index bits. */
const MIN_ENTRIES = 200;
const MAX_ENTRIES = 0xffff;

export class HashIndex {
  readonly #slots: Int32Array;

  /** `count` must satisfy `isWorthwhile`. */
  constructor(count: number) {
    this.#slots = new Int32Array(slotsFor(count));
  }

  static isWorthwhile(count: number): boolean {
    return count >= MIN_ENTRIES && count <= MAX_ENTRIES;
  }

  /** The bytes of memory for an index of this many entries, or 0 if they get none. */
  static bytesFor(count: number): number {
    return HashIndex.isWorthwhile(count) ? slotsFor(count) * Int32Array.BYTES_PER_ELEMENT : 0;
  }

  add(hash: number, index: number): void {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let slot = hash & mask;
    while (slots[slot] !== 0) slot = (slot + 1) & mask;
    slots[slot] = (hash & 0xffff0000) | (index + 1);
  }

  /** Returns the first slot at or after `from` whose entry may have this hash, or -1 if no such slot exists. */
  next(hash: number, from: number = hash): number {
    const slots = this.#slots;
    const mask = slots.length - 1;
    for (let slot = from & mask; ; slot = (slot + 1) & mask) {
      const held = slots[slot] as number;
      if (held === 0) return -1;
      if (((held ^ hash) & 0xffff0000) === 0) return slot;
    }
  }

  /** Returns the index of the entry in a slot that `next` has returned. */
  indexAt(slot: number): number {
    return ((this.#slots[slot] as number) & 0xffff) - 1;
  }
}

/** Uses a shift instead of `**`, whose result V8 stores as a heap object. Each cached block would keep one such object alive. */
function slotsFor(count: number): number {
  return 1 << Math.ceil(Math.log2((count * 3) / 2 + 1));
}
