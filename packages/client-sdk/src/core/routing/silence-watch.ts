/**
 * Decides when a node is unresponsive, so that any request leaves it: also one that is expensive to repeat, or has no spare replica.
 * A node that answers other requests is busy, not silent. A node may also be silent because all requests of this client wait there. So
 * a budget limits early verdicts. Without it, the request pings its node and the next one, and leaves early only if the next one
 * answers far sooner.
 */
import type { HedgeBudget } from '@kv/quorum';
import type { Session } from '../transport/session.ts';
import { hedgeDelayMs, maxHedgeDelayMs } from './attempts.ts';

export interface SilenceContext {
  /** The last answer of any node. */
  readonly anyHeardAt: number;
  /** True if a node has lately refused a request as busy. */
  readonly isOverloaded: boolean;
  /** True if the request will hedge by itself once it is late, by the rule of `ReplicaSpeed`. */
  readonly hedgesWhenLate: boolean;
  /** True if it is late by that rule. After slow answers, a request may become late only long after its node has frozen. */
  readonly isLate: boolean;
  /** Undefined if the request is too expensive to repeat on suspicion. */
  readonly hedges: HedgeBudget | undefined;
  /** Returns the session that a hedge would use. */
  readonly next: () => Session | undefined;
}

/** A node that alone ignores a ping is silent after this many hedge delays. */
const delaysIfAlone = 3;
/**
 * The node also gets this multiple of the next node's delay: if all nodes are starved, the next one may answer first by
 * chance.
 */
const witnessFactor = 4;
const maxStarvedMs = 2 * maxHedgeDelayMs;
const never = Number.POSITIVE_INFINITY;

/** All moments are in monotonic milliseconds. */
export class SilenceWatch {
  /** When to call {@link check} next. */
  checkAt: number = never;
  /** When the latest attempt began. */
  askedAt = 0;
  #delayMs = 0;
  #pingedAt = never;
  /** The other session that was pinged. */
  #witness: Session | undefined;
  #silentNodes = 0;

  asked(session: Session, now: number): void {
    this.askedAt = now;
    this.#pingedAt = never;
    this.#witness = undefined;
    this.#delayMs = hedgeDelayMs(session.quickestMs, this.#silentNodes);
    this.checkAt = now + this.#delayMs;
  }

  stop(): void {
    this.checkAt = never;
  }

  /** Returns `suspect` when it pings the node, and `silent` when the request must hedge. */
  check(session: Session, now: number, context: SilenceContext): 'suspect' | 'silent' | undefined {
    const isEarly = this.#pingedAt === never && this.#delayMs < maxHedgeDelayMs;
    const limitMs = isEarly ? this.#delayMs : this.#limitMs(session, context);
    const leftMs = Math.max(this.askedAt, session.heardAt) + limitMs - now;
    if (leftMs > 0) {
      // The answer of another node may lower the limit.
      this.checkAt = now + Math.max(1, this.#ignoresPing(session) ? Math.min(leftMs, this.#delayMs) : leftMs);
      return undefined;
    }
    const isKnownSlow = context.isOverloaded || session.delayMs > this.#delayMs;
    if (isEarly && (context.hedgesWhenLate || isKnownSlow || context.hedges?.take() !== true)) {
      this.#witness = context.next();
      this.#witness?.ping();
      session.ping();
      this.#pingedAt = now;
      this.checkAt = now + (delaysIfAlone - 1) * this.#delayMs;
      return 'suspect';
    }
    this.stop();
    this.#silentNodes += 1;
    return 'silent';
  }

  #ignoresPing({ heardAt }: Session): boolean {
    return this.#pingedAt !== never && heardAt <= this.#pingedAt;
  }

  /** How long the node may be silent, once it has had its ping. */
  #limitMs(session: Session, { anyHeardAt, hedges, isLate, isOverloaded }: SilenceContext): number {
    const witness = this.#witness?.isOpen === true ? this.#witness : undefined;
    const isAlone = this.#ignoresPing(session) && Math.max(anyHeardAt, witness?.heardAt ?? 0) >= this.#pingedAt;
    const isWitnessSilent = witness !== undefined && witness.heardAt < this.#pingedAt;
    const usualMs = isAlone && !isWitnessSilent && !isLate ? delaysIfAlone * this.#delayMs : maxHedgeDelayMs;
    const ownDelayMs = isOverloaded && !isAlone ? maxStarvedMs : session.delayMs;
    // Only an expensive request waits for a node that alone is starved. A cheap one would just miss its deadline there.
    const starvedMs = witnessFactor * Math.max((witness ?? session).delayMs, hedges === undefined ? ownDelayMs : 0);
    return Math.min(maxHedgeDelayMs, usualMs) + Math.min(maxStarvedMs, starvedMs);
  }
}
