/**
 * The hash index of a memtable: an open-addressing table of entry numbers, with a chain of versions for each key,
 * newest first. It holds only numbers; the keys stay in the arena.
 *
 * A table of millions of keys does not fit the CPU caches, so cache misses dominate a lookup. Each slot therefore fills
 * its spare bits with bits of the hash, and a probe skips most other keys without reading them.
 */

import type { EntryArena } from './entry-arena.ts';

const INITIAL_SLOTS = 128;
const NONE = -1;
const FREE = 0;

export class KeyTable {
  readonly #entries: EntryArena;
  /**
   * The bits in `#numberMask` hold the number of a key's first entry plus 1. The higher bits come from the key's hash.
   * The table uses linear probing and is at most half full.
   */
  #slots: Int32Array = new Int32Array(INITIAL_SLOTS);
  #numberMask: number = INITIAL_SLOTS - 1;
  /** The first entry of each key, in insertion order. */
  #firsts: Int32Array = new Int32Array(INITIAL_SLOTS / 2);
  #keys = 0;
  /** The hash of each entry's key, by entry number. */
  #hashes: Uint32Array = new Uint32Array(INITIAL_SLOTS / 2);
  /** Maps each entry number to the previous entry of the same key, or to `NONE`. */
  #previous: Int32Array = new Int32Array(INITIAL_SLOTS / 2);
  /** Maps each entry number to the first entry of the same key. */
  #first: Int32Array = new Int32Array(INITIAL_SLOTS / 2);
  /** Maps the first version of a key to its newest version. */
  #newest: Int32Array = new Int32Array(INITIAL_SLOTS / 2);

  constructor(entries: EntryArena) {
    this.#entries = entries;
  }

  /** The number of distinct keys. */
  get keys(): number {
    return this.#keys;
  }

  /** Preallocates room for this many entries. */
  reserve(entries: number): void {
    if (entries > this.#hashes.length) this.#growEntries(entries);
    if (2 * entries > this.#slots.length) this.#growSlots(entries);
  }

  /** Adds an entry with a higher number than all before. Returns true if its key is new. */
  add(entry: number, hash: number): boolean {
    if (entry >= this.#hashes.length) this.#growEntries(entry + 1);
    if (2 * (this.#keys + 1) > this.#slots.length) this.#growSlots(this.#keys + 1);
    const slot = this.#slotOfEntry(entry, hash);
    const known = ((this.#slots[slot] as number) & this.#numberMask) - 1;
    const first = known === NONE ? entry : known;
    this.#hashes[entry] = hash;
    this.#first[entry] = first;
    this.#previous[entry] = known === NONE ? NONE : (this.#newest[first] as number);
    this.#newest[first] = entry;
    if (known !== NONE) return false;
    this.#slots[slot] = (entry + 1) | (hash & ~this.#numberMask);
    this.#firsts[this.#keys++] = entry;
    return true;
  }

  /** Removes the most recently added entry. Returns true if it was the only version of its key. */
  removeLast(entry: number): boolean {
    const first = this.#first[entry] as number;
    this.#newest[first] = this.#previous[entry] as number;
    if (first !== entry) return false;
    // The slot can simply be cleared: this key was added last, so no other key's probe sequence passes through it.
    this.#slots[this.#slotOfEntry(entry, this.#hashes[entry] as number)] = FREE;
    this.#keys--;
    return true;
  }

  /** The newest version of a key that is not above `limit`; -1 if there is none. */
  find(key: Uint8Array, hash: number, limit: number): number {
    const numberMask = this.#numberMask;
    const mask = this.#slots.length - 1;
    let slot = hash & mask;
    for (let held = this.#slots[slot] as number; held !== FREE; held = this.#slots[slot] as number) {
      const first = (held & numberMask) - 1;
      if (((held ^ hash) & ~numberMask) === 0 && this.#entries.keyEquals(first, key))
        return this.newestOf(first, limit);
      slot = (slot + 1) & mask;
    }
    return NONE;
  }

  /** Like `find`, for the key whose first version is `first`. */
  newestOf(first: number, limit: number): number {
    let entry = this.#newest[first] as number;
    while (entry > limit && entry !== NONE) entry = this.#previous[entry] as number;
    return entry;
  }

  /** True if the same key has a later entry. */
  isReplaced(entry: number): boolean {
    return this.#newest[this.#first[entry] as number] !== entry;
  }

  /** Returns the slot that holds the entry's key, or the free slot in which that key would be inserted. */
  #slotOfEntry(entry: number, hash: number): number {
    const numberMask = this.#numberMask;
    const mask = this.#slots.length - 1;
    let slot = hash & mask;
    for (let held = this.#slots[slot] as number; held !== FREE; held = this.#slots[slot] as number) {
      const same = ((held ^ hash) & ~numberMask) === 0;
      if (same && this.#entries.compareKeys((held & numberMask) - 1, entry) === 0) return slot;
      slot = (slot + 1) & mask;
    }
    return slot;
  }

  #growEntries(entries: number): void {
    let { length } = this.#hashes;
    while (length < entries) length *= 2;
    this.#hashes = grown(this.#hashes, new Uint32Array(length));
    this.#previous = grown(this.#previous, new Int32Array(length));
    this.#first = grown(this.#first, new Int32Array(length));
    this.#newest = grown(this.#newest, new Int32Array(length));
    this.#widenNumbers(2 * length - 1);
  }

  /** Gives the entry number more bits of each slot, and the hash fewer. */
  #widenNumbers(numberMask: number): void {
    const narrowed = ~(numberMask & ~this.#numberMask);
    const slots = this.#slots;
    for (let slot = 0; slot < slots.length; slot++) slots[slot] = (slots[slot] as number) & narrowed;
    this.#numberMask = numberMask;
  }

  /**
   * Enlarges the table. Keys are reinserted in their original order, because `removeLast` needs the newest key to be
   * last in its probe sequence.
   */
  #growSlots(keys: number): void {
    let { length } = this.#slots;
    while (length < 2 * keys) length *= 2;
    const slots = new Int32Array(length);
    const mask = length - 1;
    const hashBits = ~this.#numberMask;
    for (let i = 0; i < this.#keys; i++) {
      const first = this.#firsts[i] as number;
      const hash = this.#hashes[first] as number;
      let slot = hash & mask;
      while (slots[slot] !== FREE) slot = (slot + 1) & mask;
      slots[slot] = (first + 1) | (hash & hashBits);
    }
    this.#slots = slots;
    this.#firsts = grown(this.#firsts, new Int32Array(length / 2));
  }
}

function grown<T extends Uint32Array | Int32Array>(from: T, to: T): T {
  to.set(from);
  return to;
}
