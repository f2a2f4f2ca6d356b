/**
 * Which node a request is tried at next, and when: always the best of those that were tried least, as long as the request has
 * time. The first failover is immediate, but not from a node that is busy; later ones wait, longer each round and never the
 * same time, so that clients of a cluster in trouble do not knock in step. A node that is merely silent is not waited for: the
 * next one is asked while the first may still answer, and no node twice at the same time.
 *
 * A plain synchronous object: the driver sends and waits, and says what became of each attempt.
 */
import type { Random } from './ports.ts';

export interface Candidates {
  /** Addresses as they are known at the moment, the best first. */
  candidates(): readonly string[];
  /** True for an address that the client tries only while it is already trying all others. Default: always false. */
  isLastResort?(candidate: string): boolean;
}

const shortestWaitMs = 50;
/** Higher: loads a cluster in trouble less. Lower: notices sooner that it is back. */
const longestWaitMs = 500;

/** Added to the tries of a last resort: more than any request makes. */
const lastResort = 2 ** 32;

export class Attempts {
  readonly #known: Candidates;
  readonly #random: Random;
  /** Undefined before the first attempt. */
  #tried: Tried[] | undefined;
  #only: string | undefined;
  /** Attempts that met a busy node. */
  #busy = 0;

  constructor(known: Candidates, random: Random) {
    this.#known = known;
    this.#random = random;
  }

  /** From now on only this one is tried; `undefined`: all of them again. */
  stayAt(candidate: string | undefined): void {
    this.#only = candidate;
  }

  /** Never tries this node again. @returns whether another node can still be tried, or is being tried */
  exclude(candidate: string): boolean {
    const tried = this.#triedAt(candidate);
    if (tried !== undefined) tried.times = Number.POSITIVE_INFINITY;
    return this.#candidates.some((each) => this.#triedAt(each)?.times !== Number.POSITIVE_INFINITY);
  }

  /** The node to which the request is to be sent now; undefined while each one is being tried. */
  next(): string | undefined {
    const to = this.#best();
    if (to === undefined) return undefined;
    const tried = this.#triedAt(to);
    if (tried !== undefined) {
      tried.times += 1;
      tried.isUnderWay = true;
      return to;
    }
    const first = { at: to, times: 1, isUnderWay: true };
    // Nearly always it is the only one, and a list that grows reserves memory for many.
    if (this.#tried === undefined) this.#tried = [first];
    else this.#tried.push(first);
    return to;
  }

  /** An attempt was given up before it left. */
  dropped(at: string): void {
    const tried = this.#triedAt(at);
    if (tried !== undefined) tried.isUnderWay = false;
  }

  /** An attempt failed only because its link was dead: it does not count against the node. */
  forgive(at: string): void {
    const tried = this.#triedAt(at);
    if (tried !== undefined) tried.times -= 1;
  }

  /**
   * An attempt ended without settling the request. Returns how many milliseconds the next attempt must wait.
   * @param isBusy the node has too much under way: where one has, the others soon would, if all clients turned to them at once
   */
  ended(at: string, isBusy = false): number {
    this.dropped(at);
    if (isBusy) this.#busy += 1;
    return this.#waitMs(isBusy);
  }

  get #candidates(): readonly string[] {
    return this.#only === undefined ? this.#known.candidates() : [this.#only];
  }

  #best(): string | undefined {
    let best: string | undefined;
    let fewest = Number.POSITIVE_INFINITY;
    for (const candidate of this.#candidates) {
      const { times, isUnderWay } = this.#triedAt(candidate) ?? untried;
      if (isUnderWay || times >= fewest) continue;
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

  /** None within the first round; then doubled with each round, between half and all of it. For the busy with each attempt. */
  #waitMs(isBusy: boolean): number {
    const round = isBusy ? this.#busy : (this.#triedAt(this.#best())?.times ?? 0);
    if (round === 0) return 0;
    const most = Math.min(longestWaitMs, shortestWaitMs * 2 ** (round - 1));
    return most * (0.5 + this.#random.next() / 2);
  }
}

interface Tried {
  readonly at: string;
  times: number;
  isUnderWay: boolean;
}

const untried = { times: 0, isUnderWay: false };
