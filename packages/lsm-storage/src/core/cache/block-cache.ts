/**
 * Caches checked blocks, values and index pages within one byte budget. Each file has its own space, so a lookup is one
 * probe of a map keyed by numbers, and removing a file drops its items. {@link S3Fifo} decides which items stay. It
 * hits more often than LRU under skewed lookups, and resists scans better.
 */

import { BlockMemory } from './block-memory.ts';
import { S3Fifo } from './s3-fifo.ts';
import type { Slot, SlotHome } from './slot-queue.ts';

/** The cache's overhead for an item: its slot and its map entry. */
export const SLOT_BYTES = 128;

/**
 * A reader's shortcut to an item: its slot if it is cached, or the cache's miss count when it was last missed.
 * `undefined` if the reader has not looked yet.
 */
export type Note = Slot | number | undefined;

const MAX_HITS = 3;
const MAX_SPARE_BYTES = 4 * 1024 * 1024;

export class BlockCache {
  /** The allocator for cached blocks, which return their memory on eviction. */
  readonly memory: BlockMemory;
  readonly #policy: S3Fifo;
  readonly #counts: LookupCounts = { hits: 0, misses: 0 };
  #spaces = 0;

  /** The cache never exceeds `capacityBytes`, counting {@link SLOT_BYTES} for each item. 0 disables it. */
  constructor(capacityBytes: number) {
    this.memory = new BlockMemory(
      Math.min(capacityBytes / 16, MAX_SPARE_BYTES),
      () => this.#policy.capacity - this.bytes,
    );
    this.#policy = new S3Fifo(capacityBytes);
  }

  /** See {@link S3Fifo.setAside}. */
  setAside(bytes: number): void {
    this.#policy.setAside(bytes);
  }

  /**
   * Creates a separate key space, usually for one file. All spaces share the capacity. `dropped` is called for each
   * item that is evicted or removed.
   */
  space<T>(dropped?: (item: T) => void): CacheSpace<T> {
    return new CacheSpace<T>(this.#spaces++, this.#policy, this.#counts, dropped);
  }

  get bytes(): number {
    return this.#policy.bytes;
  }

  /** True if the cache would still be half empty with this many more bytes. */
  hasRoomToSpare(bytes: number): boolean {
    return this.#policy.bytes + bytes <= this.#policy.capacity / 2;
  }

  /** True if an item of this size would evict nothing. */
  hasRoom(bytes: number): boolean {
    return this.#policy.hasRoom(bytes + SLOT_BYTES);
  }

  get hits(): number {
    return this.#counts.hits;
  }

  get misses(): number {
    return this.#counts.misses;
  }

  get evictions(): number {
    return this.#policy.evictions;
  }
}

interface LookupCounts {
  hits: number;
  misses: number;
}

/** The items of one file by position, or the pages of one run by number. */
export class CacheSpace<T> {
  readonly #policy: S3Fifo;
  readonly #counts: LookupCounts;
  readonly #home: SlotHome<T>;
  readonly #slots: Map<number, Slot<T>> = new Map();

  /** Use {@link BlockCache.space}. */
  constructor(number: number, policy: S3Fifo, counts: LookupCounts, dropped: ((item: T) => void) | undefined) {
    this.#home = {
      number,
      dropped: (at, item) => {
        this.#slots.delete(at);
        dropped?.(item);
      },
    };
    this.#policy = policy;
    this.#counts = counts;
  }

  /**
   * Looks an item up and counts a hit or a miss. `noted` is its previous slot, from `put` or `slotAt`. If that is still
   * valid, it saves a probe of a map with perhaps thousands of entries.
   */
  get(at: number, noted?: Slot): T | undefined {
    let slot = noted as Slot<T> | undefined;
    if (slot === undefined || slot.home !== this.#home || slot.at !== at || slot.item === undefined) {
      slot = this.#slots.get(at);
    }
    if (slot === undefined) {
      this.#counts.misses++;
      return undefined;
    }
    this.#counts.hits++;
    if (slot.hits < MAX_HITS) slot.hits++;
    return slot.item;
  }

  /** Like `get`, but uses and updates the {@link Note} in `notes[note]`, which usually saves the map lookup. */
  getNoted(at: number, notes: Note[], note: number): T | undefined {
    const noted = notes[note];
    if (typeof noted === 'number') {
      this.#counts.misses++;
      return undefined;
    }
    const item = this.get(at, noted);
    if (item === undefined) {
      if (noted !== undefined) notes[note] = Number.NEGATIVE_INFINITY;
    } else if (noted?.item !== item) notes[note] = this.#slots.get(at);
    return item;
  }

  /** Like `put`, but replaces a cached item unless the new one is too large. Returns true if it was cached. */
  putNoted(at: number, item: T, bytes: number, notes: Note[], note: number): boolean {
    const held = this.#slots.get(at);
    if (held !== undefined && this.#policy.admits(bytes + SLOT_BYTES)) this.#policy.remove(held);
    const slot = this.put(at, item, bytes);
    notes[note] = slot ?? this.#slots.get(at);
    return slot !== undefined;
  }

  /** Returns the slot of a cached item. A reader can pass the slot to `get` later, to skip the map lookup. */
  slotAt(at: number): Slot | undefined {
    return this.#slots.get(at);
  }

  /** Looks an item up without counting a hit. For one-time readers such as scans. */
  peek(at: number): T | undefined {
    return this.#slots.get(at)?.item;
  }

  /**
   * True if a missed item should be cached: there is room, or it was also missed recently. Most items are read only
   * once, so caching the others would cost more than it saves.
   */
  wants(at: number, bytes: number): boolean {
    const cost = bytes + SLOT_BYTES;
    return this.#policy.admits(cost) && this.#policy.wants(this.#home, at, cost);
  }

  /** Like `wants`, for an item that `getNoted` missed. `notes[note]` holds the cache's miss count at the item's previous miss. */
  wantsNoted(at: number, bytes: number, notes: Note[], note: number): boolean {
    const noted = notes[note];
    const { misses } = this.#counts;
    notes[note] = misses;
    // The time of the previous miss is unknown, perhaps because the note was evicted with its index page. So `wants` decides.
    if (typeof noted !== 'number') return this.wants(at, bytes);
    const cost = bytes + SLOT_BYTES;
    return this.#policy.admits(cost) && this.#policy.wantsAfter((misses - noted) * cost, this.#home, at, cost);
  }

  /**
   * Caches an item and returns its slot. Returns `undefined` if the item needs more than an eighth of the capacity, or
   * is already cached (files never change). `bytes` must include everything that the item refers to.
   */
  put(at: number, item: T, bytes: number): Slot | undefined {
    const cost = bytes + SLOT_BYTES;
    if (!this.#policy.admits(cost) || this.#slots.has(at)) return undefined;
    const slot = this.#policy.insert(this.#home, at, item, cost);
    this.#slots.set(at, slot);
    return slot;
  }

  /** Drops all items of this space. */
  clear(): void {
    for (const slot of this.#slots.values()) this.#policy.remove(slot);
  }
}
