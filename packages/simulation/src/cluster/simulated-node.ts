/**
 * A real `ClusterNode` on a simulated machine: started, crashed, paused and restarted, with the machine's clock, disk
 * and network behind its ports.
 */
import {
  type ClientBudget,
  ClusterNode,
  type ClusterNodeError,
  type ClusterNodeOptions,
  type ClusterNodePorts,
  defaultStrategies,
  type Reply,
  type ScalingPorts,
  type Strategies,
  type TopologyConfig,
} from '@kv/cluster-node';
import type { HintStore, Losses } from '@kv/cluster-node/internal';
import { openManifestImage } from '@kv/lsm-storage';
import type { Codec, FileSystem, KeyedEntry, Manifest, RunPage, StorageEngine } from '@kv/lsm-storage/core';
import { decodeFrame, encodeAcceptorKey, encodeDataKey, type TopologyState } from '@kv/wire';
import { framesIn } from '@kv/wire/internal';
import { bucketOf } from '../history/range-names.ts';
import { type CrashLosses, type CrashOutcome, processCrash } from '../world/disk/crash.ts';
import type { Incarnation } from '../world/kernel/incarnation.ts';
import type { Machine } from '../world/machine.ts';
import type { Endpoint } from '../world/network/endpoint.ts';
import type { TcpNetwork } from '../world/network/tcp.ts';
import type { World } from '../world/world.ts';
import type { ContextLimits } from '../options/cluster-options.ts';
import { withContextLimits } from './context-limits.ts';
import { encodeGreeting, frameIn } from './greeted-frame.ts';
import { GreetingChecker } from './greeting-checker.ts';
import { chargeBatches, NodeWork } from './node-work.ts';
import { TcpTransport, type TcpTransportParts } from './tcp-transport.ts';
import { VirtualJobs } from './virtual-jobs.ts';

/** The parts of a node that a planted bug may replace. */
export interface Replacements {
  fileSystem?(fileSystem: FileSystem): FileSystem;
  strategies?(defaults: Strategies): Strategies;
  /** Changes the frame of a client's request before the node reads it. */
  clientRequest?(frame: Uint8Array, node: ClusterNode): Uint8Array;
  /** Changes a frame from another node before it is read. Returns undefined if the node ignores the frame. */
  memberFrame?(frame: Uint8Array, node: ClusterNode): Uint8Array | undefined;
  /** Makes the links to the other members, if the node uses TCP. */
  readonly peerLink?: TcpTransportParts['makeLink'];
  /** Changes the node before it starts. */
  opened?(node: ClusterNode): void;
  /** Treats every start as the node's first. */
  readonly alwaysCreates?: boolean;
}

export interface SimulatedNodeConfig {
  readonly topology: TopologyConfig;
  readonly nodeId: string;
  /** The address at which the node listens in the virtual network. */
  readonly address: string;
  readonly options: Partial<ClusterNodeOptions>;
  readonly codec: Codec;
  /** Mean time until a flush or a compaction begins, in milliseconds. */
  readonly jobWaitMs: number;
  readonly replacements: Replacements;
  readonly contexts?: ContextLimits | undefined;
  readonly forgetsRounds?: boolean | undefined;
  /** Called when the node could not start, stopped by itself, or failed to close. */
  readonly ended: (node: SimulatedNode, what: string, error: unknown) => void;
  /** Called when the node refuses the hello from this address. By default the sender never learns the reason. */
  readonly refused?: (sender: string, error: ClusterNodeError) => void;
  /** Called when the node declares the member with this name down. */
  readonly declaredDown?: ((node: SimulatedNode, member: string) => void) | undefined;
  /** True if the node can query the free space of its disk. Default: it finds the disk full only when a write fails. */
  readonly knowsSpace?: boolean;
  /** True if the batches of the storage engine cost CPU time, by their size. */
  readonly chargesBatches?: boolean | undefined;
  /** Carries the frames between members. Default: the world's network, which clients use in any case. */
  readonly tcp?: TcpNetwork | undefined;
  /** Called at each start. Default: the node has no autoscaler. */
  readonly autoscaler?: (() => ScalingPorts) | undefined;
}

/** The size that a disk reports. The data of a run fills only a tiny part of it. */
const diskBytes = 2 ** 30;

export class SimulatedNode {
  readonly machine: Machine;
  readonly config: SimulatedNodeConfig;
  /** True once the cluster has been asked to remove this member. */
  isToLeave = false;
  /** True if the node joined after a request to cancel the moves. If the voters accept that request later, the node must leave. */
  mayBeCalledOff = false;
  readonly #world: World;
  #node: ClusterNode | undefined;
  #isOut = false;
  /** True once the node has stored its identity. Before that, an emptied disk loses no identity. */
  #hasBegun = false;
  /** The topology with which the node joined, unless it is a founding member. */
  #joined: TopologyState | undefined;
  /** The earlier identities of this server, which healing has removed. */
  #predecessors: readonly SimulatedNode[] = [];
  readonly #manifests: Manifest[] = [];
  #send: ((address: string, frame: Uint8Array) => void) | undefined;
  #hints: HintStore | undefined;
  #losses: Losses | undefined;
  #engine: StorageEngine | undefined;
  /** True while a check, and not the node itself, reads the storage. */
  #isInspected = false;
  /** The operation ids of each client's requests, by the client's address. */
  readonly #requests = new Map<string, Set<number>>();

  constructor(world: World, machine: Machine, config: SimulatedNodeConfig) {
    this.#world = world;
    this.machine = machine;
    this.config = config;
    machine.onBlockingRead((path) => this.#blocked(path));
  }

  /** The running node. `undefined` while the machine is down or the node is still opening its folder. */
  get node(): ClusterNode | undefined {
    return this.#node;
  }

  /** The storage of the node that started last. */
  get engine(): StorageEngine | undefined {
    return this.#engine;
  }

  get ready(): boolean {
    return this.#node?.ready === true;
  }

  /**
   * True if the node runs and keeps hints. This is polled before each event, and `status()` would be too slow for that.
   */
  get keepsHints(): boolean {
    return this.#node !== undefined && this.#hints !== undefined && this.#hints.ledger.owners.length > 0;
  }

  /**
   * The number of ranges with lost data that is not repaired yet, or 0 while the node is down. Also polled before each
   * event.
   */
  get lostRanges(): number {
    return this.#node === undefined ? 0 : (this.#losses?.ranges.length ?? 0);
  }

  /** The number of corrupted files that the node has found and can repair, or 0 while it is down. */
  get filesToCut(): number {
    return this.#node?.ready === true ? this.#node.scrubs.progress().healing.files : 0;
  }

  /**
   * Tests whether the storage accepts writes, by a put and a delete of an unused key. A delete alone would succeed on a
   * full disk. Resolves once the storage has acknowledged the batch, and never if the batch fails.
   */
  writeProbe(): Promise<void> {
    const key = Uint8Array.of(0xff);
    return new Promise((done) => {
      const written = this.#engine?.batch([
        { type: 'put', key, value: key },
        { type: 'delete', key },
      ]);
      written?.then(done, () => undefined);
    });
  }

  get mayLeave(): boolean {
    return this.isToLeave || this.mayBeCalledOff;
  }

  /** True if the node will not be started again. */
  get isOut(): boolean {
    return this.#isOut;
  }

  /** True if its disk was emptied or corrupted. */
  get isDamaged(): boolean {
    const { disk } = this.machine;
    return disk.wiped || disk.rot.happened;
  }

  /** True if the node may be running on an older copy of its data directory. */
  get isBehind(): boolean {
    return !this.#isOut && this.machine.disk.isSetBack;
  }

  /** True if the ring assigns the key to this running node, but its storage has no record of it. */
  async lacks(keyspaceId: number, key: Uint8Array): Promise<boolean> {
    const topology = this.#node?.topology;
    const keyspace = topology?.keyspaceById(keyspaceId);
    if (topology === undefined || keyspace === undefined) return false;
    const partition = topology.partitionOf(key);
    if (!topology.targetOwners(keyspace, partition).includes(this.config.nodeId)) return false;
    const encodeKey = keyspace.mode === 'strong' ? encodeAcceptorKey : encodeDataKey;
    return (await this.#engine?.get(encodeKey(bucketOf(partition, topology.state), keyspaceId, key))) === undefined;
  }

  /** True if the storage of this running node has a record of the key. It takes no virtual time. */
  stores(keyspaceId: number, key: Uint8Array): boolean {
    const topology = this.#node?.topology;
    if (topology === undefined) return false;
    const bucket = bucketOf(topology.partitionOf(key), topology.state);
    const encodeKey = topology.keyspaceById(keyspaceId)?.mode === 'strong' ? encodeAcceptorKey : encodeDataKey;
    this.#isInspected = true;
    try {
      return this.#engine?.getEntrySync(encodeKey(bucket, keyspaceId, key)) !== undefined;
    } finally {
      this.#isInspected = false;
    }
  }

  /** All records in the storage of this running node. It takes no virtual time. */
  records(): KeyedEntry[] {
    this.#isInspected = true;
    try {
      return [...(this.#engine?.scan() ?? [])];
    } finally {
      this.#isInspected = false;
    }
  }

  /** Ends the node's process, if it runs, and keeps the node stopped for the rest of the run. */
  leaveOut(): void {
    this.#isOut = true;
    this.crash(processCrash);
  }

  /** Takes over the data directories of this server's removed identity. Call it before the first start. */
  succeed(predecessor: SimulatedNode): void {
    this.#predecessors = [...predecessor.#predecessors, predecessor];
    this.machine.otherDisks.push(...this.#predecessors.map(({ machine }) => machine.disk));
  }

  /** Starts the node for the first time, as a new member of an existing cluster. */
  join(topology: TopologyState): void {
    this.#joined = topology;
    this.start();
  }

  /**
   * @param create true for the machine's first start. For a joining node, every start counts as the first until the
   *   node has opened its data directory once.
   */
  start(create: boolean = this.#joined !== undefined && !this.#hasBegun): void {
    const incarnation = this.machine.start();
    const { topology, nodeId, options, replacements, tcp: network, address } = this.config;
    const limited = withContextLimits(defaultStrategies, this.config.contexts);
    const defaults = this.config.forgetsRounds === true ? { ...limited, lastRoundsBytes: 0 } : limited;
    const strategies = this.#watched(replacements.strategies?.(defaults) ?? defaults, incarnation);
    let connection: { readonly endpoint: Endpoint; readonly greeting: Uint8Array } | undefined;
    const work = new NodeWork(incarnation);
    this.#send = (to, frame) => {
      if (connection === undefined) return;
      const { endpoint, greeting } = connection;
      work.send('member', frame, () => this.#world.network.send(endpoint, to, greeting, frame));
    };
    const ports = this.#ports(incarnation, this.#send);
    const tcp =
      network && new TcpTransport({ ...ports, network, address, incarnation, makeLink: replacements.peerLink });
    const isFirst = create || replacements.alwaysCreates === true;
    const config = { topology: this.#joined ?? topology, nodeId, create: isFirst, options };
    ClusterNode.open({ ...ports, transport: tcp ?? ports.transport }, config, strategies).then(
      (node) => {
        replacements.opened?.(node);
        const greeting = encodeGreeting(node.hello('node'));
        connection = { endpoint: this.#listen(node, greeting, work), greeting };
        tcp?.listen(node, (from, frame) => this.#receive(node, work, from, frame));
        this.#node = node;
        this.#hasBegun = true;
        if (this.machine.disk.wiped) this.config.ended(this, 'started on an emptied folder', undefined);
        node.start();
      },
      (error: unknown) => this.config.ended(this, 'could not start', error),
    );
  }

  /** Sends a frame in the node's name, if it runs. */
  send(address: string, frame: Uint8Array): void {
    this.#send?.(address, frame);
  }

  /** Ends the node at once, as a power cut does; what its disk had not synced is lost as `outcome` says. */
  crash(outcome: CrashOutcome): CrashLosses {
    this.#node = undefined;
    const losses = this.machine.crash(outcome);
    // The dead node cannot close its manifests, and the databases would stay in memory.
    for (const manifest of this.#manifests.splice(0)) void manifest.close();
    return losses;
  }

  /** Shuts the node down gracefully. */
  async close(): Promise<void> {
    try {
      await this.#node?.close();
    } catch (error) {
      this.config.ended(this, 'could not close', error);
    }
    this.#node = undefined;
  }

  /** A serving node must never block on the disk, unless a planted bug has replaced its strategies. */
  #blocked(path: string): void {
    if (!this.ready || this.#isInspected || this.config.replacements.strategies !== undefined) return;
    this.config.ended(this, 'blocked in a read', new Error(`${path} was read within a call`));
  }

  #listen(node: ClusterNode, greeting: Uint8Array, work: NodeWork): Endpoint {
    const { network } = this.#world;
    const greetings = new GreetingChecker(node, this.config.refused);
    const clients = new Map<string, ClientBudget>();
    const endpoint: Endpoint = this.machine.listen(this.config.address, {
      receive: (from, packed) => {
        const hello = greetings.check(from, packed);
        const asked = frameIn(packed);
        work.received(asked);
        if (hello?.role === 'node') this.#receive(node, work, hello.nodeId, asked);
        if (hello?.role === 'client' && this.#comesFirst(from, asked)) {
          const client = clients.getOrInsertComputed(from, () => node.admission.client());
          const reply: Reply = (frame, left) =>
            work.send('client', frame, () => {
              network.send(endpoint, from, greeting, frame);
              left();
            });
          const request = this.config.replacements.clientRequest?.(asked, node) ?? asked;
          node.serve(request, reply, client, undefined, hello.codecs, hello.highestProtocol);
        }
      },
      linkLost: (address) => {
        const peer = node.topology.state.members.find((member) => member.address === address);
        if (peer !== undefined) node.linkLost(peer.id);
      },
    });
    return endpoint;
  }

  #receive(node: ClusterNode, work: NodeWork, from: string, sent: Uint8Array): void {
    const { replacements } = this.config;
    const frame = replacements.memberFrame === undefined ? sent : replacements.memberFrame(sent, node);
    if (frame !== undefined) work.handle(frame, () => node.receive(from, frame));
  }

  /**
   * A client's connection delivers each request once, whatever the network does. Otherwise the reply to a duplicate
   * would be taken for the reply to the original.
   */
  #comesFirst(client: string, frame: Uint8Array): boolean {
    const requests = this.#requests.getOrInsertComputed(client, () => new Set());
    const operationId = framesIn(decodeFrame(frame))[0]?.header.operationId ?? 0;
    const isNew = !requests.has(operationId);
    requests.add(operationId);
    return isNew;
  }

  /** Wraps the strategies to capture the storage engine, the hint store and the tracker of lost ranges that they create. */
  #watched(strategies: Strategies, incarnation: Incarnation): Strategies {
    return {
      ...strategies,
      engine: (opened) => {
        if (this.config.chargesBatches === true) chargeBatches(opened, incarnation);
        return (this.#engine = strategies.engine?.(opened) ?? opened);
      },
      hintStore: (...given) => (this.#hints = strategies.hintStore(...given)),
      losses: (engine) => (this.#losses = strategies.losses(engine)),
    };
  }

  #addressOf(id: string): string {
    return this.#node?.topology.member(id)?.address ?? '';
  }

  async #openManifest(fileSystem: FileSystem): Promise<Manifest> {
    const manifest = await openManifestImage(fileSystem);
    // The manifest is in memory. A disk call simulates the round trip to the manifest's thread.
    const read = manifest.page.bind(manifest);
    const loadPage = (run: number, number: number): Promise<RunPage> =>
      fileSystem.exists('manifest.db').then(() => read(run, number));
    const page = (run: number, number: number): RunPage => {
      this.#blocked('manifest.db');
      return read(run, number);
    };
    this.#manifests.push(manifest);
    return Object.assign(manifest, { page, loadPage });
  }

  #ports(incarnation: Incarnation, send: (address: string, frame: Uint8Array) => void): ClusterNodePorts {
    const { codec, jobWaitMs, replacements, ended, knowsSpace, declaredDown, autoscaler } = this.config;
    const { space, options } = this.machine.disk;
    const diskSpace = () => ({ total: diskBytes, free: Math.min(diskBytes, space.freePages * options.pageBytes) });
    const random = this.machine.randomOfLife();
    const plain = this.machine.fileSystem();
    const fileSystem = replacements.fileSystem?.(plain) ?? plain;
    return {
      clock: {
        wallMs: () => this.machine.wallClock.wallMs() + incarnation.workedMs,
        monotonicMs: () => incarnation.now,
        busyMs: () => this.machine.processor?.busyMs ?? 0,
      },
      timers: this.machine.timers(),
      random,
      transport: {
        send: (_to, address, frame) => send(address, frame),
        queuedBytes: (to) => this.#world.network.queuedBytes(this.config.address, this.#addressOf(to)),
      },
      log: {
        info: nothing,
        warn: (event, fields) => event === 'member-down' && declaredDown?.(this, String(fields?.['member'])),
        error: nothing,
      },
      fileSystem,
      ...(knowsSpace === true && { diskSpace }),
      ...(autoscaler && { autoscaler: autoscaler() }),
      openManifest: () => this.#openManifest(fileSystem),
      removedFolders: this.#predecessors.map(({ config: { nodeId: member }, machine }) => {
        const files = this.machine.fileSystem(machine.disk);
        return { member, path: `removed-${member}`, fileSystem: files, openManifest: () => this.#openManifest(files) };
      }),
      jobs: new VirtualJobs(incarnation, random.fork('jobs'), jobWaitMs),
      codec,
      fatal: (error) => ended(this, 'stopped by itself', error),
    };
  }
}

function nothing(): void {}
