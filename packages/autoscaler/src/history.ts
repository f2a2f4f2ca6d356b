/** Keeps the recent utilisation of each member, as averages over slots of time. */
import { type Measure, measures } from './options.ts';
import type { MemberLoad } from './situation.ts';
import type { Targets } from './targets.ts';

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
  readonly #targets: Targets;
  readonly #slotMs: number;
  /** The latest slots that have ended, oldest first. */
  #slots: Slot[] = [];
  /** The current slot: for each measure the sums of the members, the number of samples, and when it ends. */
  #sums: number[][] = [];
  #samples = 0;
  #until = 0;
  #recent: Slot | undefined;

  constructor(targets: Targets, slotMs: number) {
    this.#targets = targets;
    this.#slotMs = slotMs;
  }

  clear(): void {
    this.#slots = [];
    this.#samples = 0;
    this.#recent = undefined;
  }

  /** Goes on with other members. The earlier slots still count for {@link lasted}, and the current one ends on time. */
  continueWith(loads: readonly MemberLoad[]): void {
    [this.#sums, this.#samples, this.#recent] = [this.#targets.utilisationsOf(loads), 1, undefined];
  }

  /** True if there was a gap in the calls, so that the slots are stale. */
  isStale(nowMs: number): boolean {
    return nowMs >= this.#until + this.#slotMs;
  }

  /** Call {@link clear} or {@link continueWith} first if the members have changed. @returns the slot that has just ended, if one has */
  record(nowMs: number, loads: readonly MemberLoad[]): Slot | undefined {
    const ended = this.#samples > 0 && nowMs >= this.#until ? this.#current() : undefined;
    if (ended !== undefined) {
      if (this.#slots.push(ended) > slotsToAdd) this.#slots.shift();
      this.#samples = 0;
      const alike = this.#slots.filter((slot) => measures.some((each) => slot[each].members.length === loads.length));
      this.#recent = this.#slotOf(alike.length, (measure) => {
        const sums = loads.map(() => 0);
        for (const slot of alike) addTo(sums, slot[measure].members);
        return sums;
      });
    }
    const sample = this.#targets.utilisationsOf(loads);
    if (this.#samples === 0) [this.#sums, this.#until] = [sample, nowMs + this.#slotMs];
    else this.#sums.forEach((sums, at) => addTo(sums, sample[at] ?? []));
    this.#samples += 1;
    return ended;
  }

  /** True if the members have been measured for `outAfterMs`. */
  get isFull(): boolean {
    return this.#slots.length === slotsToAdd;
  }

  /** True if the condition held in every slot of the last `outAfterMs`. */
  lasted(isSo: (slot: Slot) => boolean): boolean {
    return this.isFull && this.#slots.every(isSo);
  }

  /** The average over the last `outAfterMs`, or over the time measured so far. */
  get recent(): Slot {
    return this.#recent ?? this.#current();
  }

  #current(): Slot {
    return this.#slotOf(this.#samples, (_, at) => this.#sums[at] ?? []);
  }

  /** @param sumsOf returns for each member the sum of `count` utilisations */
  #slotOf(count: number, sumsOf: (measure: Measure, at: number) => readonly number[]): Slot {
    const slot = { ...unmeasured };
    this.#targets.measures.forEach((measure, at) => {
      let [total, peak] = [0, 0];
      const members: number[] = [];
      for (const sum of sumsOf(measure, at)) {
        members.push(sum / count);
        total += sum / count;
        peak = Math.max(peak, sum / count);
      }
      slot[measure] = { members, mean: total / Math.max(1, members.length), peak };
    });
    return slot;
  }
}

function addTo(sums: number[], values: readonly number[]): void {
  for (let at = 0; at < sums.length; at += 1) sums[at] = (sums[at] as number) + (values[at] as number);
}

const none: Utilisation = { members: [], mean: 0, peak: 0 };
const unmeasured = Object.fromEntries(measures.map((measure) => [measure, none])) as Slot;

export function sumOf<Each>(list: readonly Each[], numberOf: (each: Each, at: number) => number): number {
  let sum = 0;
  for (let at = 0; at < list.length; at += 1) sum += numberOf(list[at] as Each, at);
  return sum;
}

/** Returns 0 for an empty list. */
export function meanOf(numbers: readonly number[]): number {
  return sumOf(numbers, (number) => number) / Math.max(1, numbers.length);
}
