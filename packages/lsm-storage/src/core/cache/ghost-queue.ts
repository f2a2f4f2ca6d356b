/**
 * The ghost queue of S3-FIFO: it remembers the names of items that were recently inserted, evicted or rejected. A
 * second request for such an item shows that it is popular. Each name is one word in a direct-mapped hash table. Names
 * can overwrite each other, and one in a million is mistaken for another. Only the choice of what to cache depends on
 * this.
 */

import type { SlotHome } from './slot-queue.ts';

const U32 = 2 ** 32;
/** The table has one word for this many bytes of cache. */
const BYTES_PER_WORD = 1024;
const MIN_WORDS = 1024;

/** The low bits of a word hold the time step at which the item was added. The other bits come from the item's hash. */
const TIME_BITS = 12;
const LATEST = 2 ** TIME_BITS - 1;
/**
 * An entry expires after this many time steps. That is only a quarter of the range of the time bits, so that those
 * bits can tell expired entries from recent ones.
 */
const STEPS = 1024;

export class GhostQueue {
  readonly #words: Uint32Array;
  readonly #bytesPerStep: number;
  /** The total size of all items ever added. It serves as the clock. */
  #bytes = 0;

  /** An item is forgotten once `maxBytes` of other items have been added. */
  constructor(maxBytes: number) {
    this.#words = new Uint32Array(Math.max(MIN_WORDS, 2 ** Math.ceil(Math.log2(maxBytes / BYTES_PER_WORD + 1))));
    this.#bytesPerStep = Math.max(1, maxBytes / STEPS);
  }

  /** Adds or refreshes the identity of an item. Returns true if it was already present. */
  remember(home: SlotHome, at: number, bytes: number): boolean {
    this.#bytes += bytes;
    const now = Math.floor(this.#bytes / this.#bytesPerStep);
    const hash = hashOf(home, at);
    const place = hash & (this.#words.length - 1);
    const held = this.#words[place] as number;
    const word = wordOf(hash);
    this.#words[place] = word | (now & LATEST);
    return (held & ~LATEST) === word && ((now - held) & LATEST) < STEPS;
  }
}

/** Returns the part of a table word that identifies the item. The result is never 0, because 0 marks an empty word. */
function wordOf(hash: number): number {
  return (Math.imul(hash, 0x9e3779b1) | (1 << TIME_BITS)) & ~LATEST;
}

function hashOf({ number }: SlotHome, at: number): number {
  let hash = Math.imul(at ^ Math.imul(Math.floor(at / U32) ^ number, 0x85ebca6b), 0xc2b2ae35);
  hash = Math.imul(hash ^ (hash >>> 15), 0x27d4eb2f);
  return hash ^ (hash >>> 13);
}
