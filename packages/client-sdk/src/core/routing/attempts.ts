/**
 * Decides which node a request tries next, and when: the best of the nodes with the fewest attempts. The first failover
 * is immediate, unless the node was busy. Later rounds back off with jitter, so that the clients of a cluster in
 * trouble do not retry in step. No node has two attempts at the same time.
 */
import type { Random } from '../transport/ports.ts';

export interface Candidates {
  /** The addresses that are known now, the best first. */
  candidates(): readonly string[];
  /** True if an attempt at this node has not ended. */
  isTryingAt(candidate: string): boolean;
  /** True for an address that gets an attempt only while all other addresses already have one in flight. Default: always false. */
  isLastResort?(candidate: string): boolean;
}

const minBackoffMs = 50;
/** The longest backoff. A higher value puts less load on a failing cluster. A lower value notices its recovery sooner. */
const maxBackoffMs = 500;

/** The pause of a round of attempts, counted from 1. It doubles with each round, and jitter takes up to half of it. */
export function backoffMs(round: number, random: Random): number {
  return Math.min(maxBackoffMs, minBackoffMs * 2 ** (round - 1)) * (0.5 + random.next() / 2);
}

/** This penalty is added to the attempt count of a last-resort node, so that the node ranks last. No request makes this many attempts. */
const lastResort = 2 ** 32;

export class Attempts {
  readonly #known: Candidates;
  readonly #random: Random;
  /** The attempt count of each node that was tried. Undefined before the first attempt. */
  #tried: Tried[] | undefined;
  /** The number of attempts that found a busy node. */
  #busy = 0;

  constructor(known: Candidates, random: Random) {
    this.#known = known;
    this.#random = random;
  }

  isUntried(candidate: string): boolean {
    return this.#triedAt(candidate) === undefined;
  }

  /** Forgets how often each node was tried, so that the next attempt goes to the best one that is not excluded. */
  startOver(): void {
    for (const tried of this.#tried ?? []) if (Number.isFinite(tried.times)) tried.times = 0;
  }

  /** Never tries this node again. @returns whether another node can still be tried, or is being tried */
  exclude(candidate: string): boolean {
    const tried = this.#triedAt(candidate);
    if (tried !== undefined) tried.times = Number.POSITIVE_INFINITY;
    return this.#known.candidates().some((each) => this.#triedAt(each)?.times !== Number.POSITIVE_INFINITY);
  }

  /** Records an attempt at this node, so that nodes with fewer attempts are tried first. */
  count(to: string): void {
    const tried = this.#triedAt(to);
    if (tried !== undefined) tried.times += 1;
    // Most requests make one attempt, and `push` would reserve memory for many.
    else if (this.#tried === undefined) this.#tried = [{ at: to, times: 1 }];
    else this.#tried.push({ at: to, times: 1 });
  }

  /** Subtracts the last attempt from this node's count, so that the node does not rank lower for a failure such as a dead link. */
  forgive(at: string): void {
    const tried = this.#triedAt(at);
    if (tried !== undefined) tried.times -= 1;
  }

  /**
   * Returns the milliseconds to wait after an attempt has ended without a result. The first pass over the nodes has no backoff.
   * @param isBusy the node is overloaded. The others soon would be too if all clients failed over at once, so this counts as a round
   */
  backoffMs(isBusy: boolean): number {
    const round = isBusy ? (this.#busy += 1) : (this.#triedAt(this.best())?.times ?? 0);
    return round === 0 ? 0 : backoffMs(round, this.#random);
  }

  /** The node for the next attempt. Undefined while every node has an attempt that has not ended. */
  best(): string | undefined {
    let best: string | undefined;
    let fewest = Number.POSITIVE_INFINITY;
    for (const candidate of this.#known.candidates()) {
      const times = this.#triedAt(candidate)?.times ?? 0;
      if (times >= fewest || this.#known.isTryingAt(candidate)) continue;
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
}

interface Tried {
  readonly at: string;
  times: number;
}
