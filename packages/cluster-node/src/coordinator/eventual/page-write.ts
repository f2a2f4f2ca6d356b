/**
 * Writes the records of one partition to all its owners, in one message each. This is only the path for healthy owners. If one
 * fails or is late, each record is repeated as a {@link PlainWrite} of the same version, which replans, uses fallbacks and stores hints.
 */
import type { Version, WriteEffect, WriteOperation } from '@kv/quorum';
import type { ReplicaPage, ReplicaPageRecord } from '@kv/wire/internal';
import { RequestError } from '../../base/errors.ts';
import type { PutResult } from '../../base/requests.ts';
import type { PeerFailure } from '../../cluster/calls/peer-requests.ts';
import { lookAgainMs } from '../../cluster/calls/responsiveness.ts';
import type { CoordinatorDependencies } from '../request/dependencies.ts';
import { type Answer, type ReplicaCall, type RequestContext, RequestDriver } from '../request/request-driver.ts';
import type { RequestPlan } from '../request/request-plan.ts';
import { PlainWrite, unknownIfRejected } from './plain-write.ts';
import { slowOwnerWaits } from './replaceable-owners.ts';

export interface WrittenPage {
  readonly version: Version;
  /** At least one record. The request context belongs to the first record. */
  readonly records: readonly ReplicaPageRecord[];
  /** Plans the write of a key with the current topology. @throws RequestError if the keyspace is gone */
  readonly planOf: (key: Uint8Array) => RequestPlan;
}

export class PageWrite extends RequestDriver<WriteEffect, PutResult> {
  protected machine!: WriteOperation;
  readonly #page: WrittenPage;
  readonly #message: ReplicaPage;
  /** The number of owners that were sent the page and have not refused it. */
  #mayStore = 0;
  #isRepeated = false;

  constructor(
    dependencies: CoordinatorDependencies,
    requestContext: RequestContext<RequestPlan>,
    page: WrittenPage,
    done: (result: PutResult) => void,
  ) {
    super(dependencies, requestContext, done);
    const { partition, key } = requestContext.plan.recordKey;
    this.#page = page;
    this.#message = { type: 'replica-page', partition, key, records: page.records };
  }

  protected begin(now: number): readonly WriteEffect[] {
    const { strategies, options } = this.dependencies;
    const { replicas, needed, epoch } = this.plan;
    this.machine = strategies.writeOperation({ replicas, needed, epoch }, this.#page.version, now);
    this.lateAt = now + options.hintAfterMs;
    return this.#takesPages() ? this.machine.start() : this.#repeatSingly();
  }

  /**
   * True if the page can be sent whole. Pages are not relayed, so a page would cross the link to another data centre once for
   * each owner there. Single writes cross it only once.
   */
  #takesPages(): boolean {
    const { handshake, options, peers, responsiveness } = this.dependencies;
    const { replicas, needed, down = [], remoteGroups = [] } = this.plan;
    const takesPage = (owner: string): boolean =>
      handshake.hasGreeted(owner) && !peers.isFull(owner) && !responsiveness.isOverdue(owner, options.hintAfterMs);
    const isRelayed = remoteGroups.some((owners) => owners.length > 1);
    return needed <= replicas.length && down.length === 0 && !isRelayed && replicas.every(takesPage);
  }

  protected override get isDone(): boolean {
    return this.#isRepeated || this.machine.over;
  }

  protected execute(effect: WriteEffect): void {
    if (this.#isRepeated) return;
    if (effect.type === 'send') {
      this.#mayStore += 1;
      this.ask(effect.to, this.#message);
    } else if (effect.type === 'answer') {
      this.isAcknowledged = effect.result.outcome === 'applied';
      this.done(effect.result);
    }
  }

  protected onReply({ to }: ReplicaCall, answer: Answer, now: number): readonly WriteEffect[] {
    return answer.type === 'replica-write-reply' ? this.machine.acknowledge(to, answer.version, now) : [];
  }

  /** A page is never planned again, because its records may be in several partitions by now. */
  override failed(_call: ReplicaCall, failure: PeerFailure): void {
    if (failure === 'refused') this.#mayStore -= 1;
    if (!this.isDone) this.run(this.onFailure());
  }

  protected onFailure(): readonly WriteEffect[] {
    return this.#repeatSingly();
  }

  /**
   * Repeats the page as single writes if owners are late. Once a quorum has the page, the late owners get hints instead,
   * because single writes would only add to their load.
   */
  override wake(now: number): void {
    const { options, responsiveness } = this.dependencies;
    const { startedAt, deadline } = this.requestContext;
    const { awaited } = this.machine;
    const isSilent = (owner: string): boolean => responsiveness.isSilent(owner, options.hintAfterMs);
    const isBusy = (owner: string): boolean => !isSilent(owner) && responsiveness.loadWith(owner) !== 'calm';
    const isOverdue = now >= startedAt + slowOwnerWaits * options.hintAfterMs && !awaited.some(isBusy);
    if (this.isAcknowledged && (now >= deadline || isOverdue)) this.run(this.#repeatSingly(awaited));
    else if (!this.isAcknowledged && (now >= deadline || awaited.some(isSilent))) this.run(this.#repeatSingly());
    this.lateAt = now + (this.isAcknowledged ? options.hintAfterMs : lookAgainMs);
    this.wakesAt = this.nextWakeAt();
  }

  /** @param late the owners that get hints at once */
  #repeatSingly(late: readonly string[] = []): readonly WriteEffect[] {
    const { version, records, planOf } = this.#page;
    const { requestContext, isAcknowledged } = this;
    if (!isAcknowledged && this.now() >= requestContext.deadline) return this.machine.expire();
    this.#isRepeated = true;
    const ended = allEnded(
      records.length,
      (result) => isAcknowledged || this.done(this.#mayStore > 0 ? unknownIfRejected(result) : result),
      (error) => isAcknowledged || requestContext.refused?.(error),
    );
    const ownDeadline = this.now() + this.dependencies.options.requestTimeoutMs;
    const deadline = isAcknowledged ? ownDeadline : requestContext.deadline;
    try {
      for (const record of records) {
        const planAgain = (): RequestPlan => planOf(record.key);
        const planned = planAgain();
        const down = planned.replicas.filter((owner) => late.includes(owner) || planned.down?.includes(owner));
        const context = { ...requestContext, plan: { ...planned, down }, planAgain, deadline, refused: ended.refused };
        new PlainWrite(this.dependencies, context, { version, record }, ended.done).start();
      }
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      ended.refused(error);
    }
    return [];
  }
}

/** Joins the callbacks of several writes. It calls `done` with the worst result of all, or `refused` with the first error. */
export function allEnded(
  count: number,
  done: (result: PutResult) => void,
  refused: (error: RequestError) => void,
): { readonly done: (result: PutResult) => void; readonly refused: (error: RequestError) => void } {
  const results: PutResult[] = [];
  let isRefused = false;
  return {
    done(result) {
      if (results.push(result) < count || isRefused) return;
      const failed = results.find(({ outcome }) => outcome === 'unknown' || outcome === 'rejected');
      if (failed === undefined) done(result);
      else done(results.every(({ outcome }) => outcome === 'rejected') ? failed : unknownIfRejected(failed));
    },
    refused(error) {
      if (!isRefused) refused(error);
      isRefused = true;
    },
  };
}
