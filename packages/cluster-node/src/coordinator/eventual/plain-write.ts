/**
 * Writes a record to all owners of its key. If an owner is down or late, a fallback stores the record as a hint (Dynamo
 * §4.6).
 *
 * The decisions are made by `WriteOperation` in `@kv/quorum`. This driver turns its effects into messages, and the
 * replies into its inputs.
 */
import type { ReplicaAnswer, Version, WriteEffect, WriteOperation, WriteResult } from '@kv/quorum';
import type { ReplicaWrite } from '@kv/wire';
import type { StoredRecord } from '../../base/record.ts';
import { busy } from '../../base/refusals.ts';
import type { PutResult } from '../../base/requests.ts';
import type { PeerFailure } from '../../cluster/calls/peer-requests.ts';
import { lookAgainMs } from '../../cluster/calls/responsiveness.ts';
import { belowWatermark } from '../../replica/ranges/watermarks.ts';
import type { CoordinatorDependencies } from '../request/dependencies.ts';
import { type Answer, ReplicaCall, type RequestContext, RequestDriver } from '../request/request-driver.ts';
import type { RequestPlan } from '../request/request-plan.ts';
import { replaceableOwners, slowOwnerWaits } from './replaceable-owners.ts';

/** The version and the encoded record, which are the same for all owners. */
export interface WrittenRecord {
  readonly version: Version;
  readonly record: StoredRecord;
}

export class PlainWrite extends RequestDriver<WriteEffect, PutResult> {
  protected machine!: WriteOperation;
  protected readonly version: Version;
  protected readonly message: ReplicaWrite;
  /** False if no client waits for the outcome. */
  protected readonly isAwaited: boolean = true;
  /** When the present attempt began, in monotonic milliseconds. */
  #begunAt = 0;

  constructor(
    dependencies: CoordinatorDependencies,
    requestContext: RequestContext<RequestPlan>,
    { version, record }: WrittenRecord,
    done: (result: PutResult) => void,
  ) {
    super(dependencies, requestContext, done);
    const { partition, key } = requestContext.plan.recordKey;
    this.version = version;
    this.message = { type: 'replica-write', partition, key, meta: record.meta, value: record.value };
  }

  protected begin(now: number): readonly WriteEffect[] {
    const { strategies, options } = this.dependencies;
    this.machine = strategies.writeOperation(this.plan, this.version, now);
    this.lateAt = now + options.hintAfterMs;
    this.#begunAt = now;
    return this.#sendToRemoteCentres(this.machine.start());
  }

  /**
   * The write continues after the client has its answer, until each owner has the record or a hint is stored for it.
   */
  protected override get isDone(): boolean {
    return this.machine.over;
  }

  /**
   * A hint adds one more write to the owner's load. So once the client has its answer, hints are stored only after {@link
   * slowOwnerWaits}. If an owner is busy or its link has a queue, they are stored only at the deadline.
   */
  protected override onTimer(now: number): void {
    if (now < this.lateAt) return;
    const { links, options, responsiveness } = this.dependencies;
    const { answered, awaited } = this.machine;
    const hintAt = this.#begunAt + slowOwnerWaits * options.hintAfterMs;
    this.lateAt = now + (answered ? options.hintAfterMs : lookAgainMs);
    const isBusy = (owner: string): boolean =>
      !responsiveness.isSilent(owner, options.hintAfterMs) &&
      (responsiveness.loadWith(owner) !== 'calm' || links.mayBeQueued(owner, this.#begunAt));
    if (!answered) this.run(this.machine.late(replaceableOwners(this.dependencies, this.requestContext, awaited, now)));
    else if (now < hintAt) this.lateAt = hintAt;
    else if (!awaited.some(isBusy)) this.run(this.machine.expire());
  }

  protected execute(effect: WriteEffect): void {
    if (effect.type === 'send') this.ask(effect.to, this.message);
    else if (effect.type === 'answer') this.#answer(effect.result);
    else this.ask(effect.to, { ...this.message, type: 'hint-write', intendedOwner: effect.intendedOwner });
  }

  protected onReply({ to, message }: ReplicaCall, answer: Answer, now: number): readonly WriteEffect[] {
    if (answer.type !== 'replica-write-reply') return [];
    if (message.type === 'hint-write') return this.machine.hinted(to, message.intendedOwner, answer.version, now);
    return this.machine.acknowledge(to, answer.version, now);
  }

  protected onFailure(
    { to, message }: ReplicaCall,
    failure: PeerFailure,
    reason: string,
    now: number,
  ): readonly WriteEffect[] {
    if (message.type === 'hint-write') return this.machine.hintFailed(to, message.intendedOwner, failure, reason, now);
    const { options, responsiveness } = this.dependencies;
    if (reason === busy && !responsiveness.isSilent(to, options.hintAfterMs)) this.machine.markBusy(to);
    return this.machine.fail(to, failure, reason, now);
  }

  /**
   * Sends the write once to each other data centre, where one owner relays it to the others.
   * @returns the remaining effects
   */
  #sendToRemoteCentres(effects: readonly WriteEffect[]): readonly WriteEffect[] {
    const { remoteGroups } = this.plan;
    if (remoteGroups === undefined || remoteGroups.length === 0) return effects;
    const isSent = (owner: string): boolean => effects.some((effect) => effect.type === 'send' && effect.to === owner);
    const groups = remoteGroups.map((owners) => owners.filter(isSent));
    for (const owners of groups) {
      const calls = owners.map((owner) => new ReplicaCall(this, owner, this.message));
      if (calls.length > 1) this.dependencies.peers.askViaRelay(calls, this.message, this.isAwaited);
      else for (const call of calls) this.send(call);
    }
    return effects.filter((effect) => effect.type !== 'send' || !groups.some((owners) => owners.includes(effect.to)));
  }

  #answer(result: WriteResult): void {
    if (this.isAcknowledged) return;
    this.isAcknowledged = result.outcome === 'applied' || result.outcome === 'superseded';
    this.done(withTooOldReason(this.attempt === 0 ? result : unknownIfRejected(result)));
  }
}

/**
 * Turns `rejected` into `unknown`. Use it if an earlier plan, or another data centre, may already have stored the
 * write.
 */
export function unknownIfRejected(result: WriteResult): WriteResult {
  if (result.outcome !== 'rejected') return result;
  const reason = result.reason === 'refused' ? 'too-few-replicas' : result.reason;
  return { ...result, outcome: 'unknown', ...(reason !== undefined && { reason }) };
}

/**
 * Adds the reason `write-too-old` if every owner refused the write for its age. Owners refuse stamps below their purge
 * watermark, because a later deletion may already be purged. In that case this attempt stored nothing and never will,
 * so a client that made no earlier attempt can write again with a new stamp. If only some owners refuse, the others may
 * hold the write.
 */
export function withTooOldReason(result: WriteResult): WriteResult {
  return result.outcome === 'unknown' && isTooOld(result) ? { ...result, reason: 'write-too-old' } : result;
}

function isTooOld({ receipt: { replicas } }: WriteResult): boolean {
  const owners = replicas.filter(({ role }) => role === 'primary');
  // An owner that refuses a write as too old also refuses its hint, so its answer as a fallback is not needed.
  const keepsNoHint = ({ role, replica, answer }: ReplicaAnswer): boolean =>
    role === 'fallback' && (answer === 'refused' || owners.some((owner) => owner.replica === replica));
  return owners.length > 0 && replicas.every((its) => refusedForAge(its) || keepsNoHint(its));
}

function refusedForAge({ reason }: ReplicaAnswer): boolean {
  return reason === belowWatermark.code;
}
