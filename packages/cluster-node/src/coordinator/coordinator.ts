/**
 * The entry point for gets, puts, deletes and changes. Any member can coordinate any key (Dynamo §4.5). The coordinator
 * validates a request, plans it, and starts the request driver for the kind of its keyspace: eventual/, siblings/ or
 * strong/.
 *
 * A put in a last-write-wins keyspace takes these steps:
 *
 * 1. {@link Coordinator.put} gets a plan: the owners, the fallbacks and W (request/request-plan.ts).
 * 2. `#write` stamps the write with a version, unless the client did, and encodes the record.
 * 3. `startWrite` (eventual/start-write.ts) starts a `PlainWrite`, and one more for each other data centre if the level
 *    is per data centre.
 * 4. `PlainWrite` (eventual/plain-write.ts) runs the `WriteOperation` state machine of `@kv/quorum`. It sends
 *    `replica-write` to the owners, and `hint-write` to a fallback for each owner that is down or late.
 * 5. Its base class (request/request-driver.ts) feeds replies and timeouts to the state machine. The client gets its
 *    answer after W acknowledgements.
 *
 * On each owner, this member included, `MemberServer` passes the message to replica/replica-service.ts.
 */
import { noCodec } from '@kv/lsm-storage/core';
import { majority, type Receipt, type Version } from '@kv/quorum';
import type { Change, KeyspaceMode, SiblingWriteRequest } from '@kv/wire';
import { type OrderedChanges, type OrderedChangesReply, type RestorePage, unpackQuorum } from '@kv/wire/internal';
import { changeCounters, type RequestCounter, timeAnswer } from '../base/count-requests.ts';
import { RequestError } from '../base/errors.ts';
import { pendingIntentIn } from '../base/intents.ts';
import { type KeyspaceKind, kindOf } from '../base/keyspace-kind.ts';
import { maxTimeoutMs } from '../base/options.ts';
import { isDeletion, tombstoneRecord, valueRecords, type WrittenValue } from '../base/record.ts';
import { refusal } from '../base/refusals.ts';
import type {
  ChangeRequest,
  ChangeResult,
  DeleteRequest,
  GetRequest,
  GetResult,
  PutRequest,
  PutResult,
  RequestOptions,
} from '../base/requests.ts';
import { originOf } from '../base/tenants.ts';
import { deadlineOf } from '../base/time-to-live.ts';
import type { InboundRequest, Reply } from '../cluster/calls/handler.ts';
import { allEnded } from './eventual/all-ended.ts';
import { recordsOfPage } from './eventual/page-records.ts';
import { type KeyWrite, writeTogether } from './eventual/page-write.ts';
import { QuorumGroups } from './eventual/quorum-groups.ts';
import { startWrite } from './eventual/start-write.ts';
import { plainReader, siblingReader, strongReader } from './readers.ts';
import type { CoordinatorDependencies } from './request/dependencies.ts';
import { decodeOrFail, readableResult, toGetResult, withOwnBytes } from './request/get-result.ts';
import type { StoredReadResult } from './request/read-driver.ts';
import { lockStartMs, writesLock } from './request/lock-rules.ts';
import { admitStamp, checkContentType, checkValueIn } from './request/request-checks.ts';
import type { Refused, RequestContext } from './request/request-driver.ts';
import { checkSendQueues, knownKeyspace, PartitionPlans, type RequestPlan } from './request/request-plan.ts';
import type { ReadDone, SharedGets } from './request/shared-gets.ts';
import { writeWithDot } from './siblings/dot-write.ts';
import { ForwardedWrites } from './siblings/forwarded-writes.ts';
import { newSibling, SiblingWrite } from './siblings/sibling-write.ts';
import { SlowOwnerRefusals } from './siblings/slow-owners.ts';
import { changeReply, changeRequest } from './strong/change-messages.ts';
import { checkOperations, countersOf } from './strong/ordered-changes.ts';
import { planChange } from './strong/plan-change.ts';
import type { StrongCoordinator } from './strong/strong-coordinator.ts';

interface CoordinatorParts extends CoordinatorDependencies {
  /** Delays writes while a backup begins. If `delay` returns true, it calls `begin` or `refused` later. */
  readonly backupBarrier: { delay(begin: () => void, refused: Refused): boolean };
  readonly strong: StrongCoordinator;
}

export class Coordinator {
  readonly #dependencies: CoordinatorParts;
  readonly #plans: PartitionPlans;
  readonly #writes: Parameters<typeof startWrite>[1];
  readonly #slowOwner: SlowOwnerRefusals;
  readonly #forwarded = new ForwardedWrites();
  readonly #plainGets: SharedGets<StoredReadResult>;
  readonly #strongGets: SharedGets<StoredReadResult>;
  readonly #siblingGets: SharedGets<GetResult>;

  constructor(dependencies: CoordinatorParts) {
    this.#dependencies = dependencies;
    this.#plans = new PartitionPlans(dependencies);
    const pages = new QuorumGroups<KeyWrite>((keys) => writeTogether(dependencies, keys));
    this.#writes = { plans: this.#plans, pages };
    this.#slowOwner = new SlowOwnerRefusals(dependencies);
    const { sharedGets } = dependencies.strategies;
    this.#plainGets = sharedGets(dependencies, plainReader(dependencies));
    this.#strongGets = sharedGets(dependencies, strongReader(dependencies));
    this.#siblingGets = sharedGets(dependencies, siblingReader(dependencies));
  }

  /**
   * Calls `done`, or `refused` if the keyspace is dropped meanwhile. Without `refused`, that case ends as
   * `unavailable`.
   * @throws RequestError before anything is sent
   */
  get(request: GetRequest, done: (result: GetResult) => void, refused?: Refused): void {
    const { codec } = this.#dependencies;
    if (this.#kindOf(request) === 'siblings') {
      const answer: ReadDone<GetResult> = (read, _, isShared) => {
        const result = decodeOrFail(this.#dependencies, () => readableResult(read, codec, request.codecs));
        done(isShared ? withOwnBytes(result) : result);
      };
      return this.#get(this.#siblingGets, request, 'eventual', answer, refused);
    }
    const decode: ReadDone<StoredReadResult> = (stored, nowMs, isShared) => {
      const result = decodeOrFail(this.#dependencies, () => toGetResult(stored, codec, nowMs, request.codecs));
      done(isShared ? withOwnBytes(result) : result);
    };
    this.getStored(request, decode, refused);
  }

  /**
   * Like `get`, for a key of a strong keyspace whose value has probably expired. It begins with the round that deletes such a value, and so
   * saves the read before it.
   */
  getExpired(request: GetRequest, done: (result: GetResult) => void, refused: Refused): void {
    const planAgain = (id?: number): RequestPlan => this.#plan(request, 'r', 'strong', id);
    const context = this.#requestContext(request, planAgain, refused, this.#strongGets.reader.nowMs());
    this.#dependencies.strong.confirm(context, (failure, receipt, value) => {
      const isGone = value === undefined || (isDeletion(value.meta) && pendingIntentIn(value) === undefined);
      if (failure === undefined && isGone) return done({ outcome: 'absent', receipt });
      const timeoutMs = Math.max(1, context.deadline - this.#dependencies.clock.monotonicMs());
      try {
        this.get({ ...request, timeoutMs }, done, refused);
      } catch (error) {
        if (!(error instanceof RequestError)) throw error;
        refused(error);
      }
    });
  }

  /** Like `get`, but returns the record as replicas store it, which the caller must not change. Not for keyspaces with siblings. */
  getStored(request: GetRequest, done: ReadDone<StoredReadResult>, refused?: Refused): void {
    if (this.#kindOf(request) === 'strong') this.#get(this.#strongGets, request, 'strong', done, refused);
    else this.#get(this.#plainGets, request, 'eventual', done, refused);
  }

  /**
   * Calls `done` with the outcome. Calls `refused` instead if the write later turns out unable to start, or if its
   * keyspace is dropped.
   * @throws RequestError before anything is sent
   */
  put(request: PutRequest, done: (result: PutResult) => void, refused: Refused): void {
    const { options, backupBarrier } = this.#dependencies;
    if (backupBarrier.delay(() => this.put(request, done, refused), refused)) return;
    const requestContext = this.#writeContext(request, 'eventual', refused);
    const { contentType, value } = request;
    checkValueIn(requestContext.plan.keyspace, value, options.maxValueBytes);
    checkContentType(contentType);
    const deadline = deadlineOf(request, requestContext.plan.keyspace, requestContext.nowMs);
    const withDeadline = deadline === undefined ? done : (result: PutResult): void => done({ deadline, ...result });
    this.#write(requestContext, request, { contentType, value, deadline }, withDeadline, refused);
  }

  /** Writes a page of a restore at the level `quorum`. The callbacks and errors are those of `put`. */
  putPage(
    page: RestorePage,
    options: Omit<RequestOptions, 'key'>,
    done: (result: PutResult) => void,
    refused: Refused,
  ): void {
    const { backupBarrier, clocks, topology } = this.#dependencies;
    if (backupBarrier.delay(() => this.putPage(page, options, done, refused), refused)) return;
    const keyspace = knownKeyspace(topology(), options.keyspace);
    const records = recordsOfPage(this.#dependencies, page, keyspace);
    const ended = allEnded(records.length, done, refused);
    // All records are planned before the first one starts, so that an error means that nothing was sent.
    const writes = records.map((record) => {
      const request = { ...options, key: record.key, level: 'quorum', isPaged: true } as const;
      const requestContext = this.#writeContext(request, 'eventual', ended.refused);
      return { requestContext, write: { version: page.version, record } };
    });
    admitStamp(clocks, page.version);
    for (const write of writes) startWrite(this.#dependencies, this.#writes, write, ended.done);
  }

  /** Writes a tombstone. The callbacks and errors are those of `put`. */
  delete(request: DeleteRequest, done: (result: PutResult) => void, refused: Refused): void {
    if (this.#dependencies.backupBarrier.delay(() => this.delete(request, done, refused), refused)) return;
    this.#write(this.#writeContext(request, 'eventual', refused), request, undefined, done, refused);
  }

  /**
   * Changes a key of a strong keyspace.
   * @param forwardedBy the member that forwarded the change, if one did. That member has checked the stamp, and its frame
   *   has advanced this member's clock
   * @throws RequestError before anything is sent
   */
  change(request: ChangeRequest, done: (result: ChangeResult) => void, refused: Refused, forwardedBy?: string): void {
    const isForwarded = forwardedBy !== undefined;
    const begin = (): void => this.change(request, done, refused);
    if (!isForwarded && this.#dependencies.backupBarrier.delay(begin, refused)) return;
    const requestContext = this.#writeContext(request, 'strong', refused);
    const { keyspace } = requestContext.plan;
    const lockMs = isForwarded ? undefined : lockStartMs(this.#dependencies, request, keyspace);
    const change = planChange(this.#dependencies, request, keyspace, lockMs ?? requestContext.nowMs);
    if (!isForwarded && change.operation !== undefined) admitStamp(this.#dependencies.clocks, change.operation);
    const strongRequest = isForwarded ? { forwardedBy, ...requestContext } : requestContext;
    const timed = (result: ChangeResult): void => {
      this.#timeChange(requestContext, changeCounters[result.outcome], change.bytes, result.receipt);
      done(result);
    };
    // The duration of a forwarded change is measured by the member that forwards it.
    this.#dependencies.strong.change(strongRequest, change, isForwarded ? done : timed, isForwarded);
  }

  /**
   * Makes several changes of one strong key, in their order. If one is invalid, none is made.
   * @param forwardedBy as for {@link change}
   * @throws RequestError before anything is sent
   */
  changeInOrder(
    { changes: given }: OrderedChanges,
    options: RequestOptions,
    done: (reply: OrderedChangesReply) => void,
    refused: Refused,
    forwardedBy?: string,
  ): void {
    const { backupBarrier, clocks, strong } = this.#dependencies;
    const begin = (): void => {
      checkOperations(given);
      const requestContext = this.#writeContext(options, 'strong', refused);
      const changes = given.map((change) => {
        const request = changeRequest(change, options);
        if (writesLock(request))
          throw new RequestError('NOT_SUPPORTED', 'a lock must be written in a separate request');
        const planned = planChange(this.#dependencies, request, requestContext.plan.keyspace, requestContext.nowMs);
        if (forwardedBy === undefined) admitStamp(clocks, change.operation);
        return { ...planned, operation: change.operation };
      });
      const timed = (reply: OrderedChangesReply): void => {
        for (const [index, name] of countersOf(reply, changes.length).entries())
          this.#timeChange(requestContext, name, changes[index]?.bytes ?? 0, reply.receipt);
        done(reply);
      };
      const request = { forwardedBy, ...requestContext };
      strong.changeInOrder({ request, key: options.key, changes, done: forwardedBy === undefined ? timed : done });
    };
    if (forwardedBy !== undefined || !backupBarrier.delay(begin, refused)) begin();
  }

  /** Serves changes that another member forwarded to this one, the first owner of the key. */
  serveChange(inbound: InboundRequest, message: Change | OrderedChanges, reply: Reply): void {
    const { from, keyspaceId, deadline, origin } = inbound;
    const { topology, clock, self } = this.#dependencies;
    const refuse = ({ code, message: why }: RequestError): void => reply(refusal(code, why));
    const keyspace = topology().keyspaceById(keyspaceId)?.name ?? '';
    const options = {
      keyspace,
      key: message.key,
      timeoutMs: Math.max(1, deadline - clock.monotonicMs()),
      // If this member fails, the sender applies the change itself.
      canFailOver: true,
      ...origin,
    };
    try {
      if (message.type === 'ordered-changes') return this.changeInOrder(message, options, reply, refuse, from ?? self);
      this.change(changeRequest(message, options), (result) => reply(changeReply(result, true)), refuse, from ?? self);
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      refuse(error);
    }
  }

  /** Serves a sibling write that was sent to this member as an owner of the key. */
  serveSibling(inbound: InboundRequest, message: SiblingWriteRequest, reply: Reply): void {
    const { keyspaceId, deadline, origin } = inbound;
    const { clock, deadlineClock } = this.#dependencies;
    const plan = this.#planDot(keyspaceId, message);
    const { number: w } = unpackQuorum(message.w);
    const maxW = plan.keyspace.replicas;
    if (w < 1 || w > maxW) return reply(refusal('MALFORMED', `w must be 1 to ${maxW}, got ${w}`));
    // After replanning, the key may have more replicas. A write that needed a majority then needs the new majority.
    const isMajority = w >= majority(plan.replicas.length);
    const planAgain = (): RequestPlan => this.#planDot(keyspaceId, message, isMajority);
    const refused = ({ code, message: why }: RequestError): void => reply(refusal(code, why));
    const timeoutMs = Number.isFinite(deadline) ? deadline - clock.monotonicMs() : undefined;
    const requestContext = this.#requestContext({ timeoutMs, ...origin }, planAgain, refused, deadlineClock(), plan);
    writeWithDot(this.#dependencies, requestContext, message, reply);
  }

  #get<Result>(
    gets: SharedGets<Result>,
    request: GetRequest,
    mode: KeyspaceMode,
    done: ReadDone<Result>,
    refused: Refused | undefined,
  ): void {
    const planAgain = (id?: number): RequestPlan => this.#plan(request, 'r', mode, id);
    gets.get({ request, context: this.#requestContext(request, planAgain, refused, gets.reader.nowMs()), done });
  }

  /**
   * Stamps the write if the client did not, and starts its driver.
   * @param value undefined for a deletion
   */
  #write(
    requestContext: RequestContext<RequestPlan>,
    { version, context, retry }: DeleteRequest,
    value: WrittenValue | undefined,
    done: (result: PutResult) => void,
    refused: Refused,
  ): void {
    const { codec, stamps } = this.#dependencies;
    const { keyspace } = requestContext.plan;
    const hasSiblings = kindOf(keyspace) === 'siblings';
    if (!hasSiblings && context !== undefined) {
      const message = `keyspace ${keyspace.name} has no siblings, so a write cannot have a context`;
      throw new RequestError('NOT_SUPPORTED', message);
    }
    if (version !== undefined) admitStamp(this.#dependencies.clocks, version);
    let start: (stamp: Version) => void;
    if (hasSiblings) {
      const stamped = version === undefined ? 'here' : retry === true ? 'by client, retried' : 'by client';
      if (version !== undefined && retry !== true) this.#slowOwner.check(requestContext.plan, version);
      const write = newSibling(this.#dependencies, requestContext.plan, context, value);
      start = (stamp) => {
        const origin = { version: stamp, stamped, forwarded: this.#forwarded } as const;
        new SiblingWrite(this.#dependencies, requestContext, write, origin, done).start();
      };
    } else {
      const record = value === undefined ? tombstoneRecord : valueRecords(value, keyspace.compressed ? codec : noCodec);
      start = (stamp) => {
        const write = { version: stamp, record: record(stamp) };
        startWrite(this.#dependencies, this.#writes, { requestContext, write }, done);
      };
    }
    if (version === undefined) stamps.issue(start, refused, value === undefined, requestContext.deadline);
    else start(version);
  }

  /**
   * Records the duration of a change. The node that the client called does this, because the owner that applies the change sees
   * only part of the time.
   */
  #timeChange(
    { plan, startedAt, origin: timing }: RequestContext<RequestPlan>,
    name: RequestCounter,
    valueBytes: number,
    receipt: Receipt,
  ): void {
    const tookMs = this.#dependencies.clock.monotonicMs() - startedAt;
    timeAnswer(this.#dependencies, name, tookMs, { recordKey: plan.recordKey, valueBytes, receipt, timing });
  }

  #kindOf({ keyspace }: RequestOptions): KeyspaceKind | undefined {
    const known = this.#dependencies.topology().keyspace(keyspace);
    return known && kindOf(known);
  }

  /** @param name `r` for a read, `w` for a write */
  #plan(request: GetRequest & DeleteRequest, name: 'r' | 'w', mode: KeyspaceMode, keyspaceId?: number): RequestPlan {
    if (!this.#dependencies.ready()) throw new RequestError('NOT_READY', 'this node is still starting');
    const quorum = { name, number: name === 'r' ? request.r : request.w, level: request.level };
    const plan = this.#plans.ofRequest(request, quorum, mode, keyspaceId);
    // A sibling write depends on the links of the owner that applies it, which may be another member.
    const isForOwner = name === 'w' && kindOf(plan.keyspace) === 'siblings';
    return request.canFailOver === true && !isForOwner ? this.#dependencies.reach.failingFast(plan) : plan;
  }

  /**
   * Plans a sibling write at the owner that assigns its dot. Sibling sets have no hints, so the plan has no fallbacks,
   * and owners that are believed down are asked too.
   * @param isMajority true if at least a majority of the owners must answer
   * @throws RequestError if this member can no longer make the write
   */
  #planDot(keyspaceId: number, { key, w }: SiblingWriteRequest, isMajority = false): RequestPlan {
    const { topology, self } = this.#dependencies;
    const keyspace = knownKeyspace(topology(), keyspaceId);
    const partition = topology().partitionOf(key);
    const { number, level } = unpackQuorum(w);
    const { remoteGroups } = this.#plans.of(keyspace, partition);
    const { replicas, epoch } = this.#plans.of(keyspace, partition, level && this.#plans.home);
    if (!replicas.includes(self)) throw new RequestError('NOT_SUPPORTED', 'this node does not own the key any more');
    const needed = Math.max(Math.min(number, replicas.length), isMajority ? majority(replicas.length) : 0);
    return { keyspace, recordKey: { partition, keyspaceId, key }, replicas, remoteGroups, needed, epoch };
  }

  #writeContext(request: DeleteRequest, mode: KeyspaceMode, refused: Refused): RequestContext<RequestPlan> {
    const requestContext = this.#requestContext(request, (id) => this.#plan(request, 'w', mode, id), refused);
    checkSendQueues(requestContext.plan, this.#dependencies);
    return requestContext;
  }

  #requestContext(
    request: Pick<RequestOptions, 'timeoutMs' | 'traceparent' | 'tenant' | 'arrivedAt'>,
    planAgain: (id?: number) => RequestPlan,
    refused: Refused | undefined,
    nowMs = this.#dependencies.deadlineClock(),
    plan = planAgain(),
  ): RequestContext<RequestPlan> {
    const { clock, options } = this.#dependencies;
    const startedAt = clock.monotonicMs();
    const deadline = startedAt + Math.min(request.timeoutMs ?? options.requestTimeoutMs, maxTimeoutMs);
    const origin = originOf(request, startedAt);
    return { keyspaceId: plan.keyspace.id, plan, planAgain, startedAt, deadline, nowMs, origin, refused };
  }
}
