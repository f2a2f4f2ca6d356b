/** Who owns what, as a node told it: which nodes hold a key, in the order of the ring that the nodes themselves use. */
import { type Ring, ringOf, tokenOf } from '@kv/hash-ring';
import { answersNeeded, type AskedQuorum, QuorumError } from '@kv/quorum';
import { type ConflictRule, type KeyspaceMode, packQuorum, type TopologyKeyspace, type TopologyState } from '@kv/wire';
import type { ClusterInfo } from './client.ts';
import { KvError } from './errors.ts';
import type { NameOf } from './verdict.ts';

export interface Owners {
  /** Whom to ask: servers in the client's data centre first. Of these, and of the others, the replicas of the key come first. */
  readonly addresses: readonly string[];
  /** All replicas of the key, in the same order. */
  readonly replicas: readonly string[];
}

/** The destination of one request: computed once and carried through it. */
export interface Destination extends Owners {
  /** 0: to no keyspace. */
  readonly keyspaceId: number;
  readonly epoch: number;
  readonly partition: number;
  readonly nameOf: NameOf;
}

/** The destination of a request in a keyspace, and the rules of this keyspace. */
export interface Route extends Destination {
  readonly mode: KeyspaceMode;
  /** Replies that the request needs, as `packQuorum` has it, checked against the number of replicas; of a strong keyspace always a majority. */
  readonly needed: number;
  /** Time to live of values whose writer names none; 0: for ever. */
  readonly ttlMs: number;
  /** How the keyspace takes writes that know nothing of each other. */
  readonly conflict: ConflictRule;
}

/** Any node can coordinate any request, but no request is tried at more of them than this. */
const maxMembers = 12;

export class TopologyView {
  readonly epoch: number;
  readonly clusterId: string;
  readonly info: ClusterInfo;
  /** Addresses of the members of whom a majority decides about the topology. */
  readonly voters: readonly string[];
  readonly #keyspaces: readonly TopologyKeyspace[];
  readonly #ring: Ring;
  readonly #addressOf: ReadonlyMap<string, string>;
  readonly #seeds: readonly string[];
  /** Members in the client's own data centre, if it has one. */
  readonly #near: ReadonlySet<string>;
  /** By number of replicas and partition, whom to ask; computed when a key first needs it. */
  readonly #candidates = new Map<number, (Owners | undefined)[]>();
  readonly #names: ReadonlyMap<string, string>;
  readonly nameOf: NameOf = (id) => this.#names.get(id) ?? id;

  /**
   * @param seeds addresses that the client was given, asked when no member can be reached where it should be
   * @param home the client's data centre
   * @throws RingError when the owners are not those of a ring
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

  /** Another one once the keyspace was dropped and made again; undefined where it is not known. */
  idOf(name: string): number | undefined {
    return this.#keyspaces.find((keyspace) => keyspace.name === name)?.id;
  }

  /** Of the member at this address, if there is one. */
  nameAt(address: string): string | undefined {
    return this.info.members.find((member) => member.address === address)?.name;
  }

  /** Every node that may be there. */
  get addresses(): readonly string[] {
    return [...new Set([...this.#addressOf.values(), ...this.#seeds])];
  }

  /** @throws KvError UNKNOWN_KEYSPACE, INVALID_QUORUM, NOT_SUPPORTED */
  route(name: string, key: Uint8Array, quorum: AskedQuorum): Route {
    return this.routeToPartition(name, this.partitionOf(key), quorum);
  }

  partitionOf(key: Uint8Array): number {
    return this.#ring.partitionOf(tokenOf(key));
  }

  /**
   * To those who own the partition; a number beyond the last one is as good as any.
   * @throws KvError UNKNOWN_KEYSPACE, INVALID_QUORUM
   */
  routeToPartition(name: string, partition: number, quorum: AskedQuorum): Route {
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

  /** Those in the client's data centre come first. */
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

/** What a request does not say is as the keyspace says. */
function checkQuorum(asked: AskedQuorum, { name, mode, replicas, readLevel, writeLevel }: TopologyKeyspace): number {
  const isSaid = asked.number !== undefined || asked.level !== undefined;
  if (isSaid && mode === 'strong') {
    const said = asked.number === undefined ? `level ${asked.level}` : `${asked.name} = ${asked.number}`;
    const message = `keyspace ${name} is strong, where a majority of the owners always answers: remove ${said}`;
    throw new KvError('NOT_SUPPORTED', message);
  }
  const said = isSaid ? asked : { name: asked.name, level: asked.name === 'r' ? readLevel : writeLevel };
  try {
    return packQuorum(answersNeeded(said, replicas), said.level);
  } catch (error) {
    if (error instanceof QuorumError) throw new KvError('INVALID_QUORUM', error.message, { cause: error });
    throw error;
  }
}
