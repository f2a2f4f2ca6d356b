/** Records which addresses answer, so that requests go there first. */
import type { Clock } from './ports.ts';

/** How long a lost node is tried last before it is dialled again. It may be back soon. */
const avoidLostForMs = 1000;
/** How long a silent node is tried last, unless it answers, before its link is checked again. */
const avoidSilentForMs = 5000;
/** The pauses between dials to an address that was never reached. Longer: a node that was down from the start is used later. */
const firstRedialMs = 250;
const maxRedialMs = 5000;

export class Reachability {
  readonly #clock: Clock;
  readonly #changed: (address: string, reason: string | undefined) => void;
  /** Has every address that failed and has not answered since. */
  readonly #avoidUntil = new Map<string, number>();
  readonly #greeted = new Set<string>();
  /** Addresses that failed and never greeted this client. Behind a tunnel these are the addresses of all members. */
  readonly #unreached = new Map<string, { dialAt: number; pauseMs: number }>();
  /** Addresses at which another cluster answered last. */
  readonly #foreign = new Set<string>();

  /** @param changed called when an address begins to fail, and without a reason when it answers again */
  constructor(clock: Clock, changed: (address: string, reason: string | undefined) => void) {
    this.#clock = clock;
    this.#changed = changed;
  }

  get isAllWell(): boolean {
    return this.#avoidUntil.size === 0;
  }

  hasFailed(address: string): boolean {
    return this.#avoidUntil.has(address);
  }

  isAvoided(address: string): boolean {
    const until = this.#avoidUntil.get(address);
    return until !== undefined && until > this.#clock.monotonicMs();
  }

  /** Once one address has failed that never greeted this client, all such addresses are in doubt. */
  isUnreached(address: string): boolean {
    return this.#unreached.size > 0 && !this.#greeted.has(address);
  }

  isForeign(address: string): boolean {
    return this.#foreign.has(address);
  }

  /** True if it is time to dial an unreached address. Then the next pause begins, twice as long. */
  takeRedial(address: string): boolean {
    const redial = this.#unreached.get(address);
    const now = this.#clock.monotonicMs();
    if (redial === undefined) return true;
    if (now < redial.dialAt) return false;
    redial.pauseMs = Math.min(maxRedialMs, 2 * redial.pauseMs);
    redial.dialAt = now + redial.pauseMs;
    return true;
  }

  greeted(address: string): void {
    this.#greeted.add(address);
    this.#unreached.delete(address);
    this.#foreign.delete(address);
    this.answered(address);
  }

  answered(address: string): void {
    if (this.#avoidUntil.delete(address)) this.#changed(address, undefined);
  }

  silent(address: string): void {
    this.#failed(address, avoidSilentForMs, 'it does not answer');
  }

  lost(address: string, reason: string, isForeign: boolean): void {
    if (isForeign) this.#foreign.add(address);
    else this.#foreign.delete(address);
    this.#failed(address, avoidLostForMs, reason);
  }

  #failed(address: string, avoidForMs: number, reason: string): void {
    const now = this.#clock.monotonicMs();
    if (!this.#greeted.has(address) && !this.#unreached.has(address)) {
      this.#unreached.set(address, { dialAt: now + firstRedialMs, pauseMs: firstRedialMs });
    }
    if (!this.#avoidUntil.has(address)) this.#changed(address, reason);
    this.#avoidUntil.set(address, now + avoidForMs);
  }
}
