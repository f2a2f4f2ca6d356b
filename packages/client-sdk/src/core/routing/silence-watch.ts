/**
 * Decides when a request hedges: once its latest node is silent. A node that answers other requests is busy, not silent, and a
 * hedge would add load. A node may also be silent because all requests of this client wait there. So a budget limits early
 * hedges. Without it, the request pings its node and the next one, and hedges early only if the next one answers far sooner.
 */
import type { HedgeBudget } from '@kv/quorum';
import type { PendingRequest } from '../transport/session.ts';
import { hedgeDelayMs, maxHedgeDelayMs, maxStarvedMs, starvedForMs } from './attempts.ts';

type Session = PendingRequest['session'];

export interface Surroundings {
  /** The last answer of any node. */
  readonly anyHeardAt: number;
  /** True if a node has lately refused a request as busy. */
  readonly isOverloaded: boolean;
  /** Undefined if the request is too expensive to repeat on suspicion. */
  readonly hedges: HedgeBudget | undefined;
  /** Returns the session that a hedge would use. */
  readonly next: () => Session | undefined;
}

/** A ping must be answered within this many hedge delays. */
const pingWaits = 2;
const never = Number.POSITIVE_INFINITY;

/** All moments are in monotonic milliseconds. */
export class SilenceWatch {
  /** When to call {@link isSilent} next. */
  checkAt: number = never;
  #askedAt = 0;
  #delayMs = 0;
  #pingedAt = never;
  /** The other session that was pinged. */
  #witness: Session | undefined;
  #silentNodes = 0;

  asked(session: Session, now: number): void {
    this.#askedAt = now;
    this.#pingedAt = never;
    this.#witness = undefined;
    this.#delayMs = hedgeDelayMs(session.quickestMs, this.#silentNodes);
    this.checkAt = now + this.#delayMs;
  }

  stop(): void {
    this.checkAt = never;
  }

  isSilent(session: Session, now: number, { anyHeardAt, isOverloaded, hedges, next }: Surroundings): boolean {
    if (this.checkAt > now) return false;
    if (this.#pingedAt !== never && !this.#isAloneSilent(session, anyHeardAt)) this.#delayMs = maxHedgeDelayMs;
    const isEarly = this.#delayMs < maxHedgeDelayMs;
    const lagMs = Math.max(session.delayMs, this.#witness?.delayMs ?? 0);
    const extraMs = isOverloaded && !isEarly ? maxStarvedMs : starvedForMs(lagMs);
    const leftMs = Math.max(this.#askedAt, session.heardAt) + this.#delayMs + extraMs - now;
    if (leftMs > 0) this.checkAt = now + Math.max(1, leftMs);
    else if (isEarly && this.#pingedAt === never && (isOverloaded || hedges?.take() !== true)) {
      this.#witness = next();
      this.#witness?.ping();
      session.ping();
      this.#pingedAt = now;
      this.checkAt = now + pingWaits * this.#delayMs;
    } else {
      this.stop();
      this.#silentNodes += 1;
      return true;
    }
    return false;
  }

  #isAloneSilent({ heardAt }: Session, anyHeardAt: number): boolean {
    if (heardAt > this.#pingedAt) return false;
    if (this.#witness?.isOpen !== true) return anyHeardAt >= heardAt + this.#delayMs;
    return this.#witness.heardAt >= this.#pingedAt;
  }
}
