/**
 * Wires the parts of a client together, and keeps its topology. It fetches the topology from any node, and again when
 * it seems stale.
 */
import { HedgeBudget, type Stamp, type Version } from '@kv/quorum';
import {
  Alarm,
  type FrameHeader,
  type Hello,
  type KeyspaceChange,
  type Message,
  negotiate,
  type TopologyState,
  uuidFromBytes,
} from '@kv/wire';
import { anyClusterId, changeIdAt } from '@kv/wire/internal';
import type { LockDependencies } from '../locks/lock-key.ts';
import { KeyQueues, type KeyQueuesDependencies, type Ticket } from '../operations/key-queues.ts';
import { KeyspaceCall, type KeyspaceCallDependencies } from '../operations/keyspace-call.ts';
import { checkChange } from '../operations/keyspace-change.ts';
import { judgeChange } from '../operations/verdict.ts';
import { KeyWatches, type WatchDependencies } from '../operations/watch.ts';
import { CallClock, within } from '../routing/call-context.ts';
import { ClockCheck } from '../routing/clock-check.ts';
import { makeContact, tryEachOnce } from '../routing/first-contact.ts';
import type { QuickReplicas } from '../routing/hedge.ts';
import type { Home } from '../routing/home.ts';
import { KeyspaceSeeker } from '../routing/keyspace-seeker.ts';
import { LazyContact } from '../routing/lazy-contact.ts';
import type { NodeShares } from '../routing/node-shares.ts';
import type { Place } from '../routing/placement.ts';
import { runDirectlyIfPossible } from '../routing/direct-get.ts';
import { type RequestDriverDependencies, runRequest } from '../routing/request-driver.ts';
import { RequestOutcome } from '../routing/request-outcome.ts';
import type { QueuePorts } from '../routing/queue-wait.ts';
import { SendQueue } from '../routing/send-queue.ts';
import {
  type Fetched,
  type FetchOptions,
  fetchTopology,
  type TopologyFetchDependencies,
} from '../routing/topology-fetch.ts';
import { type ClusterInfo, TopologyView } from '../routing/topology-view.ts';
import { WriteClock } from '../routing/write-clock.ts';
import type { Trail } from '../telemetry/call-trail.ts';
import { Observers } from '../telemetry/observer.ts';
import { helloOf } from '../transport/client-hello.ts';
import type { Compression } from '../transport/compression.ts';
import { Peers } from '../transport/peers.ts';
import type { ClientPorts, Transport } from '../transport/ports.ts';
import type { RequestPages } from '../transport/request-pages.ts';
import { type NodeClock, OtherCluster } from '../transport/session.ts';
import { defaultTimeoutMs, isPrivate, type Target } from '../transport/target.ts';
import { conditionIn } from '../values/conditions.ts';
import { atCaller, closedError, KvError } from '../values/errors.ts';
import type { Key } from '../values/key.ts';
import { checkOptions } from '../values/option-names.ts';
import { type CallOptions, type CallTime, callTimeOf, type Conditions } from '../values/options.ts';
import { CallTracker, type ClusterView, type TrackedCall } from './calls.ts';

type ChangedCluster = ClusterInfo & { readonly behind: readonly string[] };

/** The parts that differ between the builds for Node and for the web. */
interface BuildParts extends ReplacedParts {
  readonly place: Place;
  readonly quick?: QuickReplicas;
  readonly compression?: Compression | undefined;
  readonly Home?: typeof Home;
  readonly Shares?: typeof NodeShares;
  readonly Pages?: typeof RequestPages;
}

/** The simulator replaces these classes to plant bugs. */
export interface ReplacedParts {
  readonly Queue?: typeof SendQueue;
  readonly Outcome?: typeof RequestOutcome;
  readonly Check?: typeof ClockCheck;
}

/** The minimum time between two background fetches of the topology. */
const refreshEveryMs = 1000;
/**
 * The share of requests that may hedge. Higher: more calls survive nodes that often stall. Lower: an overloaded cluster
 * gets less extra load. The nodes hedge within budgets of their own, and the extra requests of both add up.
 */
const hedgedShare = 0.02;
/**
 * The maximum number of hedges in one burst. It is far below the initial send limit, because a burst of calls can make all nodes seem
 * unresponsive, and hedges would then repeat the work. Further requests at a frozen node hedge once the next node has answered a ping.
 */
const maxHedgeBurst = 10;
/** If a node has not told the time this long after the usual round trip, the client asks the next node too. */
const timeWithinMs = 100;
const maxAskedForTime = 3;

export class Cluster implements ClusterView {
  readonly observers: Observers = new Observers();
  readonly calls: CallTracker;
  /** The dependencies of watches, and of other requests that belong to no call of a keyspace. */
  readonly watching: WatchDependencies & RequestDriverDependencies & { readonly clock: WriteClock };
  readonly locking: LockDependencies;
  readonly #closed: AbortController;
  /** The watches of single keys, by keyspace name. */
  readonly #watches = new Map<string, KeyWatches>();
  readonly dateOffsetMs: ClientPorts['dateOffsetMs'];
  readonly #ports: ClientPorts;
  readonly #target: Target;
  readonly #place: Place;
  readonly #peers: Peers;
  readonly #clock: WriteClock;
  readonly #callClock: CallClock;
  readonly #queue: SendQueue;
  /** Locks have their own queue, so that a renewal never waits behind the work of its holder. */
  readonly #lockQueue: SendQueue;
  readonly #writes: KeyQueues;
  readonly #hello: Hello;
  /**
   * The founding id that nodes send in their hello. It detects a cluster that was bootstrapped again, which keeps its cluster id but gets a
   * new founding id.
   */
  #founding: string | undefined;
  readonly #home: Home | undefined;
  #topology: TopologyView | undefined;
  /**
   * True if, since the last fetch, a node was lost or another member answered at its address. The node may have a new address, so the
   * topology must be fetched again.
   */
  #isStale = false;
  /** The last node that sent a frame with a newer epoch than the client's topology. */
  #ahead: { readonly address: string; readonly epoch: number } | undefined;
  #refreshedAt = Number.NEGATIVE_INFINITY;
  readonly #fetching: TopologyFetchDependencies;
  readonly #contact: LazyContact;
  readonly #seeker: KeyspaceSeeker;
  readonly #requests: RequestDriverDependencies & { readonly clock: WriteClock };
  readonly #callDependencies: KeyspaceCallDependencies;
  readonly #lockCallDependencies: KeyspaceCallDependencies;

  constructor(ports: ClientPorts, target: Target, parts: BuildParts) {
    const { place, quick, compression, Queue = SendQueue, Outcome = RequestOutcome, Check = ClockCheck } = parts;
    const drawId = (): string => ports.random.bytes(16).toHex();
    this.#ports = ports;
    this.dateOffsetMs = ports.dateOffsetMs;
    this.#target = target;
    this.#place = place;
    this.calls = new CallTracker(ports, this.observers, target.tracer);
    this.#clock = new WriteClock(ports.writeClock ?? ports.clock, drawId);
    this.#hello = helloOf(uuidFromBytes(ports.random.bytes(16)));
    this.#closed = new AbortController();
    const timeoutMs = target.timeoutMs ?? defaultTimeoutMs;
    this.#contact = new LazyContact({
      ...{ ports, seeds: target.nodes, closed: this.#closed.signal },
      attempt: (leftMs) =>
        tryEachOnce(ports, target.nodes, Math.min(timeoutMs, leftMs), (address) => this.#fetch(address)),
    });
    this.#seeker = new KeyspaceSeeker({
      ...{ ports, seeds: target.nodes, topology: () => this.topology },
      isConnected: () => this.#topology !== undefined,
      ahead: () =>
        this.#ahead !== undefined && this.#ahead.epoch > this.topology.epoch ? this.#ahead.address : undefined,
      connect: (call) => this.#contact.make(call),
      isClosed: () => this.#peers.isClosed,
      fetchTopology: (address, options) => this.#fetch(address, options),
      replaced: (tried) => this.#replaced(tried),
    });
    const queuePorts: QueuePorts = {
      clock: ports.clock,
      timers: ports.timers,
      heardAt: () => this.#peers.heardAt,
      outage: () => this.#peers.outage(),
      settledAt: () => Math.max(this.#queue.settledAt, this.#lockQueue.settledAt),
    };
    this.#callClock = new CallClock(ports, timeoutMs);
    const isStrong = (name: string): boolean => this.topology.keyspace(name).mode === 'strong';
    const boundLatency = (ms: number): (() => void) => this.#queue.boundLatency(ms);
    this.locking = { ports, timeoutMs, closed: this.#closed.signal, isStrong, boundLatency };
    this.#queue = new Queue(queuePorts, parts.Shares && new parts.Shares(() => this.topology));
    this.#lockQueue = new SendQueue(queuePorts);
    const ordering: KeyQueuesDependencies = {
      ports: queuePorts,
      sendQueue: this.#queue,
      run: (request, call) => runRequest(this.#requests, request, call),
    };
    this.#writes = new KeyQueues(ordering);
    this.#callDependencies = {
      ...{ ports, clock: this.#clock, topology: () => this.topology, seeker: this.#seeker },
      updates: new KeyQueues(ordering),
      run: (request, call) =>
        ports.getDirectly === undefined || this.#closed.signal.aborted
          ? runRequest(this.#requests, request, call)
          : runDirectlyIfPossible(this.#requests, request, call),
    };
    const { clock, timers, random } = ports;
    const transport: Transport = { open: (address, handlers) => ports.transport.open(address, handlers, target.tls) };
    const linked: ClientPorts = { clock, timers, random, transport };
    this.#peers = new Peers(linked, {
      hello: (address) => {
        // Without TLS, send the token only to a private address. The topology may name nodes on other machines, and the token could be
        // intercepted on the way.
        const isSafe = target.tls !== undefined || isPrivate(address);
        const authentication = new TextEncoder().encode(isSafe ? target.token?.() : undefined);
        const codecs = compression?.codecsAt(address) ?? [];
        return { ...this.#hello, clusterId: this.#topology?.clusterId ?? anyClusterId, authentication, codecs };
      },
      Speed: quick?.Speed,
      Pages: parts.Pages,
      checkHello: (theirs, address) => this.#checkHello(theirs, address),
      heard: ({ address }, header, clock) => this.#heard(address, header, clock),
      lost: () => (this.#isStale = true),
      avoided: (address, reason) => this.#reportNode(address, reason),
    });
    const stamp = (): Stamp => this.#clock.latest;
    const learn = (state: TopologyState): void => this.#learn(state);
    this.#fetching = { timers, peers: this.#peers, stamp, learn };
    this.#home = parts.Home && new parts.Home({ ports, target, ...this.#fetching });
    this.#requests = {
      ...{ ports, alarm: new Alarm(ports), queue: this.#queue, peers: this.#peers, clock: this.#clock },
      entry: new Check({
        ports,
        clock: this.#clock,
        ask: () => this.#askForTime(),
        enter: (queued) => this.#queue.enter(queued),
      }),
      Outcome,
      quick,
      compression,
      hedges: new HedgeBudget(hedgedShare, maxHedgeBurst),
      topology: this.#callDependencies.topology,
      seeds: target.nodes,
      replaced: (tried) => this.#replaced(tried),
    };
    const lockRequests = { ...this.#requests, queue: this.#lockQueue, entry: this.#lockQueue };
    this.#lockCallDependencies = {
      ...this.#callDependencies,
      // Let the node compute a lock's expiry time. The client's estimate of the node's clock may be behind, so the lock would expire early.
      clock: { stamp: () => this.#clock.stamp(), nowMs: () => this.#clock.nowMs(), deadlineAfter: () => undefined },
      run: (request, call) => runRequest(lockRequests, request, call),
    };
    this.watching = {
      home: this.#home,
      ...this.#requests,
      seeker: this.#seeker,
      topology: () => this.topology,
      stamp,
      nowMs: () => this.#clock.nowMs(),
      observed: (version) => this.observed(version),
    };
  }

  /** @throws KvError NOT_READY until the client has connected */
  get topology(): TopologyView {
    if (this.#topology !== undefined) return this.#topology;
    throw new KvError('NOT_READY', 'the client has not connected yet: await a call first, such as keyspaces.list()');
  }

  /**
   * Learns the topology from the first node that answers.
   * @throws KvError UNREACHABLE, UNAUTHENTICATED or MEMBERS_TOO_OLD, naming every address that was tried
   */
  async connect(): Promise<void> {
    try {
      await makeContact(this.#ports, this.#target, (address, withinMs) => this.#fetch(address, { withinMs }));
    } catch (error) {
      this.close();
      throw atCaller(error);
    }
  }

  /** As {@link ClientPorts.warn}. */
  warn(code: string, message: string): void {
    this.#ports.warn?.(code, message);
  }

  /** Begins a call in a keyspace, and starts its timeout. @throws KvError INVALID_TIMEOUT, ABORTED */
  beginCall(
    keyspace: string,
    options: CallTime,
    traceparent: string | undefined,
    trail: Trail | undefined,
    isForLock = false,
  ): KeyspaceCall {
    const dependencies = isForLock ? this.#lockCallDependencies : this.#callDependencies;
    return new KeyspaceCall(dependencies, keyspace, this.#callClock.begin(options, traceparent, trail));
  }

  refusalFor(kind: 'read' | 'write', options: CallTime, keyspace: string, key?: Key): Promise<void> | undefined {
    return this.#queue.refusalFor(kind, options, keyspace, key);
  }

  hasSpareRoom(keyspace: string): boolean {
    if (this.#topology?.idOf(keyspace) === undefined) return false;
    const { mode, conflict } = this.#topology.keyspace(keyspace);
    return mode === 'eventual' && conflict === 'last-write-wins' && this.#queue.hasSpareRoom;
  }

  ticketFor(keyspace: string, keys: readonly Uint8Array[]): Ticket | undefined {
    return this.#writes.take(keyspace, keys);
  }

  /**
   * Creates, alters, renames or drops a keyspace. `behind` names the members that have not confirmed the change.
   * @throws KvError
   */
  async changeKeyspace(change: KeyspaceChange, options: CallOptions): Promise<ChangedCluster> {
    const operation = `${change.kind}Keyspace` as const;
    const call: TrackedCall = { operation, keyspace: change.name, startedAt: 0, span: undefined };
    this.calls.admit(options);
    this.calls.prepare(() => call);
    let error: unknown;
    try {
      this.calls.begin(call);
      return await this.#changeKeyspace(change, options, call.trail);
    } catch (thrown) {
      error = atCaller(thrown);
      throw error;
    } finally {
      this.calls.ended(call, error);
    }
  }

  async #changeKeyspace(
    change: KeyspaceChange,
    options: CallOptions & Conditions,
    trail: Trail | undefined,
  ): Promise<ChangedCluster> {
    checkOptions(options);
    const condition = conditionIn(options);
    if (condition === 'ifMatch' || (condition === 'ifAbsent' && change.kind !== 'create')) {
      throw new KvError('NOT_SUPPORTED', `a keyspace has no version, so its change cannot have ${condition}`, {
        outcome: 'rejected',
      });
    }
    checkChange(change);
    const call = this.#callClock.begin(callTimeOf(options), undefined, trail);
    if (this.#topology === undefined) await this.#contact.make(call).catch(rejected);
    const message = (): Message => {
      const id = changeIdAt(this.#clock.stamp().ms, this.#ports.random.bytes(16).toHex());
      return { type: 'change-keyspace', id, change };
    };
    const request = { kind: 'write', to: this.topology.anywhere, message, bytes: 0, judge: judgeChange } as const;
    const { topology, behind } = await this.#callDependencies.run(request, call);
    this.#learn(topology);
    const names = new Map(topology.members.map(({ id, name }) => [id, name]));
    return { ...this.topology.info, behind: behind.map((id) => names.get(id) ?? id) };
  }

  /** Fetches the topology again, and returns it with the copies by data centre. @throws KvError UNREACHABLE, CLUSTER_REPLACED */
  async refresh(options: CallOptions): Promise<TopologyState> {
    checkOptions(options);
    const call = this.#callClock.begin(callTimeOf(options));
    try {
      if (this.#topology === undefined) await this.#contact.make(call);
      return await within(call, this.#ports, { waited: this.#refreshFromAny(), question: 'with the topology' });
    } catch (error) {
      throw atCaller(error);
    }
  }

  watchesIn(keyspace: string): KeyWatches {
    const watches = this.#watches.get(keyspace) ?? new KeyWatches(this.watching, keyspace);
    this.#watches.set(keyspace, watches);
    return watches;
  }

  /** Makes all later stamps of this client higher than this version. */
  observed(version: Version): void {
    this.#clock.observed(version);
  }

  /** Fails the requests in flight. Idempotent. */
  close(): void {
    this.#closed.abort();
    this.#peers.close();
    this.#queue.close();
    this.#lockQueue.close();
  }

  /** Returns all addresses, beginning with those that will probably answer first. */
  #anyNode(): readonly string[] {
    const known = this.topology.addresses;
    const open = known.filter((address) => this.#peers.at(address).isOpen);
    return this.#peers.bestFirst([...new Set([...open, ...this.#target.nodes, ...known])]);
  }

  /** Each answer carries the node's clock, and a node answers a request for the topology at once. The topology itself is not needed. */
  async #askForTime(): Promise<void> {
    const addresses = this.#anyNode().slice(0, maxAskedForTime);
    const withinMs = addresses.length * (timeWithinMs + this.#peers.quickestMs);
    const fetching = { ...this.#fetching, learn: () => undefined };
    const { clock, timers, random } = this.#ports;
    // These ports cannot look up host names, so the question does not wait for DNS if its link is open.
    const ports = { clock, timers, random, transport: {} };
    await tryEachOnce(ports, addresses, withinMs, (address) => fetchTopology(fetching, address)).catch(() => undefined);
  }

  async #refreshFromAny(): Promise<TopologyState> {
    const peers = this.#peers;
    const addresses = this.#anyNode();
    const failures: string[] = [];
    for (const address of addresses) {
      const fetched = await this.#fetch(address, { spread: true });
      if (fetched.failure === undefined) return fetched.state;
      failures.push(`${address} (${fetched.failure})`);
    }
    if (peers.isClosed) throw closedError();
    const unreachable = new KvError('UNREACHABLE', `no node answered with the topology: ${failures.join(', ')}`);
    throw this.#replaced(() => addresses) ?? unreachable;
  }

  #reportNode(address: string, reason: string | undefined): void {
    this.#home?.review();
    const node = { address, name: this.#topology?.nameAt(address) };
    if (reason === undefined) this.observers.notify('nodeFound', node);
    else this.observers.notify('nodeLost', { ...node, reason });
  }

  #checkHello(theirs: Hello, address: string): void {
    negotiate(this.#hello, theirs);
    const expected = this.#topology?.clusterId ?? theirs.clusterId;
    if (theirs.clusterId !== expected) {
      throw new OtherCluster(`needed a node of cluster ${expected}, got one of ${theirs.clusterId}`);
    }
    this.#checkFounding(theirs.authentication.toHex());
    this.#home?.greeted(address, theirs.nodeId);
    // A change of address does not raise the epoch, so this is the only sign that the address now belongs to another member.
    this.#isStale ||=
      this.#topology?.info.members.some((each) => each.address === address && each.id !== theirs.nodeId) === true;
  }

  /** @param founding empty if the hello of the node has no founding id */
  #checkFounding(founding: string): void {
    if (founding === '') return;
    if (this.#topology === undefined || this.#founding === undefined) this.#founding = founding;
    if (founding !== this.#founding) throw new OtherCluster('its cluster has the same id, but was bootstrapped again');
  }

  #heard(address: string, { stamp, epoch }: FrameHeader, clock: NodeClock | undefined): void {
    this.#clock.heard(stamp, clock);
    if (this.#topology === undefined) return;
    this.#home?.heard();
    if (epoch > this.#topology.epoch) this.#ahead = { address, epoch };
    if (this.#isStale || epoch > this.#topology.epoch) this.#refreshSoon();
  }

  /** Fetches the topology in the background, over any open session. */
  #refreshSoon(): void {
    const now = this.#ports.clock.monotonicMs();
    const session = this.#peers.anyOpen();
    if (session === undefined || now < this.#refreshedAt + refreshEveryMs) return;
    this.#refreshedAt = now;
    this.#isStale = false;
    void this.#fetch(session.address);
  }

  #fetch(address: string, options?: FetchOptions): Promise<Fetched> {
    return fetchTopology(this.#fetching, address, options);
  }

  #replaced(tried: () => readonly string[]): KvError | undefined {
    const address = this.#peers.foreignSeed(this.#target.nodes, tried);
    if (address === undefined) return undefined;
    const found = `another cluster answers at ${address}, and no node of cluster ${this.topology.clusterId} does`;
    return new KvError(
      'CLUSTER_REPLACED',
      `${found}: if the cluster was recreated, close this client and connect again`,
    );
  }

  /** @throws RingError if the owners in the topology do not form a valid ring */
  #learn(state: TopologyState): void {
    if (this.#topology !== undefined && state.epoch < this.#topology.epoch) return;
    this.#topology = new TopologyView(
      state,
      this.#place(state, this.#target.nodes, this.#home?.centreIn(state), this.#home?.rack),
      this.#ports.fitQuorum,
    );
    this.#peers.keepOnly([...this.#target.nodes, ...state.members.map(({ address }) => address)]);
    for (const [keyspace, { isIdle }] of this.#watches) {
      if (isIdle && !state.keyspaces.some(({ name }) => name === keyspace)) this.#watches.delete(keyspace);
    }
  }
}

/** Rethrows the error with the outcome `rejected`, because a write that fails before it is sent has changed nothing. */
function rejected(error: unknown): never {
  throw atCaller(error, 'rejected');
}
