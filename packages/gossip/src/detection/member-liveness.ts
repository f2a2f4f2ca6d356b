import type { Liveness } from '../api/gossip-effect.ts';
import { PhiAccrualDetector, type PhiAccrualOptions } from './phi-accrual-detector.ts';
import { Suspicion, type SuspicionBounds } from './suspicion.ts';

/** How a member became known: from its own message, or only from other members. */
export type Acquaintance = 'spoke' | 'hearsay';

/** The result of judging a member. Its liveness advances one step at a time. */
export type Judgement = 'unchanged' | 'suspected' | 'down';

/**
 * This observer's opinion of one member:
 *
 *            silence                time without refutation
 *     alive ---------> suspect ---------------------------> down
 *       ^                 |                                  |
 *       +-----------------+------------- heard of -----------+
 *
 * A member known by hearsay starts as suspect, because the peer that reported it may not know that it is dead. One rise of its
 * heartbeat proves it alive.
 */
export class MemberLiveness {
  readonly #detector: PhiAccrualDetector;
  #liveness: Liveness;
  /** Null while the member is alive. It is kept when the member is down, to report the number of confirmations. */
  #suspicion: Suspicion | null;
  /** True if the member is suspect only because it is known only through peers. That suspicion is not gossiped. */
  #unproven: boolean;
  #convictedAt = Number.POSITIVE_INFINITY;

  constructor(options: PhiAccrualOptions, acquaintance: Acquaintance, bounds: SuspicionBounds, now: number) {
    this.#detector = new PhiAccrualDetector(options, now);
    this.#unproven = acquaintance === 'hearsay';
    this.#liveness = this.#unproven ? 'suspect' : 'alive';
    this.#suspicion = this.#unproven ? new Suspicion(bounds, now) : null;
  }

  get liveness(): Liveness {
    return this.#liveness;
  }

  get lastHeardAt(): number {
    return this.#detector.lastArrivalAt;
  }

  /** The time at which the member was declared down for its silence; Infinity if the member is not down, or has left. */
  get convictedAt(): number {
    return this.#convictedAt;
  }

  get confirmations(): number {
    return this.#suspicion?.confirmations ?? 0;
  }

  /** True if this observer tells its peers that it suspects the member. */
  get accused(): boolean {
    return this.#liveness === 'down' || (this.#liveness === 'suspect' && !this.#unproven);
  }

  phi(now: number): number {
    return this.#detector.phi(now);
  }

  /** Records that the member's state has advanced, which is a sign of life. */
  heard(now: number): void {
    this.#detector.arrived(now);
    this.#liveness = 'alive';
    this.#convictedAt = Number.POSITIVE_INFINITY;
    this.#suspicion = null;
    this.#unproven = false;
  }

  /** Records that a peer suspects the member too. Ignored unless this observer already suspects the member. */
  confirm(peer: string): void {
    this.#suspicion?.confirm(peer);
  }

  /**
   * Judges the silence at `now`. `bounds` is called only when a suspicion begins. `timeoutFactor` multiplies the
   * allowed silence.
   */
  judge(now: number, timeoutFactor: number, bounds: () => SuspicionBounds): Judgement {
    if (now < this.deadline(timeoutFactor)) return 'unchanged';
    if (this.#suspicion === null) {
      this.#liveness = 'suspect';
      this.#suspicion = new Suspicion(bounds(), now);
      return 'suspected';
    }
    this.#liveness = 'down';
    this.#convictedAt = now;
    return 'down';
  }

  /** Returns the time at which the liveness changes if the member stays silent, or Infinity if the member is already down. */
  deadline(timeoutFactor: number): number {
    if (this.#liveness === 'down') return Number.POSITIVE_INFINITY;
    return this.#suspicion?.deadline ?? this.#detector.lastArrivalAt + timeoutFactor * this.#detector.timeoutMs;
  }

  /** Marks a member that has left as down, without suspecting it first. */
  leave(): void {
    this.#liveness = 'down';
    this.#convictedAt = Number.POSITIVE_INFINITY;
    this.#suspicion = null;
    this.#unproven = false;
  }

  /** The observer itself paused for `pausedMs` until `now`. That time does not count as silence. */
  excuse(pausedMs: number, now: number): void {
    this.#detector.excuse(pausedMs, now);
    this.#suspicion?.excuse(pausedMs, now);
  }
}
