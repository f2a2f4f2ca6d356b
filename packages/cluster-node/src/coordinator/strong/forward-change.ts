/**
 * Forwards a change to the first live owner of its key. A single proposer can skip the prepare phase, so changes are
 * fastest if one member makes them all. If that owner does not make the change, the forwarding member makes it itself.
 */
import {
  type AnswerTo,
  type AtomicStep,
  type Change,
  type ChangeReply,
  decodeRecordMeta,
  type Sleeper,
} from '@kv/wire';
import type { RegisterConfirm } from '@kv/wire/internal';
import { targetDelayMs } from '../../base/lag-monitor.ts';
import type { ChangeResult } from '../../base/requests.ts';
import { lookAgainMs } from '../../cluster/calls/responsiveness.ts';
import { appliedResult } from './change-messages.ts';
import type { StampedChange, StrongDependencies, StrongRequest, Withdraw } from './dependencies.ts';
import type { PlannedChange } from './plan-change.ts';

/**
 * A member whose link was lost gets no forwarded changes until it answers on a new link, or for this long: the outcome of
 * a change that is lost on the way is unknown.
 */
const linkDistrustMs = 10_000;

/**
 * The minimum time to wait for the first owner before this member makes the change itself. The change has the same
 * stamp at both, so it is applied only once. But the two outbid each other, which adds load to an owner that may just
 * be busy.
 */
const minTimeoutMs = 300;
/** An owner says this often that a forwarded change still waits there, so that its sender does not take it over. */
export const reassureEveryMs: number = minTimeoutMs / 3;
/**
 * With a slow network or disk every change takes longer than the minimum. So an owner gets this multiple of its usual
 * time.
 */
const timeoutFactor = 2;
/**
 * The usual time rises to a slower answer's at once, and falls towards a faster one's by this share of the difference.
 */
const fallRate = 0.2;

/** A forwarded change waits for a processor about this often. */
const delaysPerChange = 30;

/** Times for each other member, in monotonic milliseconds. */
export interface LinkTimes {
  /** When the link to the member was last lost. */
  readonly lostAt: Map<string, number>;
  /** When the member last settled a forwarded change, refused one as busy, or said that one still waits there. */
  readonly answeredAt: Map<string, number>;
  /** When the member last said that a forwarded change still waits there. */
  readonly waitedAt: Map<string, number>;
  /** When this member last gave up waiting for the member. Removed by its next answer. */
  readonly silentAt: Map<string, number>;
  /** How long the member usually takes to settle a forwarded change. */
  readonly usualMs: Map<string, number>;
}

/** The methods of `StrongCoordinator` that make or end a change at this member. */
interface LocalProposer {
  change(request: StrongRequest, change: PlannedChange, done: StampedChange['done'], isHere: boolean): void;
  make(stamped: StampedChange, mayBeMade: boolean): Withdraw;
  timeOut(stamped: StampedChange): void;
}

type Forwarded = Change | AtomicStep | RegisterConfirm;

/**
 * A change of one key, a step of an atomic change, or a round that confirms a value. Making it twice has the effect of
 * making it once.
 */
export interface Forwardable<Asking extends Forwarded> {
  readonly request: StrongRequest;
  /**
   * True if it avoids an owner that has left another change unanswered, even after that owner's next heartbeat. Steps
   * follow each other and hold keys, so their waits would add up.
   */
  readonly avoidsSilent?: boolean;
  /** Owners that may have died just now. They get it only if this member would have the time to take it over. */
  readonly unheard?: readonly string[];
  readonly message: () => Asking;
  /** Makes it at this member. `mayBeMade` is true if the owner may have made it too. */
  readonly make: (mayBeMade: boolean) => Withdraw;
  /** Ends it with an unknown outcome. */
  readonly timeOut: () => void;
  /** Ends it with the owner's reply. */
  readonly answered: (reply: AnswerTo<Asking>, message: Asking) => void;
}

/**
 * Forwards a change to the first live owner of its key. Returns false if this member must make the change itself.
 * @param here makes the change at this member if the owner did not make it, or may not have made it
 */
export function forward(
  dependencies: StrongDependencies,
  links: LinkTimes,
  stamped: StampedChange,
  here: LocalProposer,
): boolean {
  const { request, change, operation, done } = stamped;
  const { message: build } = change;
  if (build === undefined) return false;
  return forwardToOwner<Change>(dependencies, links, {
    request,
    message: () => build(operation),
    make: (mayBeMade) => here.make(stamped, mayBeMade),
    timeOut: () => here.timeOut(stamped),
    answered: (reply, message) => {
      // This member stamped the change, and only the first owner has tried it. So the change can get another stamp.
      const mayRestamp = 'reason' in reply && reply.reason === 'forgotten' && change.operation === undefined;
      if (mayRestamp) here.change(request, change, done, true);
      else done(resultIn(reply, message));
    },
  });
}

/** Returns false if this member must make it itself. */
export function forwardToOwner<Asking extends Forwarded>(
  dependencies: StrongDependencies,
  links: LinkTimes,
  job: Forwardable<Asking>,
): boolean;
export function forwardToOwner(
  dependencies: StrongDependencies,
  { lostAt, answeredAt, waitedAt, silentAt, usualMs }: LinkTimes,
  job: Forwardable<Forwarded>,
): boolean {
  const { self, membership, handshake, clock, alarm, hedges, peers, lag, responsiveness } = dependencies;
  const { keyspaceId, plan, deadline, origin } = job.request;
  const now = clock.monotonicMs();
  const isRecent = (at: number): boolean => now - at < linkDistrustMs;
  // Until a dead owner is believed down, all members would take its changes over and outbid each other. So they turn to the next owner.
  const isSilent = (owner: string): boolean => {
    const at = silentAt.get(owner);
    if (at === undefined || !isRecent(at)) return false;
    return job.avoidsSilent === true || (membership.viewOf(owner)?.lastHeardAt ?? at) <= at;
  };
  // The distrust ends with the owner's first answer. Otherwise this member and the owner would outbid each other for ten seconds.
  const isCutOff = (owner: string): boolean => {
    const at = lostAt.get(owner);
    return at !== undefined && isRecent(at) && !responsiveness.hasRead(owner, at);
  };
  const isUp = (owner: string): boolean =>
    membership.stateOf(owner) === 'alive' &&
    !isCutOff(owner) &&
    !isSilent(owner) &&
    !responsiveness.isStarved(owner) &&
    handshake.hasGreeted(owner);
  const first = plan.replicas.find((owner) => owner === self || isUp(owner));
  if (first === undefined || first === self) return false;
  const [totalMs, ownersMs] = [deadline - now, usualMs.get(first) ?? 0];
  // If the owner has died, this member needs the other half of the time.
  const timeoutMs = Math.max(minTimeoutMs, Math.min(timeoutFactor * ownersMs, totalMs / 2));
  // This member is no faster than the owner. A round that starts later would only outbid the owner's other changes.
  const latestStart = now + Math.max(totalMs / 2, totalMs - ownersMs);
  if (timeoutMs > totalMs / 2 && job.unheard?.includes(first) === true) return false;
  const message = job.message();
  const isTooLate = (): boolean => clock.monotonicMs() > latestStart;
  /** Set once this member makes the change beside the owner. */
  let withdraw: Withdraw | undefined;
  const lastChance = now + totalMs / 2;
  let unreadAt = now;
  const progressAt = (): number => Math.max(now, answeredAt.get(first) ?? 0);
  /** An owner that answers other requests but makes no changes is busy or stuck, for example cut off from the voters. */
  const mayTakeOver = (at: number): boolean => {
    if (responsiveness.isSilent(first, timeoutMs)) return true;
    const delayMs = Math.max(lag.peakDelayMs, responsiveness.delayOf(first));
    // While processor time is short, this member and an owner that still works would outbid each other until the deadline.
    const isOnlySlow = delayMs > targetDelayMs && at - progressAt() < totalMs / 4;
    if (at + lookAgainMs > lastChance && !isOnlySlow) return true;
    // It is still working through earlier frames.
    if (!responsiveness.hasRead(first, now)) unreadAt = at;
    const idleMs = at - Math.max(progressAt(), unreadAt);
    if (idleMs >= 2 * timeoutMs + delaysPerChange * delayMs) return true;
    return idleMs >= timeoutMs && delayMs < targetDelayMs / 2 && hedges.take();
  };
  let nextLookAt = 0;
  // A getter in the literal below would give each timeout a slow shape of its own.
  const dueAt = (): number => {
    const at = Math.max(nextLookAt, progressAt() + timeoutMs);
    return at <= latestStart ? at : deadline;
  };
  hedges.earn();
  // The next tick would also notice the missing answer, but perhaps long after the deadline.
  const timeout: Omit<Sleeper, 'wakesAt'> & { wakesAt: number } = {
    operationId: 0,
    wakesAt: dueAt(),
    wake: (at) => {
      if (at >= deadline) return end(job.timeOut);
      // The owner's progress moves the time on.
      timeout.wakesAt = dueAt();
      if (at < timeout.wakesAt) return;
      if (!mayTakeOver(at)) {
        nextLookAt = at + lookAgainMs;
        timeout.wakesAt = dueAt();
        return;
      }
      end(() => {
        silentAt.set(first, at);
        withdraw = job.make(true);
      });
    },
  };
  const end = (next: () => void): void => {
    if (timeout.operationId === 0) return;
    alarm.delete(timeout);
    timeout.operationId = 0;
    next();
  };
  const take = (reply: AnswerTo<Forwarded>): void => {
    const reason = 'reason' in reply ? reply.reason : undefined;
    const isFinal = reason === undefined || reason === 'forgotten' || reason === 'busy';
    if (isFinal || (reason === 'deadline' && isTooLate())) job.answered(reply, message);
    // This member may reach more owners, and has more time.
    else job.make(reply.outcome === 'unknown');
  };
  alarm.add(timeout);
  peers.ask({
    to: first,
    keyspaceId,
    epoch: plan.epoch,
    message,
    origin,
    // Slightly earlier, so that the owner's own timeout reply arrives in time.
    deadline: deadline - totalMs / 10,
    answered: (reply) => {
      silentAt.delete(first);
      // An owner that reaches too few others answers too, but makes no changes.
      if (!('reason' in reply) || reply.reason === 'busy') answeredAt.set(first, clock.monotonicMs());
      // Late answers count too: they show that this member gave up too early. A wait that the owner announced does not.
      const mayHaveWaited = (waitedAt.get(first) ?? Number.NEGATIVE_INFINITY) >= now;
      if (!('reason' in reply) && !mayHaveWaited)
        usualMs.set(first, nextUsualMs(usualMs.get(first), clock.monotonicMs() - now));
      if (withdraw === undefined) end(() => take(reply));
      else if (!('reason' in reply) && withdraw()) job.answered(reply, message);
    },
    failed: (failure, reason) =>
      end(() => {
        if (reason === 'DEADLINE' && isTooLate()) job.timeOut();
        else job.make(failure === 'unreachable');
      }),
  });
  return true;
}

function nextUsualMs(usualMs: number | undefined, tookMs: number): number {
  return usualMs === undefined || tookMs > usualMs ? tookMs : usualMs - fallRate * (usualMs - tookMs);
}

function resultIn(message: ChangeReply, { deadline }: Change): ChangeResult {
  if (message.outcome === 'applied') return appliedResult(message.version, message.receipt, message.count, deadline);
  const { type: _, ...reply } = message;
  if (reply.outcome !== 'conflict') return reply;
  const { current, ...conflict } = reply;
  if (current === undefined) return conflict;
  const meta = decodeRecordMeta(current.meta);
  return meta.kind === 'value' ? { ...conflict, current: { meta, value: current.value } } : conflict;
}
