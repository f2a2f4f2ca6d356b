/**
 * The eviction policy: S3-FIFO (Yang et al., "FIFO queues are all you need for cache eviction", SOSP 2023), weighted by
 * bytes.
 *
 *     put ──► small ──hit twice──► main ◄──┐ hit since
 *               │ else               ├─────┘
 *               ▼                    ▼ else
 *             ghost ──put again──► main    gone
 *
 * Most items are read once. They pass through the small queue and leave only their name in the ghost queue. An item
 * enters `main` if it is hit in the small queue, or put again while it is a ghost. Each pass through `main` halves its
 * hit count, and it is evicted at 0. A hit only increments the count; it moves nothing.
 */

import { GhostQueue } from './ghost-queue.ts';
import { Slot, type SlotHome, SlotQueue } from './slot-queue.ts';

/** The small queue gets 1 / PARTS of the capacity, and the main queue the rest. The paper uses a tenth. */
const PARTS = 8;

/**
 * A miss is recent if the items missed since then total at most this share of the capacity. A larger share swaps items
 * for others that are no more popular. A smaller one admits popular items late.
 */
const REMEMBERED_SHARE = 0.55;

/** An item needs this many hits to move from the small queue to the main queue. */
const HITS_TO_STAY = 2;

export class S3Fifo {
  #capacity: number;
  readonly #fullCapacity: number;
  readonly #smallShare: number;
  readonly #small: SlotQueue = new SlotQueue();
  readonly #main: SlotQueue = new SlotQueue();
  readonly #ghosts: GhostQueue;
  /** Unused slot objects, kept so that an insertion need not allocate one. */
  readonly #slots: Slot[] = [];
  /**
   * True if the last insertion evicted other items, so the cache counts as full even if a few bytes are left. Most items turn out slightly
   * larger than the size passed to {@link S3Fifo.wants}, so a test of bytes alone would find room for each.
   */
  #isFull = false;
  #evictions = 0;

  /** `capacity` is in bytes. */
  constructor(capacity: number) {
    this.#capacity = this.#fullCapacity = capacity;
    this.#smallShare = Math.floor(capacity / PARTS);
    this.#ghosts = new GhostQueue(capacity * REMEMBERED_SHARE);
  }

  get capacity(): number {
    return this.#capacity;
  }

  /** Lowers the original capacity by this many bytes, but at most by half, and evicts what no longer fits. */
  setAside(bytes: number): void {
    const capacity = this.#fullCapacity - Math.min(bytes, Math.floor(this.#fullCapacity / 2));
    if (capacity > this.#capacity) this.#isFull = false;
    this.#capacity = capacity;
    while (this.bytes > capacity) this.#evict();
  }

  /** The size of the cached items. Never above the capacity. */
  get bytes(): number {
    return this.#small.bytes + this.#main.bytes;
  }

  /** The number of items evicted so far. */
  get evictions(): number {
    return this.#evictions;
  }

  /** Returns false for an item larger than the small queue, because caching it would evict too many other items. */
  admits(bytes: number): boolean {
    return bytes <= this.#smallShare;
  }

  /** True if an item of this size would evict nothing. */
  hasRoom(bytes: number): boolean {
    return !this.#isFull && this.bytes + bytes <= this.capacity;
  }

  /**
   * True if an item is worth inserting: it evicts nothing, or it is in the ghost queue and the next victim had no
   * recent hits. Swapping equally popular items costs much and saves nothing. If there is no room, this also adds the
   * item to the ghost queue.
   */
  wants(home: SlotHome, at: number, bytes: number): boolean {
    return this.hasRoom(bytes) || (this.#ghosts.remember(home, at, bytes) && !this.#spares(this.#next()));
  }

  /** Like `wants`, for a caller that knows `passed`: the bytes of the items missed since this one was last missed. */
  wantsAfter(passed: number, home: SlotHome, at: number, bytes: number): boolean {
    if (this.hasRoom(bytes)) return true;
    if (passed > this.capacity * REMEMBERED_SHARE || this.#spares(this.#next())) return false;
    this.#ghosts.remember(home, at, 0);
    return true;
  }

  /** Inserts an item that {@link admits} accepted and that is not cached yet. */
  insert<T>(home: SlotHome<T>, at: number, item: T, bytes: number): Slot<T> {
    const remembered = this.#ghosts.remember(home, at, 0);
    while (this.bytes + bytes > this.capacity) {
      this.#evict();
      this.#isFull = true;
    }
    const slot = (this.#slots.pop() as Slot<T> | undefined) ?? new Slot(home, at);
    slot.home = home;
    slot.at = at;
    slot.item = item;
    slot.bytes = bytes;
    slot.hits = 0;
    (remembered ? this.#main : this.#small).push(slot);
    return slot;
  }

  remove(slot: Slot): void {
    this.#isFull = false;
    slot.queue?.remove(slot);
    slot.drop();
    this.#slots.push(slot);
  }

  #evict(): void {
    const slot = this.#next();
    if (this.#spares(slot)) return;
    if (slot.queue === this.#small) this.#ghosts.remember(slot.home, slot.at, slot.bytes);
    this.#evictions++;
    this.remove(slot);
  }

  /** Returns the next candidate for eviction. The cache must not be empty. */
  #next(): Slot {
    const small = this.#small.oldest;
    const isFull = this.#small.bytes > this.#smallShare || this.#main.oldest === undefined;
    return (small !== undefined && isFull ? small : this.#main.oldest) as Slot;
  }

  /** If the slot has enough hits, moves it to the back of the main queue and returns true. */
  #spares(slot: Slot): boolean {
    if (slot.hits < (slot.queue === this.#small ? HITS_TO_STAY : 1)) return false;
    slot.hits = slot.queue === this.#small ? 0 : slot.hits >>> 1;
    slot.queue?.remove(slot);
    this.#main.push(slot);
    return true;
  }
}
