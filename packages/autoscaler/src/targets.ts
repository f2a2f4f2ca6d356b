/** Converts measures to utilisations. A utilisation grows in proportion to the load, and is 1 at the target. */
import { type Measure, measures, type Settled } from './options.ts';
import type { MemberLoad } from './situation.ts';

/** The requests cause these measures. Their sum over all members does not depend on how many members there are. */
export const traffic: readonly Measure[] = ['operations', 'loop', 'diskLoad'];
/** These measures do not say how many members are missing, so they add one step at a time. */
export const symptoms: readonly Measure[] = ['latencyMs', 'refused', 'overloaded'];
/** These measures cannot exceed 1. */
const fractions: readonly Measure[] = ['loop', 'disk', 'diskLoad', 'overloaded'];
/** A single member may have this multiple of a target, because load is never quite even. */
const maxAboveTarget = 4 / 3;
/** A move gets at least this share of a member's CPU time, however busy the member is. */
export const minMoveShare = 0.2;

/**
 * A node handles requests in larger batches as its load grows. So its event loop is busy for 1 - exp(-3 × share) of the
 * time at a share of its capacity: 60 % at 0.3, and 95 % when it is saturated.
 */
const steepness = 3;
const saturated = 1 - Math.exp(-steepness);
const shareAt = (loop: number): number => (loop < saturated ? -Math.log(1 - loop) / steepness : 1 + loop - saturated);
const loopAt = (share: number): number => (share < 1 ? 1 - Math.exp(-steepness * share) : saturated + share - 1);

export class Targets {
  /** The measures that have a target. */
  readonly measures: readonly Measure[];
  /** Those of them that requests cause. */
  readonly traffic: readonly Measure[];
  readonly #options: Settled;
  /** The share of its capacity at which a member reaches the target of `loop`. Undefined if `loop` is taken as linear. */
  readonly #loopShare: number | undefined;

  constructor(options: Settled, isLoopCurved: boolean) {
    this.#options = options;
    this.#loopShare = isLoopCurved ? shareAt(options.loop) : undefined;
    this.measures = measures.filter((measure) => Number.isFinite(options[measure]));
    this.traffic = this.measures.filter((measure) => traffic.includes(measure));
  }

  utilisationOf(measure: Measure, value: number): number {
    if (value === 0) return 0;
    if (measure === 'loop' && this.#loopShare !== undefined) return shareAt(value) / this.#loopShare;
    return value / this.#options[measure];
  }

  /** For each measure, the utilisation of each member. */
  utilisationsOf(loads: readonly MemberLoad[]): number[][] {
    return this.measures.map((measure) => loads.map((load) => this.utilisationOf(measure, load[measure] ?? 0)));
  }

  valueAt(measure: Measure, utilisation: number): number {
    if (measure === 'loop' && this.#loopShare !== undefined) return loopAt(utilisation * this.#loopShare);
    return utilisation * this.#options[measure];
  }

  /** The utilisation that no single member should exceed. For a fraction, it is at most halfway from the target to 1. */
  limitOf(measure: Measure): number {
    // A member measures the latency of the others, so its own figure says nothing about itself.
    if (measure === 'latencyMs') return Number.POSITIVE_INFINITY;
    const target = this.#options[measure];
    const halfway = fractions.includes(measure) ? Math.max(target, (1 + target) / 2) : Number.POSITIVE_INFINITY;
    return this.utilisationOf(measure, Math.min(maxAboveTarget * target, halfway));
  }

  /** The highest utilisation at which a member still serves its requests and a move. */
  bearableOf(measure: Measure): number {
    if (measure !== 'loop' || this.#loopShare === undefined) return this.limitOf(measure);
    return Math.max(1, (1 - minMoveShare) / this.#loopShare);
  }
}
