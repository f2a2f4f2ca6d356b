/**
 * A cluster as a client knows it: the topology, fetched from any node and again when it seems out of date, and requests
 * that are carried to its nodes.
 */
import { HedgeBudget, type Stamp, type Version } from '@kv/quorum';
import {
  Alarm,
  anyClusterId,
  changeIdAt,
  type FrameHeader,
  type Hello,
  type KeyspaceChange,
  type Message,
  negotiate,
  type TopologyState,
  uuidFromBytes,
} from '@kv/wire';
import { CallClock, within } from './call.ts';
import { Calls, type WatchedCall } from './calls.ts';
import type { ClusterInfo } from './client.ts';
import { helloOf, hex } from './client-hello.ts';
import { conditionIn } from './conditions.ts';
import { atCaller, closedError, KvError } from './errors.ts';
import { makeContact } from './first-contact.ts';
import { KeyTurns, type Turn } from './key-turns.ts';
import { KeyspaceCall, type KeyspaceCallDependencies } from './keyspace-call.ts';
import { checkChange } from './keyspace-change.ts';
import { KeyspaceSeeker } from './keyspace-seeker.ts';
import { Observers } from './observer.ts';
import { checkOptions } from './option-names.ts';
import type { CallOptions, Conditions } from './options.ts';
import type { ClientPorts, Transport } from './ports.ts';
import { type RequestRunDependencies, runRequest } from './request-run.ts';
import { SendQueue } from './send-queue.ts';
import { OtherCluster } from './session.ts';
import { Sessions } from './sessions.ts';
import { isOnThisMachine, type Target } from './target.ts';
import { type Fetched, type FetchOptions, fetchTopology } from './topology-fetch.ts';
import { TopologyView } from './topology-view.ts';
import { judgeChange } from './verdict.ts';
import { type ToldClock, WriteClock } from './write-clock.ts';

type ChangedCluster = ClusterInfo & { readonly behind: readonly string[] };

/** The members of the cluster that a keyspace uses. */
export type ClusterView = Pick<Cluster, 'calls' | 'inside' | 'met' | 'turnOf' | 'warn'>;

const defaultTimeoutMs = 5000;
/** How often the topology is fetched at most while nodes come and go. */
const refreshEveryMs = 1000;
/** Higher: more calls ride out nodes that are silent again and again. Lower: a cluster with too much to do gets less on top. */
const hedgedShare = 0.05;
/** What a node that falls silent has of the calls of a busy client. */
const mostHedgesAtOnce = 100;

export class Cluster {
  readonly observers: Observers = new Observers();
  readonly calls: Calls;
  readonly #ports: ClientPorts;
  readonly #target: Target;
  readonly #sessions: Sessions;
  readonly #clock: WriteClock;
  readonly #callClock: CallClock;
  readonly #queue: SendQueue;
  readonly #writes: KeyTurns;
  readonly #hello: Hello;
  /** The founding id that nodes name in their hello. A cluster that is founded again on empty disks keeps its id, but not this one. */
  #founding: string | undefined;
  /** Id of the node that answered first. */
  #first: string | undefined;
  /** Where that node was: it is taken to be the client's data centre, also once the node has left. */
  #home: string | undefined;
  #topology: TopologyView | undefined;
  /** Since the topology was fetched, a node was lost or another one answered in its place: it may have moved. */
  #isStale = false;
  #refreshedAt = Number.NEGATIVE_INFINITY;
  readonly #seeker: KeyspaceSeeker;
  readonly #requests: RequestRunDependencies;
  /** What calls in keyspaces need of this. */
  readonly #inside: KeyspaceCallDependencies;

  constructor(ports: ClientPorts, target: Target) {
    const drawId = (): string => hex(ports.random.bytes(16));
    this.#ports = ports;
    this.#target = target;
    this.calls = new Calls(ports, this.observers, target.tracer);
    this.#clock = new WriteClock(ports.clock, drawId);
    this.#hello = helloOf(uuidFromBytes(ports.random.bytes(16)));
    this.#seeker = new KeyspaceSeeker({
      ...{ ports, seeds: target.nodes, topology: () => this.topology },
      isClosed: () => this.#sessions.isClosed,
      fetchTopology: (address, options) => this.#fetch(address, options),
      replaced: (tried) => this.#replaced(tried),
    });
    const turnPorts = { clock: ports.clock, timers: ports.timers, heardAt: () => this.#sessions.heardAt };
    this.#callClock = new CallClock(ports, target.timeoutMs ?? defaultTimeoutMs);
    this.#queue = new SendQueue(turnPorts);
    this.#writes = new KeyTurns(turnPorts);
    this.#inside = {
      ...{ ports, clock: this.#clock, topology: () => this.topology, seeker: this.#seeker },
      updates: new KeyTurns(turnPorts),
      run: (request, call) => runRequest(this.#requests, request, call),
    };
    const { clock, timers, random } = ports;
    const transport: Transport = { open: (address, handlers) => ports.transport.open(address, handlers, target.tls) };
    const linked: ClientPorts = { clock, timers, random, transport };
    this.#sessions = new Sessions(linked, {
      hello: (address) => {
        // The topology may name nodes on other machines. Without TLS, others could read the token on its way there.
        const isPrivate = target.tls !== undefined || isOnThisMachine(address);
        const authentication = new TextEncoder().encode(isPrivate ? target.token?.() : undefined);
        return { ...this.#hello, clusterId: this.#topology?.clusterId ?? anyClusterId, authentication };
      },
      checkHello: (theirs, address) => this.#checkHello(theirs, address),
      heard: (header, clock) => this.#heard(header, clock),
      lost: () => (this.#isStale = true),
      avoided: (address, reason) => this.#tellOfNode(address, reason),
    });
    this.#requests = {
      ...{ ports, alarm: new Alarm(ports), queue: this.#queue, sessions: this.#sessions, clock: this.#clock },
      hedges: new HedgeBudget(hedgedShare, mostHedgesAtOnce),
      topology: this.#inside.topology,
      seeds: target.nodes,
      replaced: (tried) => this.#replaced(tried),
    };
  }

  /** What is known of the cluster. Only after {@link connect}. */
  get topology(): TopologyView {
    if (this.#topology === undefined) throw new KvError('CLOSED', 'the client is not connected');
    return this.#topology;
  }

  /**
   * Learns the topology from the first node that answers.
   * @throws KvError UNREACHABLE or UNAUTHENTICATED, naming every address that was tried
   */
  async connect(): Promise<void> {
    try {
      await makeContact(this.#ports, this.#target, (address, withinMs) => this.#fetch(address, { withinMs }));
    } catch (error) {
      this.close();
      throw error;
    }
  }

  /** As {@link ClientPorts.warn}. */
  warn(code: string, message: string): void {
    this.#ports.warn?.(code, message);
  }

  /** Begins a call in a keyspace: its time starts here. @throws KvError INVALID_TIMEOUT, ABORTED */
  inside(keyspace: string, options: CallOptions, traceparent: string | undefined): KeyspaceCall {
    return new KeyspaceCall(this.#inside, keyspace, this.#callClock.begin(options, traceparent));
  }

  /**
   * The place of a write among those to its key; undefined where it is sent at once and no other one waits.
   * @param mayWait it may not be sent at once
   */
  turnOf(keyspace: string, key: Uint8Array, mayWait: boolean): Turn | undefined {
    const isHeld = mayWait || this.topology.idOf(keyspace) === undefined;
    return isHeld || this.#writes.areTaken ? this.#writes.take(keyspace, key) : undefined;
  }

  /** Has the keyspaces changed. `behind`: names of the members that are not known to go by it yet. @throws KvError */
  async changeKeyspace(change: KeyspaceChange, options: CallOptions): Promise<ChangedCluster> {
    const operation = `${change.kind}Keyspace` as const;
    const call: WatchedCall = { operation, keyspace: change.name, startedAt: 0, span: undefined };
    this.calls.prepare(() => call);
    let error: unknown;
    try {
      this.calls.begin(call);
      return await this.#changeKeyspace(change, options);
    } catch (thrown) {
      error = atCaller(thrown);
      throw error;
    } finally {
      this.calls.ended(call, error);
    }
  }

  async #changeKeyspace(change: KeyspaceChange, options: CallOptions & Conditions): Promise<ChangedCluster> {
    checkOptions(options);
    const condition = conditionIn(options);
    if (condition === 'ifMatch' || (condition === 'ifAbsent' && change.kind !== 'create')) {
      throw new KvError('NOT_SUPPORTED', `a keyspace has no version, so its change cannot have ${condition}`, {
        outcome: 'rejected',
      });
    }
    checkChange(change);
    const call = this.#callClock.begin(options);
    const message = (): Message => {
      const id = changeIdAt(this.#clock.stamp().ms, hex(this.#ports.random.bytes(16)));
      return { type: 'change-keyspace', id, change };
    };
    const request = { kind: 'write', to: this.topology.anywhere, message, bytes: 0, judge: judgeChange } as const;
    const { topology, behind } = await this.#inside.run(request, call);
    this.#learn(topology);
    const names = new Map(topology.members.map(({ id, name }) => [id, name]));
    return { ...this.topology.info, behind: behind.map((id) => names.get(id) ?? id) };
  }

  /** Fetches the topology again, and returns it with the copies by data centre. @throws KvError UNREACHABLE, CLUSTER_REPLACED */
  async refresh(options: CallOptions): Promise<TopologyState> {
    checkOptions(options);
    const call = this.#callClock.begin(options);
    try {
      return await within(call, this.#ports, { waited: this.#refreshFromAny(), question: 'what the cluster is' });
    } catch (error) {
      throw atCaller(error);
    }
  }

  /** What is stamped from now on comes after this version. */
  met(version: Version): void {
    this.#clock.met(version);
  }

  /** Requests under way fail. Idempotent. */
  close(): void {
    this.#sessions.close();
    this.#queue.close();
  }

  async #refreshFromAny(): Promise<TopologyState> {
    const sessions = this.#sessions;
    const known = this.topology.addresses;
    const open = known.filter((address) => sessions.isOpen(address));
    const addresses = sessions.bestFirst([...new Set([...open, ...this.#target.nodes, ...known])]);
    const failures: string[] = [];
    for (const address of addresses) {
      const fetched = await this.#fetch(address, { spread: true });
      if (fetched.failure === undefined) return fetched.state;
      failures.push(`${address} (${fetched.failure})`);
    }
    if (sessions.isClosed) throw closedError();
    const unreachable = new KvError('UNREACHABLE', `no node answered with the topology: ${failures.join(', ')}`);
    throw this.#replaced(() => addresses) ?? unreachable;
  }

  #tellOfNode(address: string, reason: string | undefined): void {
    const node = { address, name: this.#topology?.nameAt(address) };
    if (reason === undefined) this.observers.tell('nodeFound', node);
    else this.observers.tell('nodeLost', { ...node, reason });
  }

  #checkHello(theirs: Hello, address: string): void {
    negotiate(this.#hello, theirs);
    const expected = this.#topology?.clusterId ?? theirs.clusterId;
    if (theirs.clusterId !== expected) {
      throw new OtherCluster(`needed a node of cluster ${expected}, got one of ${theirs.clusterId}`);
    }
    this.#checkFounding(hex(theirs.authentication));
    this.#first ??= theirs.nodeId;
    // A move raises no epoch, so nothing else tells that another member has this address now.
    this.#isStale ||=
      this.#topology?.info.members.some((each) => each.address === address && each.id !== theirs.nodeId) === true;
  }

  /** @param founding empty if the node names none */
  #checkFounding(founding: string): void {
    if (founding === '') return;
    if (this.#topology === undefined || this.#founding === undefined) this.#founding = founding;
    if (founding !== this.#founding) throw new OtherCluster('its cluster has the same id, but was founded again');
  }

  #heard({ stamp, epoch }: FrameHeader, clock: ToldClock | undefined): void {
    this.#clock.heard(stamp, clock);
    if (this.#topology !== undefined && (this.#isStale || epoch > this.#topology.epoch)) this.#refreshSoon();
  }

  /** Fetches the topology again, from whoever is there. */
  #refreshSoon(): void {
    const now = this.#ports.clock.monotonicMs();
    const session = this.#sessions.anyOpen();
    if (session === undefined || now < this.#refreshedAt + refreshEveryMs) return;
    this.#refreshedAt = now;
    this.#isStale = false;
    void this.#fetch(session.address);
  }

  #fetch(address: string, options?: FetchOptions): Promise<Fetched> {
    const { timers } = this.#ports;
    const stamp = (): Stamp => this.#clock.latest;
    const learn = (state: TopologyState): void => this.#learn(state);
    return fetchTopology({ timers, sessions: this.#sessions, stamp, learn }, address, options);
  }

  #replaced(tried: () => readonly string[]): KvError | undefined {
    const address = this.#sessions.foreignSeed(this.#target.nodes, tried);
    if (address === undefined) return undefined;
    const found = `another cluster answers at ${address}, and no node of cluster ${this.topology.clusterId} does`;
    return new KvError(
      'CLUSTER_REPLACED',
      `${found}: if the cluster was made anew, close this client and connect again`,
    );
  }

  /** @throws RingError when the owners are not those of a ring */
  #learn(state: TopologyState): void {
    if (this.#topology !== undefined && state.epoch < this.#topology.epoch) return;
    this.#home ??= state.members.find(({ id }) => id === this.#first)?.dataCentre;
    this.#topology = new TopologyView(state, this.#target.nodes, this.#home);
  }
}
