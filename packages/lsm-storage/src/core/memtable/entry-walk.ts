/** Iterates over the keys of a memtable in one direction, without a search for each step. */

import type { KeyRange } from '../entries/versioned-entry.ts';
import type { EntryPlace, OrderedEntries } from './ordered-entries.ts';

const NONE = -1;

export class EntryWalk {
  readonly #order: OrderedEntries;
  readonly #reverse: boolean;
  /** The position of the next key: its chunk, and its index there. */
  #chunk = 0;
  #at = 0;
  #changes = NONE;

  constructor(order: OrderedEntries, reverse: boolean) {
    this.#order = order;
    this.#reverse = reverse;
  }

  /**
   * Seeks to the first key beyond `key` in its direction, or to `key` if `inclusive`. `undefined` seeks to the start.
   */
  goTo(key: Uint8Array | undefined, inclusive: boolean): void {
    const order = this.#order;
    this.#changes = order.changes;
    if (key !== undefined) {
      const place = order.placeAbove(key, inclusive !== this.#reverse);
      this.#chunk = place.chunk;
      this.#at = this.#reverse ? place.at - 1 : place.at;
    } else {
      this.#chunk = this.#reverse ? order.chunks.length : 0;
      this.#at = this.#reverse ? NONE : 0;
    }
  }

  /** Restores the position after the current `key`. Call it before a step if keys may have been added or removed. */
  resumeFrom(key: Uint8Array): void {
    if (this.#order.changes !== this.#changes) this.goTo(key, false);
  }

  /** Advances through the range until `isPassed` returns false. `isPassed` receives the number of each key's first entry. */
  pass({ from, to }: KeyRange, isPassed: (first: number) => boolean): void {
    const edge = this.#reverse ? from : to;
    const end = edge === undefined ? undefined : this.#order.placeAbove(edge, true);
    for (;;) {
      const [chunk, at] = [this.#chunk, this.#at];
      if (end !== undefined && this.#isBeyond(end)) return;
      const first = this.next();
      if (first !== NONE && isPassed(first)) continue;
      this.#chunk = chunk;
      this.#at = at;
      return;
    }
  }

  #isBeyond(end: EntryPlace): boolean {
    if (this.#chunk !== end.chunk) return this.#reverse === this.#chunk < end.chunk;
    return this.#reverse === this.#at < end.at;
  }

  /** The number of the first entry of the next key; -1 if there is none. */
  next(): number {
    const { chunks } = this.#order;
    if (this.#reverse) {
      if (this.#at < 0) {
        if (this.#chunk === 0) return NONE;
        this.#at = (chunks[--this.#chunk]?.length ?? 0) - 1;
      }
      return chunks[this.#chunk]?.[this.#at--] ?? NONE;
    }
    const chunk = chunks[this.#chunk];
    if (chunk === undefined) return NONE;
    const entry = chunk[this.#at++];
    if (this.#at === chunk.length) {
      this.#chunk++;
      this.#at = 0;
    }
    return entry ?? NONE;
  }
}
