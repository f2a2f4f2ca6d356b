/**
 * Remembers key ranges in which scans met only dead entries: tombstones, deleted ranges and expired values. Later scans
 * jump over them. So a queue consumer that keeps taking the first key does not rescan all that it has deleted.
 *
 *     scan      ├─ † † † † † † † † † † ──► the first live key
 *     stretch   ├───────────────────┤
 *
 * A stretch is empty as of one sequence, and stays empty until a key is put into it. A scan checks the memtables for
 * such puts when it reaches the stretch, so writes pay nothing.
 */

import { compareBytes } from '../base/bytes.ts';
import { successorOf } from '../entries/key-ranges.ts';
import type { Memtable } from '../memtable/memtable.ts';

/** A position between keys: just before this key, or after all keys for `undefined`. */
export type Boundary = Uint8Array | undefined;

export interface Stretch {
  readonly low: Uint8Array;
  readonly high: Boundary;
  /** The number of dead entries that a scan need not read if it jumps over the stretch. */
  readonly passed: number;
}

interface KnownStretch extends Stretch {
  readonly sequence: number;
  /** The time of the scan, in milliseconds since 1970. The stretch stays empty later, because entries stay expired. */
  readonly now: number;
}

/** The version, sequence and time that a scan reads at. */
export interface ScanMoment {
  readonly version: { readonly memtables: readonly Memtable[] };
  readonly upTo: number;
  readonly now: number;
}

/** A queue in the store needs one stretch. The number is limited because every scan searches all stretches. */
const MAX_STRETCHES = 64;

export class EmptyStretches {
  /** The known stretches, most recently used first. */
  #known: KnownStretch[] = [];

  /** Returns the known empty stretch that continues from this position in the direction of the scan. */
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

  /** Records a stretch, and drops the known ones that it contains. */
  note(stretch: Stretch, { upTo, now }: ScanMoment): void {
    const { low, high } = stretch;
    this.#known = this.#known.filter((known) => !isOrdered(low, known.low) || !isOrdered(known.high, high));
    this.#keep({ ...stretch, sequence: upTo, now });
  }

  #keep(...stretches: KnownStretch[]): void {
    this.#known = [...stretches, ...this.#known].slice(0, MAX_STRETCHES);
  }
}

/**
 * Updates a stretch to a later sequence, and splits it at the first key that was put into it since. Returns no stretch if those writes
 * have left the memtables, or if checking them would cost more than scanning the stretch again.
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
      { ...rest, low: successorOf(put.key) },
    ];
  }
  return [{ ...stretch, sequence: upTo }];
}

function leadsOn({ low, high }: Stretch, place: Boundary, reverse: boolean): boolean {
  if (reverse) return !isOrdered(place, low) && isOrdered(place, high);
  return high !== undefined && isOrdered(low, place) && !isOrdered(high, place);
}

/** True if `place` is not after `other`. */
function isOrdered(place: Boundary, other: Boundary): boolean {
  return other === undefined || (place !== undefined && compareBytes(place, other) <= 0);
}
