/** Steps from key to key of a memtable in one direction: to the neighbour, without searching. */

import type { KeyRange } from '../entries/versioned-entry.ts';
import type { EntryPlace, OrderedEntries } from './ordered-entries.ts';

const NONE = -1;

export class EntryWalk {
  readonly #order: OrderedEntries;
  readonly #reverse: boolean;
  /** Where the next key is, in this chunk. */
  #chunk = 0;
  #at = 0;
  #changes = NONE;

  constructor(order: OrderedEntries, reverse: boolean) {
    this.#order = order;
    this.#reverse = reverse;
  }

  /** Goes before the first key beyond `key` in its direction (or at it, if `inclusive`); of all for `undefined`. */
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

  /** To be called before the next step wherever keys may have been added or taken out; `key` is the one it stands at. */
  goOnFrom(key: Uint8Array): void {
    if (this.#order.changes !== this.#changes) this.goTo(key, false);
  }

  /** Passes keys of a range by while `isPassed` says so of the number of their first entry. */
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
