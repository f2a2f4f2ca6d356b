/**
 * Adds as many members as the load needs once a measure has been above its target for a while. Removes one member at a
 * time, after a longer delay, if the others would stay well below every target. Each change restarts the measurement.
 */
import { type AutoscalerOptions, withCurrentNames } from './deprecated.ts';
import { type AutoscalerConfig, type Measure, measures, settle, type Settled } from './options.ts';
import type { Decision, MemberLoad, Situation } from './situation.ts';

/** The average utilisation during one time slot, where 1 is the target. */
interface Slot {
  readonly until: number;
  readonly samples: number;
  readonly full: Readonly<Record<Measure, number>>;
}

/** `outAfterMs` is divided into this many slots. Anything shorter than a slot is noise. */
const slotsToAdd = 6;
/** A condition is lasting if it holds in this fraction of the slots. */
const lasting = 0.9;
/** Once a member is spare, this lower fraction keeps it so. Without this hysteresis the decision would oscillate. */
const stillLasting = 0.8;
/**
 * The remaining members may reach this fraction of their targets. With less headroom, noise would bring the removed
 * member back.
 */
const maxAfterwards = 0.8;
/** A shortage below a hundredth of one member's capacity does not count. */
const minShortage = 0.01;

export class Autoscaler {
  readonly #options: Settled;
  /** Measures that have a target. */
  readonly #targeted: readonly Measure[];
  readonly #slotMs: number;
  readonly #slotsToRemove: number;
  #slots: Slot[] = [];
  #members = 0;
  #hasSpare = false;

  /** @throws RangeError */
  constructor(options: AutoscalerConfig | AutoscalerOptions) {
    this.#options = settle(withCurrentNames(options));
    this.#targeted = measures.filter((measure) => Number.isFinite(this.#options[measure]));
    this.#slotMs = this.#options.outAfterMs / slotsToAdd;
    this.#slotsToRemove = Math.ceil(this.#options.inAfterMs / this.#slotMs);
  }

  /** Call this about once a second. */
  decide({ nowMs, loads, copies = 1, waitingFor }: Situation): Decision {
    const { length: members } = loads;
    if (waitingFor !== undefined || members !== this.#members) this.#slots = [];
    this.#members = members;
    if (waitingFor !== undefined) return { members, rule: 'waits', because: waitingFor };
    const minMembers = Math.max(this.#options.minMembers, copies);
    const maxMembers = Math.max(this.#options.maxMembers, minMembers);
    const allowed = Math.min(maxMembers, Math.max(minMembers, members));
    if (allowed !== members) {
      return {
        members: allowed,
        rule: 'bounds',
        because: `there are to be ${minMembers} to ${maxMembers} members, not ${members}`,
      };
    }
    this.#measure(nowMs, loads);
    return this.#add(maxMembers) ?? this.#remove(minMembers) ?? this.#stay();
  }

  #measure(nowMs: number, loads: readonly MemberLoad[]): void {
    const last = this.#slots.at(-1);
    // There was a gap in the calls, so the old slots are stale.
    if (last !== undefined && nowMs >= last.until + this.#slotMs) this.#slots = [];
    const isWithin = last !== undefined && nowMs < last.until;
    const { until, samples, full } = isWithin ? last : { until: nowMs + this.#slotMs, samples: 0, full: undefined };
    const average = (measure: Measure): number => {
      const sum = loads.reduce((before, load) => before + load[measure], 0);
      const now = sum / loads.length / this.#options[measure];
      return ((full?.[measure] ?? 0) * samples + now) / (samples + 1);
    };
    const averages = Object.fromEntries(measures.map((measure) => [measure, average(measure)])) as Slot['full'];
    if (isWithin) this.#slots.pop();
    this.#slots.push({ until, samples: samples + 1, full: averages });
    const needed = Number.isFinite(this.#slotsToRemove) ? this.#slotsToRemove : slotsToAdd;
    // One more is kept, because the current slot does not count yet.
    this.#slots = this.#slots.slice(-(needed + 1));
  }

  /** True if the condition held in most of the latest slots. */
  #lasted(slots: number, isSo: (full: Slot['full']) => boolean, part = lasting): boolean {
    const latest = this.#slots.slice(0, -1).slice(-slots);
    return latest.length === slots && latest.filter(({ full }) => isSo(full)).length >= part * slots;
  }

  #add(maxMembers: number): Decision | undefined {
    const members = this.#members;
    const exceeded = this.#targeted.filter((measure) => this.#lasted(slotsToAdd, (full) => full[measure] > 1));
    const needs = exceeded.map((measure) => ({ measure, needed: this.#neededFor(measure) }));
    const [first] = needs.sort((a, b) => b.needed - a.needed);
    if (first === undefined) return undefined;
    const because = `${this.#describe(first.measure)} for ${inSeconds(this.#options.outAfterMs)}`;
    if (members === maxMembers)
      return { members, rule: 'bounds', because: `${because}, but ${maxMembers} members are the most` };
    return { members: Math.min(maxMembers, first.needed), rule: first.measure, because };
  }

  /**
   * Load and data divide evenly among members. Latency need not fall with more members, so it adds only one at a time.
   */
  #neededFor(measure: Measure): number {
    const needed = Math.ceil(this.#recently(measure) * this.#members - minShortage);
    return measure === 'latencyMs' ? this.#members + 1 : Math.max(this.#members + 1, needed);
  }

  #remove(minMembers: number): Decision | undefined {
    const left = this.#members - 1;
    if (left < minMembers) return undefined;
    const bearable = (maxAfterwards * left) / this.#members;
    const isSpare = (full: Slot['full']): boolean => this.#targeted.every((measure) => full[measure] <= bearable);
    this.#hasSpare = this.#lasted(this.#slotsToRemove, isSpare, this.#hasSpare ? stillLasting : lasting);
    if (!this.#hasSpare) return undefined;
    const because = `${left} members would have been below ${maxAfterwards * 100} % of every target for ${inSeconds(this.#options.inAfterMs)}`;
    return { members: left, rule: 'spare', because };
  }

  #stay(): Decision {
    const [fullest = 'loop'] = this.#targeted.toSorted((a, b) => this.#recently(b) - this.#recently(a));
    return { members: this.#members, rule: 'steady', because: this.#describe(fullest) };
  }

  /** The average over the last `outAfterMs`, or over the time measured so far. */
  #recently(measure: Measure): number {
    const latest = this.#slots.slice(0, -1).slice(-slotsToAdd);
    const slots = latest.length === 0 ? this.#slots : latest;
    return slots.reduce((sum, { full }) => sum + full[measure], 0) / slots.length;
  }

  #describe(measure: Measure): string {
    const target = this.#options[measure];
    const full = this.#recently(measure);
    const place = full > 1 ? 'above' : 'within';
    return `${descriptions[measure](full * target)}, ${place} the target of ${figures[measure](target)}`;
  }
}

const percent = (part: number): string => `${Math.round(part * 100)} %`;
const figures: Readonly<Record<Measure, (value: number) => string>> = {
  operations: (value) => String(Math.round(value)),
  loop: percent,
  disk: percent,
  latencyMs: (value) => `${Math.round(value)} ms`,
};
const descriptions: Readonly<Record<Measure, (value: number) => string>> = {
  operations: (value) => `${figures.operations(value)} operations a second for each member`,
  loop: (value) => `event loops at work ${figures.loop(value)} of the time`,
  disk: (value) => `disks ${figures.disk(value)} full`,
  latencyMs: (value) => `slow reads of ${figures.latencyMs(value)}`,
};

function inSeconds(ms: number): string {
  return `${Math.round(ms / 1000)} s`;
}
