/**
 * Stretches of keys in which scans met only what is not shown: tombstones, deleted ranges, expired entries. The next scan
 * leaps over them. So whoever takes the first key again and again, as from a queue, does not pass all that was taken
 * before each time.
 *
 *     scan      ├─ † † † † † † † † † † ──► the first key that is shown
 *     stretch   ├───────────────────┤
 *
 * A stretch is empty as of a sequence, and as of later ones if nothing was put into it since. That is looked up in the
 * memtables when a scan comes to the stretch, so that writes have nothing to do with it.
 */

import { compareBytes } from '../base/bytes.ts';
import { behind } from '../entries/key-ranges.ts';
import type { Memtable } from '../memtable/memtable.ts';

/** A place between keys: before this one, and behind all that are smaller. `undefined`: behind all keys. */
export type Boundary = Uint8Array | undefined;

export interface Stretch {
  readonly low: Uint8Array;
  readonly high: Boundary;
  /** Entries that a scan need not pass any more. */
  readonly passed: number;
}

interface KnownStretch extends Stretch {
  readonly sequence: number;
  /** Milliseconds since 1970: later it is empty too, since deadlines only pass. */
  readonly now: number;
}

/** What a scan sees. */
export interface ScanMoment {
  readonly version: { readonly memtables: readonly Memtable[] };
  readonly upTo: number;
  readonly now: number;
}

/** One for each of so many queues in a store. Every scan looks through them. */
const MOST_STRETCHES = 64;

export class EmptyStretches {
  /** Those that were of use last come first. */
  #known: KnownStretch[] = [];

  /** What is empty from this place on, in the direction of the scan. */
  from(place: Boundary, reverse: boolean, moment: ScanMoment): Stretch | undefined {
    while (this.#known.length > 0) {
      const stretch = this.#known.find((known) => {
        return known.sequence <= moment.upTo && known.now <= moment.now && leadsOn(known, place, reverse);
      });
      if (stretch === undefined || stretch.sequence === moment.upTo) return stretch;
      this.#known.splice(this.#known.indexOf(stretch), 1);
      this.#keep(...leftOf(stretch, moment));
    }
    return undefined;
  }

  /** Takes the place of those within it. */
  note(stretch: Stretch, { upTo, now }: ScanMoment): void {
    const { low, high } = stretch;
    this.#known = this.#known.filter((known) => !isOrdered(low, known.low) || !isOrdered(known.high, high));
    this.#keep({ ...stretch, sequence: upTo, now });
  }

  #keep(...stretches: KnownStretch[]): void {
    this.#known = [...stretches, ...this.#known].slice(0, MOST_STRETCHES);
  }
}

/**
 * What is left of a stretch as of a later moment: all of it; or, up to the first put into it, what lies on both sides of
 * that; or nothing, where passing it again takes no longer than looking through what was written since.
 */
function leftOf(stretch: KnownStretch, { version: { memtables }, upTo }: ScanMoment): KnownStretch[] {
  const { low, high, passed, sequence } = stretch;
  const oldest = memtables.at(-1);
  if (upTo - sequence > passed || oldest === undefined || sequence + 1 < oldest.firstSequence) return [];
  for (const memtable of memtables.toReversed()) {
    const put = memtable.firstPut(low, high, sequence + 1, upTo);
    if (put === undefined) continue;
    const rest = { ...stretch, sequence: put.sequence, passed: Math.ceil(passed / 2) };
    return [
      { ...rest, high: put.key },
      { ...rest, low: behind(put.key) },
    ];
  }
  return [{ ...stretch, sequence: upTo }];
}

function leadsOn({ low, high }: Stretch, place: Boundary, reverse: boolean): boolean {
  if (reverse) return !isOrdered(place, low) && isOrdered(place, high);
  return high !== undefined && isOrdered(low, place) && !isOrdered(high, place);
}

/** Whether one place is not behind the other. */
function isOrdered(place: Boundary, other: Boundary): boolean {
  return other === undefined || (place !== undefined && compareBytes(place, other) <= 0);
}
