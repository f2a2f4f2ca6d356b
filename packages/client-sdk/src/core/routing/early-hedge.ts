/**
 * Decides when a get or a last-write-wins write also goes to a quicker replica, by the rule of `ReplicaSpeed`. Unlike `SilenceWatch`, it
 * finds no node unresponsive.
 */
import type { HedgeBudget } from '@kv/quorum';
import { chooseReplica, nextHedgeCheck } from '@kv/quorum/internal';
import type { Message } from '@kv/wire';
import { hedgedKindOf, type Session } from '../transport/session.ts';
import { isOverloaded, type Sessions } from '../transport/sessions.ts';
import type { Attempts } from './attempts.ts';
import type { Request } from './request.ts';
import type { SendQueue } from './send-queue.ts';
import type { TopologyView } from './topology-view.ts';

/** Shared by all requests of a client. */
export interface EarlyHedgeDependencies {
  readonly queue: SendQueue;
  /** Limits how many requests may hedge early. */
  readonly hedges: HedgeBudget;
  readonly sessions: Sessions;
  readonly topology: () => Pick<TopologyView, 'ownersNow'>;
}

/** A larger write is slower than the others at every node, and costly to repeat. */
const maxHedgedBytes = 64 * 1024;
const never = Number.POSITIVE_INFINITY;

/** All moments are in monotonic milliseconds. */
export class EarlyHedge {
  /** When to call {@link check} next. */
  checkAt: number = never;
  readonly #dependencies: EarlyHedgeDependencies;
  readonly #request: Pick<Request<unknown>, 'bytes' | 'kind' | 'to'>;
  #askedAt = 0;

  constructor(dependencies: EarlyHedgeDependencies, request: Pick<Request<unknown>, 'bytes' | 'kind' | 'to'>) {
    this.#dependencies = dependencies;
    this.#request = request;
  }

  /** Watches an attempt. The first check is at the earliest time at which it can be late, whichever replica is the spare by then. */
  asked(session: Session, message: Message | undefined, now: number): void {
    const { bytes, to } = this.#request;
    const kind = hedgedKindOf(message);
    this.checkAt = never;
    this.#askedAt = now;
    if (kind === undefined || bytes > maxHedgedBytes || to.alternatives === undefined || to.alternatives.length < 2)
      return;
    const speed = session.speedAt(kind);
    for (const address of to.alternatives)
      this.checkAt = Math.min(
        this.checkAt,
        now + speed.lateMs(this.#dependencies.sessions.speedOf(address, kind), now),
      );
  }

  stop(): void {
    this.checkAt = never;
  }

  /** Returns the replica to hedge to now, if there is one. Otherwise it may set the next check. */
  check(session: Session, message: Message | undefined, attempts: Attempts, now: number): string | undefined {
    const { hedges, queue, sessions, topology } = this.#dependencies;
    const kind = hedgedKindOf(message);
    this.stop();
    // Under overload, a write with two attempts in flight would more often end as unknown.
    if (kind === undefined || (this.#request.kind === 'write' && isOverloaded(queue, now))) return undefined;
    const { alternatives = [] } = topology().ownersNow(this.#request.to);
    const spares = alternatives.filter((address) => attempts.isUntried(address) && !sessions.isUnfit(address));
    const to = chooseReplica(spares, (address) => sessions.speedOf(address, kind), now);
    const spare = to === undefined ? undefined : sessions.with(to)?.speedAt(kind);
    if (spare === undefined) return undefined;
    const [speed, askedAt] = [session.speedAt(kind), this.#askedAt];
    if (speed.isStalled(spare, askedAt, now) || (speed.isLate(spare, askedAt, now) && hedges.take())) return to;
    this.checkAt = Math.max(nextHedgeCheck(askedAt, now), askedAt + speed.lateMs(spare, now));
    return undefined;
  }
}
