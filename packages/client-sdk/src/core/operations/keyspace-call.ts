/**
 * Builds the requests of one call in its keyspace, and hands them to the request driver. Each goes straight to a
 * replica of its key, within the time that the call has left. A request fails with KeyspaceGone if the nodes no longer
 * know the keyspace's id.
 *
 * A method may throw at once or reject later, so `await` it inside the `try`.
 */
import { formatVersion, type RequestedQuorum, type Version } from '@kv/quorum';
import type { ConflictRule, Message, Scan, ScanReply, TopologyKeyspace } from '@kv/wire';
import { backdatedVersion, needsStrongKeyspace } from '@kv/wire/internal';
import { type CallContext, within } from '../routing/call-context.ts';
import { KeyspaceGone } from '../routing/keyspace-gone.ts';
import type { KeyspaceSeeker } from '../routing/keyspace-seeker.ts';
import type { Judge, Request, RetryRules } from '../routing/request.ts';
import type { Route, TopologyView } from '../routing/topology-view.ts';
import type { WriteClock, WriteTime } from '../routing/write-clock.ts';
import type { ClientPorts } from '../transport/ports.ts';
import { absentVersion, conditionOf, refuseCondition } from '../values/conditions.ts';
import { KvError } from '../values/errors.ts';
import { checkedTtl, expiresAtMs, refuseSeconds } from '../values/expiry.ts';
import type { CallOptions, ExpiryOptions, ReadOptions, SetOptions } from '../values/options.ts';
import type { WriteResult } from '../values/receipt.ts';
import { checkSiblingOptions, contextBytes } from '../values/siblings.ts';
import type { EncodedValue } from '../values/value.ts';
import { atomicChangeRequest, type AtomicResult, judgeAtomicRead, lowestKey, type NamedPart } from './atomic.ts';
import { carefulRead } from './careful-read.ts';
import { type ChangeAnswer, changes, type KeyChange, writtenBy } from './change.ts';
import type { KeyQueues, OrderTerms, Ticket } from './key-queues.ts';
import { type CurrentValue, pause, update, type UpdateJob, type UpdateResult, updateSiblings } from './update.ts';
import { judgeRead, judgeScan, judgeSiblings, type ReadAnswer, type SiblingsAnswer } from './verdict.ts';
import { lastWriteWins, siblingWrites, type VersionedWrite } from './versioned-write.ts';
import { eventualGroups, groupOfAddition, groupOfPart, kindOf } from './write-order.ts';
import { WriteRequest } from './write-request.ts';

/**
 * The longest time by which a replica normally lags. `rewrite` backdates its stamp by up to this much, so that writes which its read missed
 * still win. It must stay below an hour, because replicas that have purged tombstones refuse stamps of that age.
 */
const maxReplicaLagMs = 15 * 60_000;
/**
 * How long later writes to a key wait for the function of an update, which may itself await one of them. A higher value keeps the call
 * order for slower functions. A lower value ends such a deadlock sooner.
 */
const maxFunctionMs = 2000;
/**
 * Thrown to end a request whose new timestamp would break the call order. The write is then queued again, so the caller never sees this
 * error.
 */
const stampOutOfOrder = new Error();

export interface KeyspaceCallDependencies {
  readonly ports: Pick<ClientPorts, 'clock' | 'timers' | 'random' | 'dateOffsetMs' | 'transport'>;
  readonly clock: WriteTime & Pick<WriteClock, 'nowMs'>;
  readonly updates: KeyQueues;
  readonly seeker: Pick<KeyspaceSeeker, 'idOf' | 'seek'>;
  /** Returns the current topology. */
  readonly topology: () => TopologyView;
  /** Rejects with a KvError, or KeyspaceGone. */
  run<Result>(request: Request<Result>, callContext: CallContext): Promise<Result>;
}

/** Sends the requests of a call, and returns its result. */
export type Run<Result> = (inside: KeyspaceCall) => Promise<Result>;

export class KeyspaceCall {
  readonly keyspace: string;
  /** The place of a write among the writes to its keys. */
  ticket: Ticket | undefined;
  readonly #dependencies: KeyspaceCallDependencies;
  readonly #callContext: CallContext;
  /** The id of the keyspace in which the call began. Data that the call read there must not be written to a replacement keyspace. */
  #keyspaceId: number | undefined;

  constructor(dependencies: KeyspaceCallDependencies, keyspace: string, callContext: CallContext) {
    this.#dependencies = dependencies;
    this.keyspace = keyspace;
    this.#callContext = callContext;
  }

  get isKnown(): boolean {
    return this.#dependencies.seeker.idOf(this.keyspace) !== undefined;
  }

  /** Looks up the keyspace; see {@link KeyspaceSeeker.seek}. */
  seek(gone?: number): Promise<void> {
    this.#keyspaceId = undefined;
    return this.#dependencies.seeker.seek(this.keyspace, this.#callContext, gone);
  }

  /** @throws KvError UNKNOWN_KEYSPACE */
  get conflict(): ConflictRule {
    return this.#dependencies.topology().keyspace(this.keyspace).conflict;
  }

  /** @throws KvError UNKNOWN_KEYSPACE */
  get rules(): Pick<TopologyKeyspace, 'mode' | 'conflict' | 'ttlMs' | 'replicas' | 'readLevel'> {
    return this.#dependencies.topology().keyspace(this.keyspace);
  }

  /** Runs a write whose schema validates asynchronously. @throws KvError TIMEOUT, ABORTED, and as `write` */
  async whenEncoded<Result>(write: Promise<Run<Result>>): Promise<Result> {
    const judged = { asked: 'schema', question: 'whether the value fits' } as const;
    const run = await within(this.#callContext, this.#dependencies.ports, { waited: write, ...judged });
    return run(this);
  }

  /** Waits before the next try after a conflict. Returns false if the call has no time left. @throws KvError ABORTED */
  pause(conflicts: number): Promise<boolean> {
    return pause(this.#dependencies.ports, conflicts, this.#callContext);
  }

  /** Calls `send` after the earlier writes to the call's keys; see {@link Ticket.run}. @param send must not throw synchronously */
  inOrder<Result>(terms: OrderTerms, send: () => Promise<Result>): Promise<Result> {
    return this.ticket?.run(this.#callContext, terms, send) ?? send();
  }

  /** @throws KvError */
  read(key: Uint8Array, options: ReadOptions, want: 'value' | 'version' = 'value'): Promise<ReadAnswer> {
    const route = this.#route(key, { name: 'r', number: options.r, level: options.level }, options);
    const replicas = route.mode === 'eventual' ? { r: route.needed, ...sloppyIn(options) } : {};
    return this.#read({ type: 'get', key, want, ...replicas }, judgeRead, route);
  }

  /**
   * Like {@link read}, but the memory of the answer is reused afterwards.
   * @param decode must keep no view of the answer's bytes once its promise has settled
   */
  async readDecoded<Result>(
    key: Uint8Array,
    options: ReadOptions,
    decode: (answer: ReadAnswer) => Promise<Result>,
  ): Promise<Result> {
    const answer = await this.read(key, options);
    const result = await decode(answer);
    if (answer.found) this.#dependencies.ports.transport.release?.(answer.bytes);
    return result;
  }

  /** @throws KvError */
  readSiblings(key: Uint8Array, options: ReadOptions): Promise<SiblingsAnswer> {
    const route = this.#route(key, { name: 'r', number: options.r, level: options.level }, options);
    return this.#read({ type: 'get-siblings', key, r: route.needed, deadlines: true }, judgeSiblings, route);
  }

  /** @throws KvError */
  scan(scan: Scan, options: ReadOptions): Promise<ScanReply> {
    const topology = this.#dependencies.topology();
    const quorum = { name: 'r', number: options.r, level: options.level } as const;
    const route = topology.routeToPartition(this.keyspace, topology.startOf(scan), quorum, 'node-in-rack');
    const message: Message = {
      ...scan,
      ...(route.mode === 'eventual' && { r: route.needed }),
      ...(route.conflict === 'siblings' && { siblings: true }),
    };
    // A page of a strong keyspace runs a round for each expired key, and a hedge would repeat them all.
    return this.#read(message, judgeScan, route, { isCostly: route.mode === 'strong' });
  }

  /** Returns the deadline of a value that is written now: Infinity for a time to live of 0, and NaN if the time of the nodes is unknown. */
  deadlineAfter(ttlMs: number): number {
    return ttlMs === 0 ? Infinity : (this.#dependencies.clock.deadlineAfter(ttlMs) ?? NaN);
  }

  /** Returns the expiry that the caller asked for, if any. The deadline is on the nodes' clock. @throws KvError INVALID_TTL */
  expiryIn(options: ExpiryOptions): Pick<EncodedValue, 'ttlMs' | 'deadline'> | undefined {
    const expiresAt = expiresAtMs(options);
    if (expiresAt !== undefined) return { deadline: this.#deadlineAt(expiresAt) };
    return options.ttlMs === undefined ? undefined : { ttlMs: checkedTtl(options.ttlMs) };
  }

  /**
   * In an eventual keyspace: rewrites a value that was just read, with a new time to live. The stamp lies in the past,
   * so that writes since the read win over it, and so do writes that the read missed.
   * @throws KvError
   */
  rewrite(key: Uint8Array, found: NonNullable<CurrentValue>, options: SetOptions): Promise<WriteResult> {
    const { version, contentType, bytes } = found;
    const { clock, ports } = this.#dependencies;
    const ms = Math.max(version.ms + 1, clock.stamp().ms - maxReplicaLagMs);
    // Use a new random actor, because another write of this client may already have the same backdated stamp.
    const backdated = backdatedVersion({ ms, counter: 0 }, clock.nowMs(), ports.random.bytes(8).toHex());
    return this.write(key, { contentType, bytes }, options, backdated);
  }

  /**
   * In a strong keyspace: stores the value if the condition holds. `undefined` deletes the key.
   * @throws KvError
   */
  change(
    key: Uint8Array,
    value: KeyChange['value'],
    asked: Pick<KeyChange, 'condition' | 'wantCurrent' | 'wantsTurn'>,
    options: CallOptions,
  ): Promise<ChangeAnswer> {
    const route = this.#route(key, { name: 'w' }, options);
    const request = new WriteRequest(this.#dependencies.clock, route, { key, value, ...asked }, changes);
    const groups = value && 'by' in value ? [groupOfAddition(value)] : undefined;
    // An update already holds the front of the key's queue when it sends its changes, so only additions wait here.
    return this.inOrder({ groups, bytes: request.bytes, change: request }, () => this.#run(request));
  }

  /** Applies an atomic change in a strong keyspace. @throws KvError */
  async changeAtomically(parts: readonly NamedPart[]): Promise<AtomicResult> {
    const route = this.#atomicRoute(
      parts.map(({ key }) => key),
      'w',
    );
    const timed = parts.map((part) => {
      const { to } = part;
      if (to?.type !== 'put' || to.deadline === undefined) return part;
      return { ...part, to: { ...to, deadline: this.#deadlineAt(to.deadline) } };
    });
    const request = atomicChangeRequest(this.#dependencies.clock, route, timed);
    const answer = await this.#runInOrder(request, parts.map(groupOfPart));
    if (answer instanceof KvError) throw answer;
    return answer;
  }

  /** Reads several keys of a strong keyspace as of one moment. @throws KvError */
  readAtomically(keys: readonly Uint8Array[]): Promise<ReadAnswer[]> {
    return this.#read({ type: 'atomic-read', keys }, judgeAtomicRead, this.#atomicRoute(keys, 'r'));
  }

  #atomicRoute(keys: readonly Uint8Array[], name: RequestedQuorum['name']): Route {
    const route = this.#route(lowestKey(keys), { name }, {});
    if (route.mode === 'strong') return route;
    throw new KvError('NOT_SUPPORTED', needsStrongKeyspace('an atomic change or read', this.keyspace));
  }

  /** Runs a read-modify-write in a strong keyspace. @throws KvError */
  async update(job: UpdateJob<CurrentValue>): Promise<UpdateResult> {
    const route = this.#route(job.key, { name: 'w' }, job.options);
    if (route.mode !== 'strong') {
      const message = needsStrongKeyspace('without siblings, update', this.keyspace);
      throw new KvError('NOT_SUPPORTED', message, { outcome: 'rejected' });
    }
    checkSiblingOptions(this.keyspace, route, job.options);
    const { ports } = this.#dependencies;
    return this.#updateInOrder(job, (timed) => update(this, ports, this.#callContext, timed));
  }

  /** Runs a read-modify-write in a keyspace with siblings. @throws KvError */
  updateSiblings(job: UpdateJob<SiblingsAnswer>): Promise<UpdateResult> {
    refuseCondition(this.keyspace, job.options);
    if (job.options.context !== undefined) {
      throw new KvError('NOT_SUPPORTED', 'update takes no context: pass the context to set');
    }
    const { ports } = this.#dependencies;
    return this.#updateInOrder(job, (timed) => updateSiblings(this, ports, this.#callContext, timed));
  }

  /**
   * Runs an update in call order. If its function is slow, later writes to the key may overtake it, and also the updates that wait for it.
   * Updates of one key still run one at a time, because concurrent updates would only conflict.
   */
  #updateInOrder<Read extends CurrentValue | SiblingsAnswer>(
    job: UpdateJob<Read>,
    run: (job: UpdateJob<Read>) => Promise<UpdateResult>,
  ): Promise<UpdateResult> {
    const { updates, ports } = this.#dependencies;
    const letPass = (): void => this.ticket?.end();
    const next: typeof job.next = (read) => {
      const value = job.next(read);
      const leftMs = Math.max(0, this.#callContext.deadline - ports.clock.monotonicMs());
      const timer = ports.timers.set(Math.min(maxFunctionMs, leftMs / 2), letPass);
      return value.finally(() => timer.cancel());
    };
    const timed = { ...job, options: { ...job.options }, next };
    return this.inOrder({}, async () => {
      if (job.skipsUpdateQueue) return run(timed);
      const ticket = updates.take(this.keyspace, [job.key]);
      const result = ticket.run(this.#callContext, {}, () => run(timed));
      if (ticket.isWaiting) letPass();
      return result.finally(() => ticket.end());
    });
  }

  /**
   * Stores the value; `undefined` deletes the key. In a strong keyspace it is a change.
   * @throws KvError NOT_SUPPORTED for a condition in an eventual keyspace, and others
   */
  write(
    key: Uint8Array,
    value: EncodedValue | undefined,
    options: SetOptions,
    version?: Version,
  ): Promise<WriteResult> {
    const route = this.#route(key, { name: 'w', number: options.w, level: options.level }, options);
    checkSiblingOptions(this.keyspace, route, options);
    const expiring = value && this.#withExpiry(value, options, route);
    const { clock } = this.#dependencies;
    if (route.mode === 'strong') {
      const change = { key, value: expiring, condition: conditionOf(options), wantCurrent: false };
      const request = new WriteRequest(clock, route, change, changes);
      const blindKind = change.condition.type === 'none' ? kindOf(value) : undefined;
      const condition = blindKind ? undefined : `${kindOf(value)} ${options.ifMatch}`;
      const terms = { bytes: request.bytes, blindKind, condition, change: request };
      return this.inOrder(terms, () => this.#run(request)).then(value === undefined ? deleted : stored);
    }
    refuseCondition(this.keyspace, options);
    const write = { key, value: expiring, version, sloppy: options.sloppy, context: contextBytes(options.context) };
    const kind = route.conflict === 'siblings' ? siblingWrites : lastWriteWins;
    if (kind === siblingWrites && !value && !write.context) return this.inOrder({}, () => this.#deleteAbsent(key));
    if (this.ticket && kind === lastWriteWins && !version) return this.#stampInOrder(this.ticket, route, write);
    return this.#runInOrder(new WriteRequest(clock, route, write, kind), eventualGroups);
  }

  /**
   * Deletes without a context in a keyspace with siblings. Such a deletion replaces nothing, so it is valid only if the key has no value.
   */
  async #deleteAbsent(key: Uint8Array): Promise<WriteResult> {
    const { siblings, version, receipt } = await this.readSiblings(key, carefulRead(this.rules));
    if (siblings.length === 0) {
      const absent = formatVersion(absentVersion(version));
      return { outcome: 'applied', version: absent, winner: undefined, certain: true, receipt };
    }
    const advice = 'pass the context from getSiblings, or return remove from update';
    throw new KvError(
      'INVALID_CONTEXT',
      `a deletion must have the context of a read if the key has a value: ${advice}`,
    );
  }

  /** In last-write-wins keyspaces, the writes to a key run together as long as their timestamps follow the call order. */
  #stampInOrder(ticket: Ticket, route: Route, write: VersionedWrite): Promise<WriteResult> {
    const { clock } = this.#dependencies;
    const stamp = (): Version => {
      const version = ticket.claimVersion(clock.stamp());
      if (version === undefined) throw stampOutOfOrder;
      return version;
    };
    const orderedClock: WriteTime = { stamp, deadlineAfter: (ttlMs) => clock.deadlineAfter(ttlMs) };
    const request = new WriteRequest(orderedClock, route, write, lastWriteWins);
    const quorum = `${route.needed} ${write.sloppy}`;
    const terms = { groups: eventualGroups, bytes: request.bytes, blindKind: kindOf(write.value), quorum };
    const send = (): Promise<WriteResult> => this.#run(request);
    return ticket.run(this.#callContext, terms, send).catch((error: unknown) => {
      if (error !== stampOutOfOrder) throw error;
      return ticket.runAgain(this.#callContext, terms, send);
    });
  }

  /** The time to live is explicit, so that every attempt has the same deadline even if the keyspace's default changes. */
  #withExpiry({ contentType, bytes, deadline }: EncodedValue, options: SetOptions, route: Route): EncodedValue {
    const expiresAt = expiresAtMs(options);
    if (expiresAt === undefined) {
      const ttlMs = options.ttlMs === undefined || options.ttlMs === null ? route.ttlMs : checkedTtl(options.ttlMs);
      return { contentType, bytes, deadline, ttlMs };
    }
    const shifted = this.#deadlineAt(expiresAt);
    // Send a time to live together with the deadline. Otherwise the node would apply the keyspace's default.
    const ttlMs = Math.max(1, shifted - this.#dependencies.clock.stamp().ms);
    return { contentType, bytes, deadline: shifted, ttlMs };
  }

  #deadlineAt(expiresAt: number): number {
    const { clock, ports } = this.#dependencies;
    const offsetMs = ports.dateOffsetMs?.() ?? 0;
    refuseSeconds(expiresAt, () => clock.stamp().ms - offsetMs);
    return expiresAt + offsetMs;
  }

  #runInOrder<Result>(request: Request<Result>, groups: OrderTerms['groups']): Promise<Result> {
    return this.inOrder({ groups, bytes: request.bytes }, () => this.#run(request));
  }

  /**
   * Finds the nodes for a request. It refuses a sloppy request in a strong keyspace or one with siblings, where only
   * owners count.
   * @throws KvError NOT_SUPPORTED, and as {@link TopologyView.route}
   */
  #route(key: Uint8Array, quorum: RequestedQuorum, { sloppy }: CallOptions): Route {
    const route = this.#dependencies.topology().route(this.keyspace, key, quorum);
    const { mode, conflict, keyspaceId } = route;
    if (keyspaceId !== (this.#keyspaceId ??= keyspaceId)) {
      throw new KeyspaceGone(this.#keyspaceId, new KvError('UNKNOWN_KEYSPACE', 'another keyspace has taken the name'));
    }
    if (sloppy !== true || (mode === 'eventual' && conflict !== 'siblings')) return route;
    const why = `keyspace ${this.keyspace} ${mode === 'strong' ? 'is strong' : 'has siblings'}`;
    throw new KvError('NOT_SUPPORTED', `${why}, so a request cannot be sloppy`);
  }

  #read<Result>(message: Message, judge: Judge<Result>, to: Route, rules?: RetryRules): Promise<Result> {
    return this.#run({ kind: 'read', to, bytes: 0, judge, rules, message: () => message });
  }

  #run<Result>(request: Request<Result>): Promise<Result> {
    return this.#dependencies.run(request, this.#callContext);
  }
}

const stored = (answer: ChangeAnswer): WriteResult => writtenBy(answer, false);
const deleted = (answer: ChangeAnswer): WriteResult => writtenBy(answer, true);

function sloppyIn({ sloppy }: CallOptions): { sloppy?: boolean } {
  return sloppy === undefined ? {} : { sloppy };
}
