/**
 * Decides which node a request tries next, and when: the best of the nodes with the fewest attempts. The first failover
 * is immediate, unless the node was busy. Later rounds back off with jitter, so that the clients of a cluster in
 * trouble do not retry in step. If a node is only silent, the request hedges: it tries the next node while the first
 * may still answer. No node has two attempts at the same time.
 *
 * This class is synchronous. The request driver sends, waits, and reports how each attempt ended.
 */
import type { Random } from '../transport/ports.ts';
import type { PendingRequest } from '../transport/session.ts';

export interface Candidates {
  /** The addresses that are known now, the best first. */
  candidates(): readonly string[];
  /** True for an address that the client tries only while it is already trying all others. Default: always false. */
  isLastResort?(candidate: string): boolean;
}

const minBackoffMs = 50;
/** Higher: loads a cluster in trouble less. Lower: notices sooner that it is back. */
const maxBackoffMs = 500;

/** The pause of a round of attempts, counted from 1. It doubles with each round, and jitter takes up to half of it. */
export function backoffMs(round: number, random: Random): number {
  return Math.min(maxBackoffMs, minBackoffMs * 2 ** (round - 1)) * (0.5 + random.next() / 2);
}

/** Higher: a silent node costs more of a call's time. Lower: short pauses, as for garbage collection, cause hedges. */
const minHedgeDelayMs = 75;
export const maxHedgeDelayMs = 1000;

/**
 * How long a node may be silent before the request hedges. The delay ignores the call's timeout, because a signal may
 * abort at any time. It doubles with each silent node, because the request itself may be slow.
 * @param quickestMs the shortest round trip to the node, if one is known
 */
export function hedgeDelayMs(quickestMs: number, silentNodes: number): number {
  const distanceMs = Number.isFinite(quickestMs) ? 2 * quickestMs : 0;
  return Math.min(maxHedgeDelayMs, (minHedgeDelayMs + distanceMs) * 2 ** silentNodes);
}

/** True if the attempt was sent. */
export function hasLeft({ operationId }: PendingRequest): boolean {
  return operationId > 0;
}

/** Added to the attempt count of a last resort. No request makes this many attempts. */
const lastResort = 2 ** 32;

export class Attempts {
  readonly #known: Candidates;
  readonly #random: Random;
  /** Undefined before the first attempt. */
  #tried: Tried[] | undefined;
  #only: string | undefined;
  /** The number of attempts that found a busy node. */
  #busy = 0;

  constructor(known: Candidates, random: Random) {
    this.#known = known;
    this.#random = random;
  }

  get isAnyInFlight(): boolean {
    return this.#tried?.some(({ isInFlight }) => isInFlight) === true;
  }

  isInFlight(candidate: string): boolean {
    return this.#triedAt(candidate)?.isInFlight === true;
  }

  isUntried(candidate: string): boolean {
    return this.#triedAt(candidate) === undefined;
  }

  /** Restricts later attempts to this node. `undefined` lifts the restriction. */
  pinTo(candidate: string | undefined): void {
    this.#only = candidate;
  }

  /** Forgets how often each node was tried, so that the next attempt goes to the best one that is not excluded. */
  startOver(): void {
    for (const tried of this.#tried ?? []) if (Number.isFinite(tried.times)) tried.times = 0;
  }

  /** Never tries this node again. @returns whether another node can still be tried, or is being tried */
  exclude(candidate: string): boolean {
    const tried = this.#triedAt(candidate);
    if (tried !== undefined) tried.times = Number.POSITIVE_INFINITY;
    return this.#candidates.some((each) => this.#triedAt(each)?.times !== Number.POSITIVE_INFINITY);
  }

  /** Begins an attempt, and returns its node. By default that is the best one, or undefined while every node has an attempt in flight. */
  next(to: string | undefined = this.best()): string | undefined {
    if (to === undefined) return undefined;
    const tried = this.#triedAt(to);
    if (tried !== undefined) {
      tried.times += 1;
      tried.isInFlight = true;
      return to;
    }
    const first = { at: to, times: 1, isInFlight: true };
    // Most requests make one attempt, and `push` would reserve memory for many.
    if (this.#tried === undefined) this.#tried = [first];
    else this.#tried.push(first);
    return to;
  }

  /** Records that an attempt is no longer in flight. */
  dropped(at: string): void {
    const tried = this.#triedAt(at);
    if (tried !== undefined) tried.isInFlight = false;
  }

  /** The last attempt at this node does not count against it, for example because its link was dead. */
  forgive(at: string): void {
    const tried = this.#triedAt(at);
    if (tried !== undefined) tried.times -= 1;
  }

  /**
   * Records that an attempt ended without settling the request. Returns the backoff in milliseconds.
   * @param isBusy the node is overloaded; the others soon would be too, if all clients failed over at once
   */
  ended(at: string, isBusy = false): number {
    this.dropped(at);
    if (isBusy) this.#busy += 1;
    return this.#waitMs(isBusy);
  }

  get #candidates(): readonly string[] {
    return this.#only === undefined ? this.#known.candidates() : [this.#only];
  }

  /** The node that {@link next} would return. */
  best(): string | undefined {
    let best: string | undefined;
    let fewest = Number.POSITIVE_INFINITY;
    for (const candidate of this.#candidates) {
      const { times, isInFlight } = this.#triedAt(candidate) ?? untried;
      if (isInFlight || times >= fewest) continue;
      const rank = this.#known.isLastResort?.(candidate) === true ? times + lastResort : times;
      if (rank >= fewest) continue;
      best = candidate;
      fewest = rank;
    }
    return best;
  }

  #triedAt(candidate: string | undefined): Tried | undefined {
    return this.#tried?.find(({ at }) => at === candidate);
  }

  /** The first pass over the nodes has no backoff. Each attempt at a busy node counts as a round. */
  #waitMs(isBusy: boolean): number {
    const round = isBusy ? this.#busy : (this.#triedAt(this.best())?.times ?? 0);
    return round === 0 ? 0 : backoffMs(round, this.#random);
  }
}

interface Tried {
  readonly at: string;
  times: number;
  isInFlight: boolean;
}

const untried = { times: 0, isInFlight: false };
