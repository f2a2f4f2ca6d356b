/** Keeps the recent utilisation of the members, as averages over slots of time. A utilisation of 1 is the target. */
import { type Measure, measures, type Settled } from './options.ts';
import type { MemberLoad } from './situation.ts';

/** The utilisation of one measure. */
export interface Utilisation {
  /** For each member, in the order of the loads. */
  readonly members: readonly number[];
  readonly mean: number;
  readonly peak: number;
}

export type Slot = Readonly<Record<Measure, Utilisation>>;

/** `outAfterMs` is divided into this many slots. Anything shorter than a slot is noise. */
export const slotsToAdd = 6;

export class History {
  readonly slotsToRemove: number;
  readonly #options: Settled;
  readonly #slotMs: number;
  /** The slots that have ended, oldest first. */
  #slots: Slot[] = [];
  /** The samples of the current slot, and when it ends. */
  #samples: (readonly MemberLoad[])[] = [];
  #until = 0;
  #recent: Slot | undefined;

  constructor(options: Settled) {
    this.#options = options;
    this.#slotMs = options.outAfterMs / slotsToAdd;
    this.slotsToRemove = Math.ceil(options.inAfterMs / this.#slotMs);
  }

  clear(): void {
    this.#slots = [];
    this.#samples = [];
    this.#recent = undefined;
  }

  /** Call {@link clear} first if the members have changed. */
  record(nowMs: number, loads: readonly MemberLoad[]): void {
    // There was a gap in the calls, so the old slots are stale.
    if (nowMs >= this.#until + this.#slotMs) this.clear();
    if (this.#samples.length > 0 && nowMs >= this.#until) {
      const kept = Number.isFinite(this.slotsToRemove) ? this.slotsToRemove : slotsToAdd;
      this.#slots = [...this.#slots, this.#current()].slice(-kept);
      this.#samples = [];
      const latest = this.#slots.slice(-slotsToAdd);
      this.#recent = averageOf((measure) => latest.map((slot) => slot[measure].members));
    }
    if (this.#samples.length === 0) this.#until = nowMs + this.#slotMs;
    this.#samples.push(loads.map((load) => ({ ...load })));
  }

  /** True if the condition held in at least this fraction of the latest slots that have ended. */
  lasted(slots: number, fraction: number, isSo: (slot: Slot) => boolean): boolean {
    const latest = this.#slots.slice(-slots);
    return latest.length === slots && latest.filter(isSo).length >= fraction * slots;
  }

  /** The average over the last `outAfterMs`, or over the time measured so far. */
  get recent(): Slot {
    return this.#recent ?? this.#current();
  }

  #current(): Slot {
    return averageOf((measure) =>
      this.#samples.map((loads) => loads.map((load) => (load[measure] ?? 0) / this.#options[measure])),
    );
  }
}

/** @param rowsOf returns a row for each moment, with a number for each member */
function averageOf(rowsOf: (measure: Measure) => readonly (readonly number[])[]): Slot {
  const slot: Partial<Record<Measure, Utilisation>> = {};
  for (const measure of measures) {
    const rows = rowsOf(measure);
    const members = (rows[0] ?? []).map((_, at) => rows.reduce((sum, row) => sum + (row[at] ?? 0), 0) / rows.length);
    slot[measure] = { members, mean: meanOf(members), peak: Math.max(0, ...members) };
  }
  return slot as Slot;
}

/** Returns 0 for an empty list. */
export function meanOf(numbers: readonly number[]): number {
  return numbers.reduce((sum, number) => sum + number, 0) / Math.max(1, numbers.length);
}
