/** Writes a record to all owners of its key. For an owner that cannot take it now, another member keeps it as a hint. */
import type { ReplicaAnswer, Version, WriteEffect, WriteOperation, WriteResult } from '@kv/quorum';
import type { ReplicaWrite } from '@kv/wire';
import type { StoredRecord } from '../../base/record.ts';
import type { PutResult } from '../../base/requests.ts';
import type { PeerFailure } from '../../cluster/calls/peer-requests.ts';
import { belowWatermark } from '../../replica/ranges/watermarks.ts';
import type { CoordinatorDependencies } from '../request/dependencies.ts';
import { type Answer, ReplicaCall, type RequestContext, RequestDriver } from '../request/request-driver.ts';
import type { RequestPlan } from '../request/request-plan.ts';

/** The same for every owner. */
export interface WrittenRecord {
  readonly version: Version;
  readonly record: StoredRecord;
}

export class PlainWrite extends RequestDriver<WriteEffect, PutResult> {
  protected machine!: WriteOperation;
  protected readonly version: Version;
  readonly #message: ReplicaWrite;
  #wasLate = false;

  constructor(
    dependencies: CoordinatorDependencies,
    requestContext: RequestContext<RequestPlan>,
    { version, record }: WrittenRecord,
    done: (result: PutResult) => void,
  ) {
    super(dependencies, requestContext, done);
    const { partition, key } = requestContext.plan.place;
    this.version = version;
    this.#message = { type: 'replica-write', partition, key, meta: record.meta, value: record.value };
  }

  protected begin(now: number): readonly WriteEffect[] {
    const { strategies, options } = this.dependencies;
    this.machine = strategies.writeOperation(this.plan, this.version, now);
    this.lateAt = now + options.hintAfterMs;
    this.#wasLate = false;
    return this.#sendAway(this.machine.start());
  }

  /** It goes on after its answer, until every owner has it, or a hint for that one is kept. */
  protected override get isDone(): boolean {
    return this.machine.over;
  }

  /**
   * Late owners may have much to do, and a hint would be one more write for them. So once the write is answered, they get one only after
   * four times `hintAfterMs`.
   */
  protected override moment(now: number): void {
    if (now < this.lateAt) return;
    const isVeryLate = this.#wasLate && this.machine.answered;
    this.lateAt = now + 3 * this.dependencies.options.hintAfterMs;
    this.#wasLate = true;
    this.run(isVeryLate ? this.machine.expire() : this.machine.late());
  }

  protected execute(effect: WriteEffect): void {
    if (effect.type === 'send') this.ask(effect.to, this.#message);
    else if (effect.type === 'answer') this.#answer(effect.result);
    else this.ask(effect.to, { ...this.#message, type: 'hint-write', intendedOwner: effect.intendedOwner });
  }

  protected heard({ to, message }: ReplicaCall, answer: Answer, now: number): readonly WriteEffect[] {
    if (answer.type !== 'replica-write-reply') return [];
    if (message.type === 'hint-write') return this.machine.hinted(to, message.intendedOwner, answer.version, now);
    return this.machine.acknowledge(to, answer.version, now);
  }

  protected lost(
    { to, message }: ReplicaCall,
    failure: PeerFailure,
    reason: string,
    now: number,
  ): readonly WriteEffect[] {
    if (message.type !== 'hint-write') return this.machine.fail(to, failure, reason, now);
    return this.machine.hintFailed(to, message.intendedOwner, failure, reason, now);
  }

  /** Sends the write to owners in one data centre: one of them gets it, and hands it on to the others. */
  protected sendTogether(owners: readonly string[]): void {
    const inquiries = owners.map((owner) => new ReplicaCall(this, owner, this.#message));
    this.dependencies.peers.askViaRelay(inquiries, this.#message);
  }

  /** Carries out what is to be sent to other data centres. @returns the other effects */
  #sendAway(effects: readonly WriteEffect[]): readonly WriteEffect[] {
    const { away } = this.plan;
    if (away === undefined || away.length === 0) return effects;
    const isSent = (owner: string): boolean => effects.some((effect) => effect.type === 'send' && effect.to === owner);
    const groups = away.map((owners) => owners.filter(isSent));
    for (const owners of groups) this.sendTogether(owners);
    return effects.filter((effect) => effect.type !== 'send' || !groups.some((owners) => owners.includes(effect.to)));
  }

  #answer(requestContext: WriteResult): void {
    this.done(withTooOldReason(this.attempt === 0 ? requestContext : unknownIfRejected(requestContext)));
  }
}

/** Of a write that was planned again: servers may hold it by an earlier plan, whatever comes of the last one. */
export function unknownIfRejected(result: WriteResult): WriteResult {
  if (result.outcome !== 'rejected') return result;
  const reason = result.reason === 'refused' ? 'too-few-replicas' : result.reason;
  return { ...result, outcome: 'unknown', ...(reason !== undefined && { reason }) };
}

/**
 * Owners refuse a write with a stamp below their purge watermark, because a deletion with a later stamp may already be forgotten. If every
 * owner refuses it, this attempt stored nothing and never will; an earlier attempt may have. A client that made no earlier attempt can
 * write again with a new stamp. If only some owners refuse, the others may hold the write.
 */
export function withTooOldReason(result: WriteResult): WriteResult {
  return result.outcome === 'unknown' && isTooOld(result) ? { ...result, reason: 'write-too-old' } : result;
}

function isTooOld({ receipt: { replicas } }: WriteResult): boolean {
  const owners = replicas.filter(({ role }) => role === 'primary');
  // An owner that refuses a write for its age refuses a hint of it too. So its answer as a fallback is not needed.
  const keepsNoHint = ({ role, replica, answer }: ReplicaAnswer): boolean =>
    role === 'fallback' && (answer === 'refused' || owners.some((owner) => owner.replica === replica));
  return owners.length > 0 && replicas.every((its) => refusedForAge(its) || keepsNoHint(its));
}

function refusedForAge({ reason }: ReplicaAnswer): boolean {
  return reason === belowWatermark.code;
}
