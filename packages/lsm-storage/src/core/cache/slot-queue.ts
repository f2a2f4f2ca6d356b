/** The queues of the block cache: doubly linked through the slots themselves, so that moving a slot allocates nothing. */

/** The cache space that owns a slot. */
export interface SlotHome<T = never> {
  /** Unique among the spaces of a cache. */
  readonly number: number;
  /** Called when the item at this position leaves the cache. */
  dropped(at: number, item: T): void;
}

/** Holds one cached item. Slots are reused. */
export class Slot<T = unknown> {
  home: SlotHome<T>;
  at: number;
  /** The cached item, or `undefined` if the slot is free. */
  item: T | undefined = undefined;
  bytes: number = 0;
  /** Hits since the slot entered its queue, at most three. */
  hits: number = 0;
  /** The queue that holds this slot, and the slot's neighbours there. */
  queue: SlotQueue | undefined = undefined;
  older: Slot | undefined = undefined;
  newer: Slot | undefined = undefined;

  constructor(home: SlotHome<T>, at: number) {
    this.home = home;
    this.at = at;
  }

  drop(): void {
    const item = this.item as T;
    this.item = undefined;
    this.home.dropped(this.at, item);
  }
}

/** A FIFO queue that tracks its size in bytes. */
export class SlotQueue {
  #oldest: Slot | undefined;
  #newest: Slot | undefined;
  #bytes = 0;

  get oldest(): Slot | undefined {
    return this.#oldest;
  }

  /** Sum of the slots' bytes. */
  get bytes(): number {
    return this.#bytes;
  }

  /** `slot` must not be in a queue. */
  push(slot: Slot): void {
    slot.queue = this;
    slot.older = this.#newest;
    slot.newer = undefined;
    if (this.#newest === undefined) this.#oldest = slot;
    else this.#newest.newer = slot;
    this.#newest = slot;
    this.#bytes += slot.bytes;
  }

  /** `slot` must be in this queue. */
  remove(slot: Slot): void {
    if (slot.older === undefined) this.#oldest = slot.newer;
    else slot.older.newer = slot.newer;
    if (slot.newer === undefined) this.#newest = slot.older;
    else slot.newer.older = slot.older;
    slot.queue = undefined;
    slot.older = undefined;
    slot.newer = undefined;
    this.#bytes -= slot.bytes;
  }
}
