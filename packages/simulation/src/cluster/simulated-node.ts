/**
 * A real `ClusterNode` on a simulated machine: started, crashed, paused and restarted, with the machine's clock, disk
 * and network behind its ports.
 */
import {
  type ClientBudget,
  ClusterNode,
  type ClusterNodeOptions,
  type ClusterNodePorts,
  defaultStrategies,
  type HintStore,
  type Losses,
  type Reply,
  type Strategies,
  type TopologyConfig,
} from '@kv/cluster-node';
import { openManifestImage } from '@kv/lsm-storage';
import type { Codec, FileSystem, Manifest, RunPage } from '@kv/lsm-storage/core';
import { decodeFrame, type TopologyState } from '@kv/wire';
import { type CrashLosses, type CrashOutcome, processCrash } from '../world/disk/crash.ts';
import type { Incarnation } from '../world/kernel/incarnation.ts';
import type { Machine } from '../world/machine.ts';
import type { Endpoint } from '../world/network/endpoint.ts';
import type { World } from '../world/world.ts';
import { Doorman } from './doorman.ts';
import { encodeGreeting, frameIn } from './greeted-frame.ts';
import { VirtualJobs } from './virtual-jobs.ts';

/** What a bug that is planted from outside may replace. */
export interface Replacements {
  fileSystem?(fileSystem: FileSystem): FileSystem;
  strategies?(defaults: Strategies): Strategies;
  /** Each start is as if it were the first. */
  readonly alwaysCreates?: boolean;
}

export interface SimulatedNodeConfig {
  readonly topology: TopologyConfig;
  readonly nodeId: string;
  /** Where it listens in the virtual network. */
  readonly address: string;
  readonly options: Partial<ClusterNodeOptions>;
  readonly codec: Codec;
  /** Mean time until a flush or a compaction begins, in milliseconds. */
  readonly jobWaitMs: number;
  readonly replacements: Replacements;
  /** The node could not start, stopped by itself, or failed to close. */
  readonly ended: (node: SimulatedNode, what: string, error: unknown) => void;
}

export class SimulatedNode {
  readonly machine: Machine;
  readonly config: SimulatedNodeConfig;
  /** Whether somebody asked the cluster to do without it. */
  isToLeave = false;
  readonly #world: World;
  #node: ClusterNode | undefined;
  #isOut = false;
  /** Whether it ever had its identity on its disk: before that it has none to lose. */
  #hasBegun = false;
  /** Of a node that joined later: what was agreed on with it. */
  #joined: TopologyState | undefined;
  #manifest: Manifest | undefined;
  #send: ((address: string, frame: Uint8Array) => void) | undefined;
  #hints: HintStore | undefined;
  #losses: Losses | undefined;
  /** What each client has asked this node for: operation ids by its address. */
  readonly #requests = new Map<string, Set<number>>();

  constructor(world: World, machine: Machine, config: SimulatedNodeConfig) {
    this.#world = world;
    this.machine = machine;
    this.config = config;
    machine.onBlockingRead((path) => this.#blocked(path));
  }

  /** The node that runs; `undefined` while the machine is down or the node is still opening its folder. */
  get node(): ClusterNode | undefined {
    return this.#node;
  }

  get ready(): boolean {
    return this.#node?.ready === true;
  }

  /** Whether it runs and keeps hints for others. It is asked before each event, for which the node's whole status would take too long. */
  get keepsHints(): boolean {
    return this.#node !== undefined && this.#hints !== undefined && this.#hints.ledger.owners.length > 0;
  }

  /** Of how many ranges its disk lost something that is not restored yet; 0 while it is down. Asked as often. */
  get lostRanges(): number {
    return this.#node === undefined ? 0 : (this.#losses?.ranges.length ?? 0);
  }

  /** True when nobody will start it any more. */
  get isOut(): boolean {
    return this.#isOut;
  }

  /** Whether its disk was emptied or has rotted. */
  get isDamaged(): boolean {
    const { disk } = this.machine;
    return disk.wiped || disk.rot.happened;
  }

  /** Whether it may run on an earlier copy of its folder. */
  get isBehind(): boolean {
    return !this.#isOut && this.machine.disk.isSetBack;
  }

  /** Ends its process, if there is one, for the rest of the run. */
  leaveOut(): void {
    this.#isOut = true;
    this.crash(processCrash);
  }

  /** Its first start, as a member of a cluster that there is. */
  join(topology: TopologyState): void {
    this.#joined = topology;
    this.start();
  }

  /** @param create the machine's first start. Whoever joined may begin anew until it has come so far once. */
  start(create: boolean = this.#joined !== undefined && !this.#hasBegun): void {
    const incarnation = this.machine.start();
    const { topology, nodeId, options, replacements } = this.config;
    const strategies = this.#watched(replacements.strategies?.(defaultStrategies) ?? defaultStrategies);
    let line: { readonly endpoint: Endpoint; readonly greeting: Uint8Array } | undefined;
    this.#send = (address, frame) => {
      if (line !== undefined) this.#world.network.send(line.endpoint, address, line.greeting, frame);
    };
    const ports = this.#ports(incarnation, this.#send);
    const isFirst = create || replacements.alwaysCreates === true;
    const config = { topology: this.#joined ?? topology, nodeId, create: isFirst, options };
    ClusterNode.open(ports, config, strategies).then(
      (node) => {
        const greeting = encodeGreeting(node.hello('node'));
        line = { endpoint: this.#listen(node, greeting), greeting };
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
    // The dead node will not, and its database would stay in memory.
    void this.#manifest?.close();
    this.#manifest = undefined;
    return losses;
  }

  /** Shuts the node down in order. */
  async close(): Promise<void> {
    try {
      await this.#node?.close();
    } catch (error) {
      this.config.ended(this, 'could not close', error);
    }
    this.#node = undefined;
  }

  /** A serving node never waits for the disk. Replaced strategies may, since they can use the blocking calls of earlier releases. */
  #blocked(path: string): void {
    if (!this.ready || this.config.replacements.strategies !== undefined) return;
    this.config.ended(this, 'blocked in a read', new Error(`${path} was read within a call`));
  }

  #listen(node: ClusterNode, greeting: Uint8Array): Endpoint {
    const { network } = this.#world;
    const doorman = new Doorman(node);
    const clients = new Map<string, ClientBudget>();
    const endpoint: Endpoint = this.machine.listen(this.config.address, {
      receive: (from, packed) => {
        const visitor = doorman.check(from, packed);
        const asked = frameIn(packed);
        if (visitor?.role === 'node') node.receive(visitor.nodeId, asked);
        if (visitor?.role === 'client' && this.#comesFirst(from, asked)) {
          const client = clients.get(from) ?? node.admission.client();
          clients.set(from, client);
          const reply: Reply = (frame, left) => {
            network.send(endpoint, from, greeting, frame);
            left();
          };
          node.serve(asked, reply, client);
        }
      },
      linkLost: (address) => {
        const peer = node.topology.state.members.find((member) => member.address === address);
        if (peer !== undefined) node.linkLost(peer.id);
      },
    });
    return endpoint;
  }

  /**
   * The connection of a client brings each request once, whatever the network does to frames: the answer to a second copy would
   * pass for the answer to the first.
   */
  #comesFirst(client: string, frame: Uint8Array): boolean {
    const requests = this.#requests.get(client) ?? new Set<number>();
    this.#requests.set(client, requests);
    const { operationId } = decodeFrame(frame).header;
    const isNew = !requests.has(operationId);
    requests.add(operationId);
    return isNew;
  }

  /** The same strategies, but this remembers the hint store and the losses that they make. */
  #watched(strategies: Strategies): Strategies {
    return {
      ...strategies,
      hintStore: (...given) => (this.#hints = strategies.hintStore(...given)),
      losses: (engine) => (this.#losses = strategies.losses(engine)),
    };
  }

  #addressOf(id: string): string {
    return this.#node?.topology.member(id)?.address ?? '';
  }

  #ports(incarnation: Incarnation, send: (address: string, frame: Uint8Array) => void): ClusterNodePorts {
    const { codec, jobWaitMs, replacements, ended } = this.config;
    const random = this.machine.randomOfLife();
    const plain = this.machine.fileSystem();
    const fileSystem = replacements.fileSystem?.(plain) ?? plain;
    return {
      clock: { wallMs: () => this.machine.wallClock.wallMs(), monotonicMs: () => this.#world.now },
      timers: this.machine.timers(),
      random,
      transport: {
        send: (_to, address, frame) => send(address, frame),
        queuedBytes: (to) => this.#world.network.queuedBytes(this.config.address, this.#addressOf(to)),
      },
      log: { info: nothing, warn: nothing, error: nothing },
      fileSystem,
      openManifest: async () => {
        const manifest = await openManifestImage(fileSystem);
        // The image lies in memory. A call to the disk stands in for the way to the manifest's thread.
        const read = manifest.page.bind(manifest);
        const loadPage = (run: number, number: number): Promise<RunPage> =>
          fileSystem.exists('manifest.db').then(() => read(run, number));
        const page = (run: number, number: number): RunPage => {
          this.#blocked('manifest.db');
          return read(run, number);
        };
        return (this.#manifest = Object.assign(manifest, { page, loadPage }));
      },
      jobs: new VirtualJobs(incarnation, random.fork('jobs'), jobWaitMs),
      codec,
      fatal: (error) => ended(this, 'stopped by itself', error),
    };
  }
}

function nothing(): void {}
