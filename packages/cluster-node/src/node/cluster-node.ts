/**
 * One member of a cluster: storage, replica, coordinator and membership put together over the ports, and the frames that come in handed
 * to the one that they are for. It has no socket, no clock and no globals of its own, so the simulator runs exactly what production runs.
 */
import { decodeTraced, type Hello, type TracedFrame } from '@kv/wire';
import type { Durations } from '../base/count-requests.ts';
import type { Counters } from '../base/counters.ts';
import { ClusterNodeError } from '../base/errors.ts';
import type { ClusterNodePorts, Timer } from '../base/ports.ts';
import type {
  ChangeRequest,
  ChangeResult,
  DeleteRequest,
  GetRequest,
  GetResult,
  PutRequest,
  PutResult,
} from '../base/requests.ts';
import type { TopologyChangeResult } from '../cluster/consensus/topology-changer.ts';
import type { Refreshed } from '../cluster/consensus/topology-follower.ts';
import { changeKeyspaces, type KeyspaceChangeRequest } from '../cluster/consensus/topology-service.ts';
import type { PlacedTopology } from '../cluster/topology/topology.ts';
import type { Refused } from '../coordinator/request/request-driver.ts';
import type { ScanRequest, ScanResult } from '../coordinator/scan/scan-request.ts';
import { saveTrees } from '../replica/trees/saved-trees.ts';
import type { AccessControl, Caller } from '../services/access/access-control.ts';
import type { RepairDebt } from '../services/anti-entropy/repairer.ts';
import type { BackupBarrier } from '../services/backup/backup-barrier.ts';
import type { MemberChange } from '../services/rebalance/member-change.ts';
import type { MovePlans } from '../services/rebalance/move-plans.ts';
import { Admission } from './clients/admission.ts';
import type { ClientBudget } from './clients/byte-budget.ts';
import { ClientServer, type Reply } from './clients/client-server.ts';
import { Entrance } from './clients/entrance.ts';
import { receiveFrame } from './frame-router.ts';
import { type ClusterNodeConfig, openParts } from './open-parts.ts';
import { type Given, Parts } from './parts.ts';
import { type NodeStatus, statusOf } from './status.ts';
import { defaultStrategies, type Strategies } from './strategies.ts';

export class ClusterNode {
  readonly id: string;
  readonly counters: Counters;
  /** Of the requests that it coordinated since it started. */
  readonly durations: Durations;
  readonly access: AccessControl;
  /** The memory budget of requests. `serve` admits its frames. Admit a request yourself before you call another method for it. */
  readonly admission: Admission;
  /** Admission, rights and the other steps that all protocols share. */
  readonly entrance: Entrance;
  readonly plans: MovePlans;
  readonly copies: BackupBarrier;
  /** See `Membership.refused`. */
  readonly refused = (code: string, epoch: number): void => this.#parts.membership.refused(code, epoch);
  readonly #ports: ClusterNodePorts;
  readonly #parts: Parts;
  readonly #clientServer: ClientServer;
  #ticking: Timer | undefined;
  #closing: Promise<void> | undefined;
  /** `left`: it serves nobody any more, and its own requests come to an end. */
  #state: 'opened' | 'running' | 'left' | 'stopped' = 'opened';

  private constructor(given: Pick<Given, 'ports' | 'opened' | 'strategies'>) {
    const fatal = (error: unknown): void => this.#stopBecause(error);
    const parts = new Parts({ ...given, fatal, ready: () => this.ready });
    this.id = parts.self;
    this.counters = parts.counters;
    this.durations = parts.durations;
    this.access = parts.access;
    this.copies = parts.backupBarrier;
    this.plans = parts.plans;
    this.#ports = given.ports;
    this.#parts = parts;
    this.admission = new Admission(parts.options, parts.counters);
    this.entrance = new Entrance(this, parts.access);
    this.#clientServer = new ClientServer(parts, this.entrance);
    given.opened.storageClock.certain = parts.clocks.certain;
    parts.store.onChange = (current, changed) => {
      parts.log.info('topology-changed', { epoch: current.epoch });
      for (const service of parts.services) service.onTopology?.(current, changed);
    };
  }

  /**
   * Opens the member's folder: checks its identity, recovers its storage and raises its generation. Nothing is sent
   * before {@link start}.
   * @throws ClusterNodeError INVALID_TOPOLOGY, NOT_A_MEMBER, IDENTITY_MISSING, IDENTITY_MISMATCH, STORAGE_MISSING
   * @throws StorageError when the storage cannot be opened or is damaged
   */
  static async open(
    ports: ClusterNodePorts,
    config: ClusterNodeConfig,
    strategies: Strategies = defaultStrategies,
  ): Promise<ClusterNode> {
    return openParts(ports, config, (opened) => new ClusterNode({ ports, opened, strategies }));
  }

  /** Begins to gossip; requests are served as soon as {@link ready}. */
  start(): void {
    if (this.#state !== 'opened') return;
    this.#state = 'running';
    for (const service of this.#parts.services) service.start?.();
    this.#tickLater();
  }

  /** False while this member makes sure that nobody has seen a later life of it, and once it has stopped. */
  get ready(): boolean {
    return this.#state === 'running' && this.#parts.membership.mayServe;
  }

  /** See {@link NodeStatus.repairDebt}. */
  get repairDebt(): RepairDebt | undefined {
    return this.#parts.repairer.debt();
  }

  /** What is known of the other members' wall clocks. */
  get clockOffsets(): NodeStatus['clockOffsets'] {
    return this.#parts.clocks.offsets.all();
  }

  get topology(): PlacedTopology {
    return this.#parts.topology();
  }

  /** The cluster's founding id. Undefined while this member does not know it; its status then shows the all-zero one. */
  get founding(): string | undefined {
    return this.#parts.handshake.founding;
  }

  /** What to say first on every connection. */
  hello(role: Hello['role']): Hello {
    return this.#parts.handshake.hello(role);
  }

  /**
   * @param dialed the address of the other side, if this member made the connection
   * @throws ClusterNodeError or WireError when the sender of this hello may not connect
   */
  checkHello(theirs: Hello, dialed?: string): void {
    this.#parts.handshake.check(theirs, this.topology);
    if (this.#state !== 'stopped') this.#parts.membership.connected(theirs.nodeId, dialed);
  }

  /** Takes in a complete frame from a member. A frame that is malformed or not expected changes nothing. */
  receive(from: string, bytes: Uint8Array): void {
    if (!this.#takesFrames) return;
    const learned = this.#parts.handshake.learnFounding(from);
    if (learned !== undefined) this.#ports.storeFounding?.(learned);
    receiveFrame(this.#parts, from, bytes, this.#state === 'left');
  }

  /** No frame reaches the member at the moment, and those sent last may be lost. */
  linkLost(member: string): void {
    if (!this.#takesFrames) return;
    this.counters.linksLost += 1;
    this.#parts.membership.unreachable(member);
    this.#parts.peers.linkLost(member);
    this.#parts.strong.linkLost(member);
  }

  /**
   * Takes in a complete frame from a client, whose answer `reply` sends back, exactly once.
   * @param client one for each connection, see {@link Admission.client}. Default: one of its own
   * @throws WireError when the frame is malformed: the connection is of no use any more
   */
  serve(bytes: Uint8Array, reply: Reply, client: ClientBudget = this.admission.client(), caller?: Caller): void {
    this.counters.framesReceived += 1;
    let frame: TracedFrame;
    try {
      frame = decodeTraced(bytes);
    } catch (error) {
      this.counters.framesRefused += 1;
      throw error;
    }
    this.#clientServer.serve(frame, bytes.length, reply, client, caller);
  }

  /** As {@link put}; without `refused` what would be refused ends as `unavailable`. @throws RequestError before anything is sent */
  get(request: GetRequest, done: (result: GetResult) => void, refused?: Refused): void {
    this.#parts.coordinator.get(request, done, refused);
  }

  /**
   * Calls `done`, or `refused` when it finds out only later that it cannot begin, or that its keyspace was dropped.
   * @throws RequestError before anything is sent
   */
  put(request: PutRequest, done: (result: PutResult) => void, refused: Refused): void {
    this.#parts.coordinator.put(request, done, refused);
  }

  /** As {@link put}. */
  delete(request: DeleteRequest, done: (result: PutResult) => void, refused: Refused): void {
    this.#parts.coordinator.delete(request, done, refused);
  }

  /** Has a keyspace created, altered or dropped. The topology that comes of it is the next epoch. */
  changeKeyspace(request: KeyspaceChangeRequest, done: (result: TopologyChangeResult) => void): void {
    changeKeyspaces(this.#parts, request, done);
  }

  /** Has a server become a member, which may start as soon as that is agreed on; or one leave, which stops by itself as `LEFT`. */
  changeMembers(change: MemberChange, timeoutMs: number, done: (result: TopologyChangeResult) => void): void {
    this.plans.changeMembers(change, timeoutMs, done);
  }

  /** Has this member learn what it may have missed while it was cut off, before it says that there is no such keyspace. */
  refreshTopology(done: Refreshed): void {
    this.#parts.follower.refresh(done);
  }

  /** A put or delete of a key in a strong keyspace, under a condition if need be. @throws RequestError before anything is sent */
  change(request: ChangeRequest, done: (result: ChangeResult) => void, refused: Refused): void {
    this.#parts.coordinator.change(request, done, refused);
  }

  /** @throws RequestError before anything is sent */
  scan(request: ScanRequest, done: (result: ScanResult) => void): void {
    this.#parts.scanner.scan(request, done);
  }

  status(): NodeStatus {
    return statusOf(this.#parts, this.admission.heldBytes);
  }

  /** Stops serving, closes the storage and saves the hash trees. Further calls return the same promise. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    const isSound = this.#state === 'opened' || this.#state === 'running';
    this.#halt();
    await this.#parts.clocks.close().catch(() => undefined);
    await this.#parts.engine.close();
    if (isSound) await saveTrees(this.#ports, this.#parts);
  }

  get #takesFrames(): boolean {
    return this.#state === 'running' || this.#state === 'left';
  }

  #halt(): void {
    this.#state = 'stopped';
    for (const service of this.#parts.services) service.stop?.();
    this.#ticking?.cancel();
  }

  #tickLater(): void {
    const { clock, timers, options, clocks, failures, faults, membership, store, peers } = this.#parts;
    this.#ticking = timers.set(options.tickMs, () => {
      for (const each of [clocks, faults, membership, store, failures.freeSpace]) each.tick();
      peers.sweep(clock.monotonicMs());
      for (const service of this.#parts.services) if (this.ready) service.tick?.();
      if (this.#state === 'running') this.#tickLater();
    });
  }

  /**
   * Stops this member: its data may be incomplete, so it must not answer anything any more. But a member that has left refuses requests
   * until it is closed, so that nobody waits for it.
   */
  #stopBecause(error: unknown): void {
    if (this.#state === 'left' || this.#state === 'stopped') return;
    this.#halt();
    const cause = error instanceof Error ? error : new ClusterNodeError('STOPPED', String(error));
    if (cause instanceof ClusterNodeError && cause.code === 'LEFT') this.#state = 'left';
    this.#ports.log.error('stopped', { error: cause });
    this.#ports.fatal(cause);
  }
}
