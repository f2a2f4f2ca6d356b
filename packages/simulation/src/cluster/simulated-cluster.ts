/** The nodes of one simulated cluster. */
import {
  defaultOptions,
  type ClusterNodeOptions,
  type MemberConfig,
  type Topology,
  type TopologyConfig,
} from '@kv/cluster-node';
import { ZstdCodec } from '@kv/lsm-storage';
import { noCodec } from '@kv/lsm-storage/core';
import type { ClusterOptions } from '../options/cluster-options.ts';
import { centreOf, homeOf } from '../options/data-centres.ts';
import type { DiskOptions } from '../world/disk/disk-options.ts';
import type { SeededRandom } from '../world/kernel/seeded-random.ts';
import type { World } from '../world/world.ts';
import { drawUuid } from './draw-uuid.ts';
import { Operator } from './operator.ts';
import { nameOfRange, splitsOf } from '../history/range-names.ts';
import { type Replacements, SimulatedNode } from './simulated-node.ts';
import { tellRefusal } from './tell-refusal.ts';

export interface SimulatedClusterConfig {
  readonly options: ClusterOptions;
  readonly keyspaces: TopologyConfig['keyspaces'];
  readonly disk: DiskOptions;
  readonly clockSpreadMs: number;
  /** See `MachineOptions`. */
  readonly slowdown?: number | undefined;
  readonly chargesBatches?: SimulatedNode['config']['chargesBatches'];
  readonly autoscaler?: SimulatedNode['config']['autoscaler'];
  readonly declaredDown?: SimulatedNode['config']['declaredDown'];
  readonly replacements: Replacements;
  readonly random: SeededRandom;
  readonly failed: (what: string) => void;
  /** The rack of each founder, in a cluster that does not heal itself. Default: none. */
  readonly racks?: readonly string[];
  /** Set if the cluster heals itself. Its nodes then know their free space, and learn why others refuse them. */
  readonly unattended?: {
    /** The rack of each founder. */
    readonly racks: readonly string[];
    /** The host of each founder. If it is empty, each has its own. */
    readonly hosts: readonly string[];
    readonly options: Partial<ClusterNodeOptions>;
    /** A node has stopped, because the cluster has removed it. */
    readonly removed: (node: SimulatedNode, error: unknown) => void;
  };
}

export type Recruit = Pick<MemberConfig, 'id' | 'name' | 'address'>;

export class SimulatedCluster {
  readonly topology: TopologyConfig;
  /** True once a node has been asked to cancel the moves. */
  hasCallOff = false;
  readonly #world: World;
  readonly #config: SimulatedClusterConfig;
  readonly #operator: Operator;
  readonly #nodes = new Map<string, SimulatedNode>();
  readonly #allNodes = new Map<string, SimulatedNode>();
  readonly #addresses = new Map<string, string>();
  /** The hosts of the nodes that will join beside another node, by name. */
  readonly #plannedHosts = new Map<string, string>();
  readonly #ranges = new Map<string, string>();
  readonly #clocks: SeededRandom;
  readonly #recruits: SeededRandom;
  #members: number;
  /** The topology with the most splits among all that the nodes have known. */
  #finest: Topology | undefined;

  constructor(world: World, config: SimulatedClusterConfig) {
    const { options, keyspaces, random, failed, unattended } = config;
    const names = Array.from({ length: options.nodes }, (_, index) => nameOf(index + 1));
    this.#world = world;
    this.#config = config;
    this.#clocks = random.fork('clocks');
    this.#recruits = random.fork('recruits');
    const hasCentres = keyspaces.some(({ replicas }) => typeof replicas !== 'number');
    this.topology = { ...drawTopology(random, names, options, hasCentres, unattended ?? config), keyspaces };
    this.#operator = new Operator(world, { failed, left: (node) => this.dismiss(node), removed: unattended?.removed });
    this.#members = names.length;
    for (const member of this.topology.members) this.recruit(member);
  }

  /** The current members, by the name of their machine. */
  get nodes(): ReadonlyMap<string, SimulatedNode> {
    return this.#nodes;
  }

  /** All nodes, including those that have left. */
  get allNodes(): ReadonlyMap<string, SimulatedNode> {
    return this.#allNodes;
  }

  /** The address of every node, by id. */
  get addressOf(): ReadonlyMap<string, string> {
    return this.#addresses;
  }

  /** Plans that a future node joins on this host. The node still fails independently of the host's other nodes, as a process does. */
  planHost(name: string, host: string): void {
    this.#plannedHosts.set(name, host);
  }

  get hasNeighbours(): boolean {
    return this.#plannedHosts.size > 0;
  }

  /** The address of a node that need not exist yet. */
  plannedAddress(name: string): string {
    return addressOfNode(name, this.#plannedHosts.get(name));
  }

  /** Draws the identity of a new member. @param host default: the planned one, or else a new one */
  drawMember(host?: string): Recruit {
    this.#members += 1;
    const name = nameOf(this.#members);
    return { id: drawUuid(this.#recruits), name, address: addressOfNode(name, host ?? this.#plannedHosts.get(name)) };
  }

  /** Creates the member's node on a new machine. */
  recruit({ id, name, address }: Recruit): SimulatedNode {
    const { options, disk, clockSpreadMs, slowdown, declaredDown, replacements, unattended } = this.#config;
    const clockAheadMs = this.#clocks.between(-clockSpreadMs, clockSpreadMs);
    const node = new SimulatedNode(this.#world, this.#world.machine(name, { disk, clockAheadMs, slowdown }), {
      topology: this.topology,
      nodeId: id,
      address,
      options: { ...nodeOptions(options), ...unattended?.options },
      codec: options.compress ? new ZstdCodec() : noCodec,
      jobWaitMs: options.jobWaitMs,
      replacements,
      contexts: options.contexts,
      forgetsRounds: options.forgetsRounds,
      declaredDown,
      chargesBatches: this.#config.chargesBatches,
      autoscaler: this.#config.autoscaler,
      ended: (ending, what, error) => this.#operator.attend(ending, what, error),
      ...(unattended && {
        knowsSpace: true,
        refused: (sender, error) => tellRefusal(this.#world, this.#nodes.values(), sender, error),
      }),
    });
    node.mayBeCalledOff = this.hasCallOff;
    this.#nodes.set(name, node);
    this.#allNodes.set(name, node);
    this.#addresses.set(id, address);
    return node;
  }

  /** Stops the node permanently and removes it from the members. */
  dismiss(node: SimulatedNode): void {
    node.leaveOut();
    this.#nodes.delete(node.machine.name);
  }

  /** Frees the memory of a node that was dismissed. */
  forget({ machine, config }: SimulatedNode): void {
    this.#allNodes.delete(machine.name);
    this.#addresses.delete(config.nodeId);
    this.#world.scrap(machine);
  }

  /** The addresses of the current members. */
  get addresses(): string[] {
    return [...this.nodes.values()].map(({ config }) => config.address);
  }

  /** The addresses that a client uses: those in its own data centre, if there are several. */
  addressesFor(client: string): string[] {
    const here = this.topology.members.filter(({ dataCentre }) => dataCentre === homeOf(client));
    return here.length === 0 ? this.addresses : here.map(({ address }) => address);
  }

  /**
   * Names the range of a key after the latest split, see `range-names.ts`. The first call needs a running node.
   * @param keyspaceId default: the id of the keyspace whose name is the key's prefix. After a rename, that may be another keyspace
   */
  rangeOf(key: string, keyspaceId?: number): string {
    const topology = this.#finestTopology();
    const known = this.#ranges.get(key);
    if (known !== undefined) return known;
    const [keyspace = ''] = key.split('-');
    const id = keyspaceId ?? topology.keyspace(keyspace)?.id ?? 0;
    const range = nameOfRange(id, topology.partitionOf(new TextEncoder().encode(key)), topology.state);
    this.#ranges.set(key, range);
    return range;
  }

  /** Addresses of the owners of a key; none while no node runs. */
  ownersOf(keyspaceId: number, key: string): string[] {
    const topology = this.#topologyOfAny();
    const keyspace = topology?.keyspaceById(keyspaceId);
    if (topology === undefined || keyspace === undefined) return [];
    const owners = topology.owners(keyspace, topology.partitionOf(new TextEncoder().encode(key)));
    return owners.flatMap((id) => topology.member(id)?.address ?? []);
  }

  hasDamagedOwner(keyspaceId: number, key: string): boolean {
    const owners = this.ownersOf(keyspaceId, key);
    return [...this.nodes.values()].some(({ config, isDamaged }) => isDamaged && owners.includes(config.address));
  }

  /** True if every node serves, except those that are stopped permanently. */
  get ready(): boolean {
    return [...this.nodes.values()].every((node) => node.ready || node.isOut);
  }

  /** True if no member knows of a pending move or a leaving member. */
  get isStill(): boolean {
    return [...this.nodes.values()].every(({ node, isOut }) => {
      const { moving = [], leaving = [] } = node?.topology.state.elastic ?? {};
      return isOut || (node !== undefined && moving.length + leaving.length === 0);
    });
  }

  #finestTopology(): Topology {
    for (const { node } of this.#nodes.values()) {
      if (node === undefined || splitsOf(node.topology.state) <= (this.#finest ? splitsOf(this.#finest.state) : -1))
        continue;
      this.#finest = node.topology;
      this.#ranges.clear();
    }
    if (this.#finest === undefined) throw new TypeError('no node is running');
    return this.#finest;
  }

  #topologyOfAny(): Topology | undefined {
    return [...this.nodes.values()].find(({ node }) => node !== undefined)?.node?.topology;
  }
}

/** The first node has the number 1. */
export function nameOf(node: number): string {
  return `node-${node}`;
}

/**
 * The address of a node, by the name of its machine. The machine need not exist yet.
 * @param host the cluster treats nodes with the same host as running on one server
 */
export function addressOfNode(name: string, host: string = name): string {
  return `${host}:${7399 + Number(name.slice('node-'.length))}`;
}

export function hostOf(address: string): string {
  return address.slice(0, address.lastIndexOf(':'));
}

function drawTopology(
  random: SeededRandom,
  names: readonly string[],
  options: ClusterOptions,
  hasCentres: boolean,
  { racks = [], hosts = [] }: Partial<Record<'racks' | 'hosts', readonly string[]>> = {},
): Omit<TopologyConfig, 'keyspaces'> {
  return {
    clusterId: drawUuid(random),
    partitions: options.partitions,
    members: names.map((name, index) => ({
      ...{ id: drawUuid(random), name, address: addressOfNode(name, hosts[index]) },
      ...(options.oneCopy !== undefined && index === 0 && { weight: options.partitions - 2 }),
      ...(hasCentres && { dataCentre: centreOf(index, names.length) }),
      ...(racks[index] !== undefined && { rack: racks[index] }),
    })),
  };
}

/** This delay is longer than any client waits. */
const repairDamageAfterMs = 12_000;

function nodeOptions(options: ClusterOptions): SimulatedNode['config']['options'] {
  const {
    requestTimeoutMs,
    standInAfterMs: hedgeAfterMs,
    hintAfterMs,
    hintMaxAgeMs,
    repairIntervalMs,
    memtableBytes,
    blockBytes,
    scaling,
  } = options;
  const { separateBytes, garbageRatio, cacheBytes, expiredKeptMs, purge, requestBytes, peerQueueBytes } = options;
  const { readsInFlight = 32, splitBelowCopies = 0, eraseWithinMs = defaultOptions.eraseWithinMs } = options;
  const bounds = { requestBytes, requestBytesPerClient: requestBytes, peerQueueBytes };
  const storage = { memtableBytes, blockBytes, scaling, separateBytes, garbageRatio, cacheBytes, readsInFlight };
  const purging = { purgeAfterMs: purge.afterMs, purgeIntervalMs: purge.intervalMs, hintMaxAgeMs };
  const waits = { requestTimeoutMs, hedgeAfterMs, hintAfterMs, repairIntervalMs, eraseWithinMs, ...purging };
  return { ...waits, ...bounds, repairTreeLevels: 1, expiredKeptMs, repairDamageAfterMs, splitBelowCopies, storage };
}
