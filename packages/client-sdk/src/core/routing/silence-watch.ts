/**
 * Decides when a request hedges: once its latest node is silent. A node that answers other requests is busy, not silent, and a
 * hedge would add load. A node may also be silent because all requests of this client wait there. So a budget limits early
 * hedges, unless the node does not answer a ping either, while another node answers.
 */
import type { HedgeBudget } from '@kv/quorum';
import type { PendingRequest } from '../transport/session.ts';
import { hedgeDelayMs, maxHedgeDelayMs, starvedForMs } from './attempts.ts';

type Session = PendingRequest['session'];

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
  #silentNodes = 0;

  asked(session: Session, now: number): void {
    this.#askedAt = now;
    this.#pingedAt = never;
    this.#delayMs = hedgeDelayMs(session.quickestMs, this.#silentNodes);
    this.checkAt = now + this.#delayMs;
  }

  stop(): void {
    this.checkAt = never;
  }

  /** @param anyHeardAt the last answer of any node */
  isSilent(session: Session, now: number, anyHeardAt: number, hedges: HedgeBudget): boolean {
    const silentMs = now - Math.max(this.#askedAt, session.heardAt);
    const isAloneSilent = session.heardAt <= this.#pingedAt && anyHeardAt >= session.heardAt + this.#delayMs;
    if (this.#pingedAt !== never && !isAloneSilent) this.#delayMs = maxHedgeDelayMs;
    const leftMs = this.#delayMs + starvedForMs(session.delayMs) - silentMs;
    if (leftMs > 0) this.checkAt = now + Math.max(1, leftMs);
    else if (this.#delayMs < maxHedgeDelayMs && this.#pingedAt === never && !hedges.take()) {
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
}
