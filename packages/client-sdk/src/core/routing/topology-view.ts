/** One version of the topology. It maps a key to the addresses of its owners, with the same ring that the nodes use. */
import { type Ring, ringOf, tokenOf } from '@kv/hash-ring';
import { answersNeeded, QuorumError, type RequestedQuorum } from '@kv/quorum';
import { type ConflictRule, type KeyspaceMode, packQuorum, type TopologyKeyspace, type TopologyState } from '@kv/wire';
import { KvError } from '../values/errors.ts';
import type { NameOf } from '../values/receipt.ts';

/** The cluster as the client last heard of it. */
export interface ClusterInfo {
  readonly id: string;
  /** Increases with every change of the topology. */
  readonly epoch: number;
  readonly members: readonly { readonly id: string; readonly name: string; readonly address: string }[];
  readonly keyspaces: readonly KeyspaceInfo[];
}

/** A keyspace as the client last heard of it. */
export interface KeyspaceInfo extends Omit<TopologyKeyspace, 'id' | 'since' | 'ttlMs'> {
  /** The default time to live of values, in milliseconds; 0: for ever. */
  readonly ttlMs: number;
}

export interface Owners {
  /**
   * The nodes to try, those in the client's data centre first. Within each group, the replicas of the key come first.
   */
  readonly addresses: readonly string[];
  /** All replicas of the key, in the same order. */
  readonly replicas: readonly string[];
}

/** The destination of one request: computed once and carried through it. */
export interface Destination extends Owners {
  /** 0 if the request concerns no keyspace. */
  readonly keyspaceId: number;
  readonly epoch: number;
  readonly partition: number;
  readonly nameOf: NameOf;
}

/** The destination of a request in a keyspace, and the rules of this keyspace. */
export interface Route extends Destination {
  readonly mode: KeyspaceMode;
  /** The number of replies needed, encoded by `packQuorum`. In a strong keyspace it is always a majority. */
  readonly needed: number;
  /** The default time to live of values; 0: for ever. */
  readonly ttlMs: number;
  /** The keyspace's rule for concurrent writes. */
  readonly conflict: ConflictRule;
}

/** Any node can coordinate any request, but no request is tried at more of them than this. */
const maxMembers = 12;

export class TopologyView {
  readonly epoch: number;
  readonly clusterId: string;
  readonly info: ClusterInfo;
  /** The addresses of the voters, a majority of which decides the topology. */
  readonly voters: readonly string[];
  readonly #keyspaces: readonly TopologyKeyspace[];
  readonly #ring: Ring;
  readonly #addressOf: ReadonlyMap<string, string>;
  readonly #seeds: readonly string[];
  /** Members in the client's own data centre, if it has one. */
  readonly #near: ReadonlySet<string>;
  /** The nodes to try, by number of replicas and partition. Filled on first use. */
  readonly #candidates = new Map<number, (Owners | undefined)[]>();
  readonly #names: ReadonlyMap<string, string>;
  readonly nameOf: NameOf = (id) => this.#names.get(id) ?? id;

  /**
   * @param seeds the addresses that the client was given, which are tried after those of the members
   * @param home the client's data centre
   * @throws RingError if the owners do not form a ring
   */
  constructor(
    { epoch, clusterId, members, owners, keyspaces, voters }: TopologyState,
    seeds: readonly string[],
    home?: string,
  ) {
    this.epoch = epoch;
    this.clusterId = clusterId;
    this.info = {
      id: clusterId,
      epoch,
      members: members.map(({ id, name, address }) => ({ id, name, address })),
      keyspaces: keyspaces.map(({ id: _, since: __, ttlMs = 0, ...settings }) => ({ ...settings, ttlMs })),
    };
    this.#keyspaces = keyspaces;
    this.#names = new Map(members.map(({ id, name }) => [id, name]));
    this.#ring = ringOf(members, owners);
    this.#addressOf = new Map(members.map(({ id, address }) => [id, address]));
    this.voters = voters.map((id) => this.#addressOf.get(id) ?? id);
    this.#seeds = seeds;
    const near = members.filter(({ dataCentre }) => home !== undefined && dataCentre === home);
    this.#near = new Set(near.map(({ id }) => id));
    for (const { replicas } of keyspaces) this.#candidates.set(replicas, []);
  }

  /** Returns undefined for an unknown keyspace. A keyspace that is dropped and created again gets a new id. */
  idOf(name: string): number | undefined {
    return this.#keyspaces.find((keyspace) => keyspace.name === name)?.id;
  }

  /** The name of the member at this address, if there is one. */
  nameAt(address: string): string | undefined {
    return this.info.members.find((member) => member.address === address)?.name;
  }

  /** The addresses of all members and seeds. */
  get addresses(): readonly string[] {
    return [...new Set([...this.#addressOf.values(), ...this.#seeds])];
  }

  /** @throws KvError UNKNOWN_KEYSPACE, INVALID_QUORUM, NOT_SUPPORTED */
  route(name: string, key: Uint8Array, quorum: RequestedQuorum): Route {
    return this.routeToPartition(name, this.partitionOf(key), quorum);
  }

  partitionOf(key: Uint8Array): number {
    return this.#ring.partitionOf(tokenOf(key));
  }

  /**
   * Routes to the owners of a partition. A number beyond the last partition counts as 0.
   * @throws KvError UNKNOWN_KEYSPACE, INVALID_QUORUM
   */
  routeToPartition(name: string, partition: number, quorum: RequestedQuorum): Route {
    const keyspace = this.keyspace(name);
    const needed = checkQuorum(quorum, keyspace);
    const { id, mode, conflict, ttlMs = 0 } = keyspace;
    const { addresses, replicas } = this.#ownersOf(keyspace, partition);
    const { epoch, nameOf } = this;
    return { keyspaceId: id, mode, epoch, partition, needed, ttlMs, addresses, replicas, conflict, nameOf };
  }

  /** The destination of a request that concerns no keyspace: any node can serve it. */
  get anywhere(): Destination {
    const { epoch, addresses, nameOf } = this;
    return { keyspaceId: 0, epoch, partition: 0, addresses, replicas: addresses, nameOf };
  }

  /** The owners of this destination in the present topology, which may be newer than the destination. */
  ownersNow(to: Destination): Owners {
    if (to.epoch === this.epoch) return to;
    if (to.keyspaceId === 0) return this.anywhere;
    const keyspace = this.#keyspaces.find(({ id }) => id === to.keyspaceId);
    return keyspace === undefined ? to : this.#ownersOf(keyspace, to.partition);
  }

  #ownersOf({ replicas }: TopologyKeyspace, asked: number): Owners {
    const partition = asked < this.#ring.partitions ? asked : 0;
    const known = this.#candidates.get(replicas);
    const owners = known?.[partition] ?? this.#findOwners(replicas, partition);
    if (known !== undefined) known[partition] = owners;
    return owners;
  }

  /** @throws KvError UNKNOWN_KEYSPACE */
  keyspace(name: string): TopologyKeyspace {
    const keyspace = this.#keyspaces.find((candidate) => candidate.name === name);
    if (keyspace !== undefined) return keyspace;
    const names = this.#keyspaces.map((candidate) => candidate.name).join(', ');
    throw new KvError('UNKNOWN_KEYSPACE', `there is no keyspace ${JSON.stringify(name)}; there is ${names}`);
  }

  /** Servers in the client's data centre come first. */
  #findOwners(replicas: number, partition: number): Owners {
    const lists = this.#ring.preferenceLists(replicas);
    const owners = lists.of(partition);
    const all = [...owners, ...lists.fallbacks(partition)];
    const isNear = ({ id }: { readonly id: string }): boolean => this.#near.has(id);
    const ordered = [...all.filter(isNear), ...all.filter((server) => !isNear(server))];
    const addressOf = ({ id }: { readonly id: string }): string => this.#addressOf.get(id) ?? id;
    const addresses = new Set(ordered.slice(0, maxMembers).map(addressOf));
    return {
      addresses: [...addresses, ...this.#seeds.filter((seed) => !addresses.has(seed))],
      replicas: ordered.filter((server) => owners.includes(server)).map(addressOf),
    };
  }
}

/** Uses the keyspace's level if the request gives no quorum. */
function checkQuorum(
  asked: RequestedQuorum,
  { name, mode, replicas, readLevel, writeLevel }: TopologyKeyspace,
): number {
  const isExplicit = asked.number !== undefined || asked.level !== undefined;
  if (isExplicit && mode === 'strong') {
    const said = asked.number === undefined ? `level ${asked.level}` : `${asked.name} = ${asked.number}`;
    const message = `keyspace ${name} is strong, where a majority of the owners always answers: remove ${said}`;
    throw new KvError('NOT_SUPPORTED', message);
  }
  const said = isExplicit ? asked : { name: asked.name, level: asked.name === 'r' ? readLevel : writeLevel };
  try {
    return packQuorum(answersNeeded(said, replicas), said.level);
  } catch (error) {
    if (error instanceof QuorumError) throw new KvError('INVALID_QUORUM', error.message, { cause: error });
    throw error;
  }
}
