/**
 * The entrance of a member. Every protocol takes a client's request through these steps, which follow the table in
 * client-requests.ts:
 * - `refresh` asks the voters for the topology if the member does not know the keyspace;
 * - `admit` reserves memory for the request;
 * - `authorize` checks that the member has not stepped back, and the rights of the caller;
 * - `serve` runs the handler of a message, once the work queue lets it start. The methods from `get` on do the same for a
 *   protocol that needs results instead of reply messages.
 *
 * The methods that run a request call `authorize` themselves. A caller of `undefined` may do everything.
 */
import type { KeyspaceMode, Message, TopologyKeyspace } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import { RequestError } from '../../base/errors.ts';
import { maxTimeoutMs } from '../../base/options.ts';
import type {
  ChangeRequest,
  ChangeResult,
  DeleteRequest,
  GetRequest,
  GetResult,
  PutRequest,
  PutResult,
  RequestCondition,
  RequestOptions,
} from '../../base/requests.ts';
import { flowOf } from '../../base/tenants.ts';
import { expired, hasExpired } from '../../cluster/calls/expired-frames.ts';
import type { TopologyChangeResult } from '../../cluster/consensus/topology-changer.ts';
import type { Refreshed, TopologyFollower } from '../../cluster/consensus/topology-follower.ts';
import { changeKeyspaces, type KeyspaceChangeRequest } from '../../cluster/consensus/topology-service.ts';
import { maxReplicas } from '../../cluster/topology/keyspace-settings.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import type {
  AtomicChangeRequest,
  AtomicReadRequest,
  AtomicReadResult,
  GetBatchResult,
} from '../../coordinator/atomic/atomic-request.ts';
import type { AtomicChangeResult } from '../../coordinator/atomic/protocol.ts';
import type { Refused } from '../../coordinator/request/request-driver.ts';
import { knownKeyspace } from '../../coordinator/request/request-plan.ts';
import type { ScanRequest, ScanResult } from '../../coordinator/scan/scan-request.ts';
import type { Caller } from '../../services/access/access-control.ts';
import type { BackupBarrier } from '../../services/backup/backup-barrier.ts';
import type { Admission } from './admission.ts';
import { BudgetShare, type ClientBudget } from './byte-budget.ts';
import type { ClientCall, HandlerParts, KeyspaceRef } from './client-call.ts';
import { clientRequest, type Operation, type RequestKind } from './client-requests.ts';
import { describeRefused } from './refused-request.ts';
import type { Slot, Work, WorkQueue } from './work-queue.ts';
import {
  scanWork,
  workOfChange,
  workOfCommand,
  workOfGet,
  workOfGets,
  workOfKeys,
  workOfParts,
  writeWork,
} from './work.ts';

/** A write of one key, in a keyspace of any mode. */
export interface KeyWrite {
  readonly request: Omit<DeleteRequest, 'version' | 'retry'>;
  /**
   * From {@link Entrance.modeOf}, at the time when the protocol decided whether to read a condition. If the keyspace is replaced by one of
   * the other mode before the value has arrived, the write is refused. So it never runs without its condition.
   */
  readonly mode: KeyspaceMode;
  /** Only a strong keyspace accepts a condition. */
  readonly condition?: RequestCondition | undefined;
  readonly to:
    | {
        readonly type: 'put';
        readonly value: Uint8Array;
        readonly contentType: string;
        readonly ttlMs?: number | undefined;
      }
    | { readonly type: 'delete' };
}

export type KeyWriteResult =
  | { readonly mode: 'eventual'; readonly result: PutResult }
  | { readonly mode: 'strong'; readonly result: ChangeResult };

/** Runs the handler of a message. */
type Handle = (message: Message, call: ClientCall) => void;

/** Only for the packages of this workspace. */
interface TransactionPart extends Pick<ClientCall, 'maxWaitMs'> {
  /**
   * For a protocol that reads keys and then changes them. The read `begins` and waits like a change, and the change `continues`
   * without a wait. Otherwise an overloaded member would spend its time on reads whose changes it then refuses.
   */
  readonly transaction?: 'begins' | 'continues' | undefined;
}

/** The fields of a request that decide how it waits. */
interface Waitable
  extends TransactionPart,
    Pick<RequestOptions, 'timeoutMs' | 'tenant' | 'arrivedAt'>,
    Pick<ClientCall, 'keyspace'> {
  /** The client's message, if the request does not have the keys itself. */
  readonly message?: Message;
}

type Begin<Request, Result> = (request: Request, done: (result: Result) => void, refused: Refused) => void;

export interface EntranceDependencies extends HandlerParts, Uses<'lag' | 'traffic'> {
  readonly backupBarrier: Pick<BackupBarrier, 'areHeld' | 'delay'>;
  readonly follower: Pick<TopologyFollower, 'refresh'>;
  readonly health: { readonly refusal: string | undefined };
  readonly work: WorkQueue;
}

/** A refusal after a shorter wait is not recorded. Many such refusals would make an overloaded member look fast. */
const minRefusedWaitMs = 1;

export class Entrance {
  readonly admission: Admission;
  readonly #dependencies: EntranceDependencies;
  readonly #handle: Handle;

  constructor(dependencies: EntranceDependencies, admission: Admission, handle: Handle) {
    this.admission = admission;
    this.#dependencies = dependencies;
    this.#handle = handle;
  }

  get topology(): PlacedTopology {
    return this.#dependencies.topology();
  }

  /** True if this node has lacked CPU time in the last seconds. Its health reports this only if the shortage lasts. */
  get lacksProcessor(): boolean {
    return this.#dependencies.work.lacksProcessor;
  }

  /**
   * Returns true if the caller must refuse a command, because it would wait too long. See {@link WorkQueue.shed}. Only
   * for the packages of this workspace.
   */
  shed(
    { kind, keys }: { readonly kind: 'read' | 'write' | 'scan'; readonly keys: number },
    owner: number | undefined,
    timeoutMs: number,
  ): boolean {
    return this.#dependencies.work.shed(workOfCommand(kind, keys), owner, timeoutMs);
  }

  /** If false, call {@link refresh} before you answer that there is no such keyspace: the member may have been cut off. */
  knows(keyspace: KeyspaceRef): boolean {
    return keyspace === 0 || this.#find(keyspace) !== undefined;
  }

  /** Asks the voters for the topology. `done` gets TOO_FEW_VOTERS if too few answered and the keyspace is still unknown. */
  refresh(keyspace: KeyspaceRef, done: Refreshed): void {
    const { follower, health } = this.#dependencies;
    if (health.refusal !== undefined) return done(new RequestError('NOT_READY', health.refusal));
    follower.refresh((refusal) => done(this.knows(keyspace) ? undefined : refusal));
  }

  /**
   * Reserves memory for a request. Give the share back when the answer has left the process.
   * @param bytes the size of a write, as far as it is known
   * @throws RequestError BUSY
   */
  admit(client: ClientBudget, kind: RequestKind | 'none', keyspace: KeyspaceRef, bytes: number): BudgetShare {
    switch (kind) {
      case 'read':
        return this.admission.read(client);
      case 'write':
        return this.admission.write(client, bytes, this.#copiesOf(keyspace));
      case 'scan':
        return this.admission.scan(client);
      case 'poll':
        return this.admission.poll(client, bytes);
      case 'topology':
        return this.admission.topology(client);
      case 'none':
        return new BudgetShare(client, 0);
    }
  }

  /** Reserves memory for further bytes of a write whose size was not known. @throws RequestError BUSY */
  admitMore(share: BudgetShare, keyspace: KeyspaceRef, bytes: number): void {
    this.admission.grow(share, bytes * (1 + this.#copiesOf(keyspace)));
  }

  /** @throws RequestError UNAUTHENTICATED, FORBIDDEN, NOT_READY; UNKNOWN_KEYSPACE for an unknown id, because grants use names */
  authorize(caller: Caller | undefined, keyspace: KeyspaceRef, operation: Operation): void {
    const { access, health } = this.#dependencies;
    const { refusal } = health;
    // Answer a topology request even now, because the topology tells the client where the other nodes are.
    if (refusal !== undefined && operation.type !== 'topology-request') throw new RequestError('NOT_READY', refusal);
    if (caller === undefined) return;
    const needed = clientRequest(operation.type).rights(operation, this.#nameOf(keyspace));
    if (!Array.isArray(needed)) return access.check(caller, needed);
    for (const permission of needed) access.check(caller, permission);
  }

  /**
   * Runs the handler of an admitted message. Only for the packages of this workspace: `ClientCall` may change in any release.
   * @throws RequestError before anything is sent
   */
  serve(message: Message, call: ClientCall): void {
    this.authorize(call.caller, call.keyspace, message);
    if (call.isPaged === true) return this.#handle(message, call);
    const { client, keyspace, timeoutMs, maxWaitMs, arrivedAt } = call;
    this.#inTurn<Waitable, Message>(
      clientRequest(message.type).work?.(message, this.#idOf(keyspace)),
      { keyspace, timeoutMs, maxWaitMs, tenant: client.tenant, arrivedAt, message },
      call.answer,
      call.refuse,
      (left, answer, refuse) =>
        this.#handle(message, { ...call, timeoutMs: left.timeoutMs, arrivedAt: left.arrivedAt, answer, refuse }),
    );
  }

  /**
   * Calls `begin` when the work queue lets a page start. Its parts then pass {@link serve} without another wait, and each must free its
   * part of the slot. Only for the packages of this workspace.
   * @param page has the shortest timeout of the parts, and the first of their messages
   */
  servePage(work: Work, page: Waitable, begin: (slot: Slot) => void, refuse: Refused): void {
    this.#whenAllowed(work, page, refuse, begin);
  }

  /** Without `refused` the request starts at once, however busy the member is. */
  get(
    caller: Caller | undefined,
    request: GetRequest & TransactionPart,
    done: (result: GetResult) => void,
    refused?: Refused,
  ): void {
    this.authorize(caller, request.keyspace, { type: 'get', key: request.key });
    if (refused === undefined) return this.#dependencies.coordinator.get(request, done);
    const work = workOfGet(request.transaction === 'begins');
    this.#inTurn(work, request, done, refused, (...call) => this.#dependencies.coordinator.get(...call));
  }

  put(caller: Caller | undefined, request: PutRequest, done: (result: PutResult) => void, refused: Refused): void {
    this.authorize(caller, request.keyspace, { type: 'put', key: request.key });
    this.#inTurn(writeWork, request, done, refused, (...call) => this.#dependencies.coordinator.put(...call));
  }

  delete(
    caller: Caller | undefined,
    request: DeleteRequest,
    done: (result: PutResult) => void,
    refused: Refused,
  ): void {
    this.authorize(caller, request.keyspace, { type: 'delete', key: request.key });
    this.#inTurn(writeWork, request, done, refused, (...call) => this.#dependencies.coordinator.delete(...call));
  }

  /** Does not require the right to read the key. So do not show the client the `current` value of a conflict. */
  change(
    caller: Caller | undefined,
    request: ChangeRequest & TransactionPart,
    done: (result: ChangeResult) => void,
    refused: Refused,
  ): void {
    const { keyspace, key, to } = request;
    this.authorize(caller, keyspace, { type: 'change', key, to, wantCurrent: false });
    this.#inTurn(workOfChange(request), request, done, refused, (...call) =>
      this.#dependencies.coordinator.change(...call),
    );
  }

  /** Each key needs the rights of its write. A key that is only checked needs the right to read it. */
  atomicChange(
    caller: Caller | undefined,
    request: AtomicChangeRequest & TransactionPart,
    done: (result: AtomicChangeResult) => void,
    refused: Refused,
  ): void {
    this.authorize(caller, request.keyspace, { type: 'atomic-change', parts: request.parts });
    const work = workOfParts(request.parts, this.#idOf(request.keyspace));
    this.#inTurn(work, request, done, refused, (...call) => this.#dependencies.atomic.change(...call));
  }

  atomicRead(
    caller: Caller | undefined,
    request: AtomicReadRequest & TransactionPart,
    done: (result: AtomicReadResult) => void,
    refused: Refused,
  ): void {
    this.authorize(caller, request.keyspace, { type: 'atomic-read', keys: request.keys });
    const work = workOfKeys(request.keys.length, request.transaction === 'begins' ? [] : undefined);
    this.#inTurn(work, request, done, refused, (...call) => this.#dependencies.atomic.read(...call));
  }

  getBatch(
    caller: Caller | undefined,
    request: AtomicReadRequest & Pick<TransactionPart, 'maxWaitMs'>,
    done: (results: GetBatchResult) => void,
    refused: Refused,
  ): void {
    this.authorize(caller, request.keyspace, { type: 'atomic-read', keys: request.keys });
    this.#inTurn(workOfGets(request.keys.length), request, done, refused, (...call) =>
      this.#dependencies.atomic.getBatch(...call),
    );
  }

  /** Without `refused` the request starts at once, however busy the member is. */
  scan(caller: Caller | undefined, request: ScanRequest, done: (result: ScanResult) => void, refused?: Refused): void {
    const { keyspace, prefix = new Uint8Array(0), values = true } = request;
    this.authorize(caller, keyspace, { type: 'scan', prefix, values });
    if (refused === undefined) return this.#dependencies.scanner.scan(request, done);
    this.#inTurn(scanWork, request, done, refused, (begun, ended) => this.#dependencies.scanner.scan(begun, ended));
  }

  changeKeyspace(
    caller: Caller | undefined,
    request: KeyspaceChangeRequest,
    done: (result: TopologyChangeResult) => void,
  ): void {
    this.authorize(caller, 0, { type: 'change-keyspace' });
    changeKeyspaces(this.#dependencies, request, done);
  }

  /**
   * Returns the mode in which a write runs. An unknown keyspace counts as eventual, and the write is refused later.
   * @throws RequestError NOT_SUPPORTED for options that a strong keyspace does not accept
   */
  modeOf({ keyspace, w, context }: KeyWrite['request']): KeyspaceMode {
    if (this.#find(keyspace)?.mode !== 'strong') return 'eventual';
    if (w !== undefined) {
      const message = `keyspace ${keyspace} is strong and always uses a majority, so a request must not set a quorum, got w=${w}`;
      throw new RequestError('NOT_SUPPORTED', message);
    }
    if (context === undefined) return 'strong';
    throw new RequestError('NOT_SUPPORTED', `keyspace ${keyspace} has no siblings, so a write cannot have a context`);
  }

  /** Makes a change in a strong keyspace, and a put or a delete in an eventual one. @throws RequestError before anything is sent */
  write(
    caller: Caller | undefined,
    { request, mode, condition, to }: KeyWrite,
    done: (written: KeyWriteResult) => void,
    refused: Refused,
  ): void {
    if (mode === 'strong' || condition !== undefined) {
      const change = { ...request, condition, to };
      return this.change(caller, change, (result) => done({ mode: 'strong', result }), refused);
    }
    const written = (result: PutResult): void => done({ mode: 'eventual', result });
    if (to.type === 'delete') return this.delete(caller, request, written, refused);
    const { value, contentType, ttlMs } = to;
    this.put(caller, { ...request, value, contentType, ttlMs }, written, refused);
  }

  /**
   * Begins a request now, or when the work queue lets it start. Its timeout is then shorter by the wait.
   * @throws the error of `begin`, if the request did not wait
   */
  #inTurn<Request extends Waitable, Result>(
    work: Work | undefined,
    request: Request,
    done: (result: Result) => void,
    refuse: Refused,
    begin: Begin<Request, Result>,
  ): void {
    if (work === undefined) return begin(request, done, refuse);
    this.#whenAllowed(work, request, refuse, (slot, left, refused) => beginIn(slot, left, done, refused, begin));
  }

  /** Calls `start` with a slot of the work queue and what is left of the request, or else calls `refuse`. */
  #whenAllowed<Request extends Waitable>(
    work: Work,
    request: Request,
    refuse: Refused,
    start: (slot: Slot, left: Request, refuse: Refused) => void,
  ): void {
    const { backupBarrier, clock, options, work: queue } = this.#dependencies;
    // A write that a backup has paused needs no CPU time. In the queue it would displace reads, and look like overload.
    if (work.isWrite === true && backupBarrier.areHeld)
      return void backupBarrier.delay(() => this.#whenAllowed(work, request, refuse, start), refuse);
    const { keyspace, timeoutMs = options.requestTimeoutMs, maxWaitMs, tenant, transaction } = request;
    if (transaction !== 'continues' && hasExpired(this.#dependencies, timeoutMs)) return refuse(expired);
    const slot = transaction === 'continues' || work.isUrgent === true ? queue.resume(work) : queue.enter(work);
    if (slot !== undefined) return start(slot, request, refuse);
    const { arrivedAt = clock.monotonicMs() } = request;
    const refuseLate = (error: RequestError): void => {
      this.#recordRefusal(work, request, arrivedAt);
      refuse(error);
    };
    queue.wait(work, {
      flow: flowOf(tenant, this.#idOf(keyspace)),
      timeoutMs: Math.min(timeoutMs, maxTimeoutMs),
      maxWaitMs,
      start: (given, leftMs) => start(given, { ...request, timeoutMs: leftMs, arrivedAt }, refuseLate),
      refuse: refuseLate,
    });
  }

  #recordRefusal(work: Work, request: Waitable, arrivedAt: number): void {
    const { clock, traffic } = this.#dependencies;
    const keyspace = this.#find(request.keyspace);
    if (keyspace === undefined) return;
    const waitMs = clock.monotonicMs() - arrivedAt;
    if (waitMs < minRefusedWaitMs) return;
    traffic.recordRefusal(waitMs, describeRefused(request.message ?? request, work, keyspace.id));
  }

  #find(keyspace: KeyspaceRef): TopologyKeyspace | undefined {
    const { topology } = this;
    return typeof keyspace === 'string' ? topology.keyspace(keyspace) : topology.keyspaceById(keyspace);
  }

  /** Returns 0 for an unknown name. */
  #idOf(keyspace: KeyspaceRef): number {
    return typeof keyspace === 'number' ? keyspace : (this.#find(keyspace)?.id ?? 0);
  }

  #nameOf(keyspace: KeyspaceRef): string {
    if (typeof keyspace === 'string') return keyspace;
    return keyspace === 0 ? '' : knownKeyspace(this.topology, keyspace).name;
  }

  /**
   * Returns for how many replicas a write reserves memory. A frame names its keyspace by id, and is admitted before the
   * topology refresh, so an unknown id may have any number of replicas. A request with a keyspace name is admitted
   * after the refresh, so an unknown name needs no memory for replicas.
   */
  #copiesOf(keyspace: KeyspaceRef): number {
    return this.#find(keyspace)?.replicas ?? (typeof keyspace === 'number' ? maxReplicas : 0);
  }
}

/** The slot is released after the answer, so that a request which waits for the slot cannot be answered first. */
function beginIn<Request, Result>(
  slot: Slot,
  request: Request,
  done: (result: Result) => void,
  refuse: Refused,
  begin: Begin<Request, Result>,
): void {
  const ending =
    <Value>(end: (value: Value) => void) =>
    (value: Value): void => {
      try {
        end(value);
      } finally {
        slot();
      }
    };
  try {
    begin(request, ending(done), ending(refuse));
  } catch (error) {
    slot();
    throw error;
  }
}
