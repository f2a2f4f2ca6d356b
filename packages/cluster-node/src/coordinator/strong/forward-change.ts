/**
 * Changes of a key are quickest where all of them are made: at its first owner that is up, which needs no promises as long as
 * nobody else proposes. So the other members hand theirs on to it, and make them themselves where it does not.
 */
import { type Change, type ChangeReply, decodeRecordMeta, features, type Sleeper } from '@kv/wire';
import type { ChangeResult } from '../../base/requests.ts';
import type { StampedChange, StrongCoordinator, StrongDependencies } from './strong-coordinator.ts';

/** After its link was lost, a member is handed no changes for this long: if one got lost, nobody would know whether it was made. */
const doubtMs = 10_000;

/**
 * The first owner may be silent at least so long before this member makes the change itself. The change has the same stamp at both, so it
 * is made only once. But the two outbid each other: an owner that answers other changes has much to do, and would have more.
 */
const minPatienceMs = 300;
/** Over a slow network or disk every change takes longer than that. So an owner gets this multiple of the time that it usually takes. */
const patienceFactor = 2;
/** The usual time rises to that of a slower answer at once, and falls by this share of the difference with a quicker one. */
const fallRate = 0.2;

/** Of other members, in monotonic milliseconds. */
export interface LinkTimes {
  /** When the link to them was lost last. */
  readonly lostAt: Map<string, number>;
  /** When they last settled a change that was handed on to them, or had too much to do for it. */
  readonly answeredAt: Map<string, number>;
  /** How long they usually take to settle such a change. */
  readonly usualMs: Map<string, number>;
}

/**
 * Hands a change on to the first owner of its key that is up. False: this member has to make the change.
 * @param here makes the change at this member if the other one did not make it, or may not have made it
 */
export function forward(
  dependencies: StrongDependencies,
  { lostAt, answeredAt, usualMs }: LinkTimes,
  stamped: StampedChange,
  here: Pick<StrongCoordinator, 'change' | 'make'>,
): boolean {
  const { request, change, operation, done } = stamped;
  const { self, membership, handshake, clock, alarm, peers } = dependencies;
  const { keyspaceId, plan, deadline, traceparent } = request;
  const now = clock.monotonicMs();
  const isUp = (owner: string): boolean =>
    membership.stateOf(owner) === 'alive' &&
    now - (lostAt.get(owner) ?? Number.NEGATIVE_INFINITY) >= doubtMs &&
    handshake.knowsFeature(owner, change.needs ?? features.increments, false);
  const first = plan.replicas.find((owner) => owner === self || isUp(owner));
  if (change.message === undefined || first === undefined || first === self) return false;
  const message: Change = { operation, ...change.message() };
  // If the owner has died, this member needs the other half of the time.
  const slowMs = Math.min(patienceFactor * (usualMs.get(first) ?? 0), (deadline - now) / 2);
  const patienceMs = Math.max(minPatienceMs, slowMs);
  // The next tick would find out too that there is no answer, but perhaps long after the deadline.
  const patience: Sleeper = {
    operationId: 0,
    get wakesAt() {
      return Math.min(Math.max(now, answeredAt.get(first) ?? 0) + patienceMs, deadline);
    },
    wake: () => end(() => here.make(stamped, true)),
  };
  const end = (goOn: () => void): void => {
    if (patience.operationId === 0) return;
    alarm.delete(patience);
    patience.operationId = 0;
    goOn();
  };
  const take = (reply: ChangeReply): void => {
    const reason = 'reason' in reply ? reply.reason : undefined;
    // This member stamped the change, and only the first owner has tried it. So the change can get another stamp.
    if (reason === 'forgotten' && change.operation === undefined) here.change(request, change, done, true);
    else if (reason === undefined || reason === 'forgotten' || reason === 'busy') done(resultIn(reply, message));
    // This member may reach more owners, and has more time.
    else here.make(stamped, reply.outcome === 'unknown');
  };
  alarm.add(patience);
  peers.ask({
    to: first,
    keyspaceId,
    epoch: plan.epoch,
    message,
    traceparent,
    // A little earlier, so that the owner's own account of a deadline comes in time.
    deadline: deadline - (deadline - now) / 10,
    answered: (reply) => {
      // An owner that reaches too few others answers too, but makes no changes.
      if (!('reason' in reply) || reply.reason === 'busy') answeredAt.set(first, clock.monotonicMs());
      // Late answers count too: they show that this member gave up too early.
      if (!('reason' in reply)) usualMs.set(first, nextUsualMs(usualMs.get(first), clock.monotonicMs() - now));
      end(() => take(reply));
    },
    failed: (failure) => end(() => here.make(stamped, failure === 'unreachable')),
  });
  return true;
}

function nextUsualMs(usualMs: number | undefined, tookMs: number): number {
  return usualMs === undefined || tookMs > usualMs ? tookMs : usualMs - fallRate * (usualMs - tookMs);
}

function resultIn({ type: _, ...reply }: ChangeReply, { deadline }: Change): ChangeResult {
  if (reply.outcome === 'applied') return deadline === undefined ? reply : { deadline, ...reply };
  if (reply.outcome !== 'conflict') return reply;
  const { current, ...conflict } = reply;
  if (current === undefined) return conflict;
  const meta = decodeRecordMeta(current.meta);
  return meta.kind === 'value' ? { ...conflict, current: { meta, value: current.value } } : conflict;
}
