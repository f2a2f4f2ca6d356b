/**
 * Decides which members a request asks, and how many must answer. All requests for a partition share one cached plan,
 * which lasts until the topology or the state of a member changes. A request's own plan adds the key and the quorum to
 * it.
 */
import { type ConsistencyLevel, majority, type ReplicaPlan, type RequestedQuorum } from '@kv/quorum';
import { chooseReplica, farSlowerThan, reachableServers, type ReplicaSpeed } from '@kv/quorum/internal';
import type { KeyspaceMode, TopologyKeyspace } from '@kv/wire';
import { isCentreLevel } from '@kv/wire/internal';
import type { Uses } from '../../base/basics.ts';
import { RequestError } from '../../base/errors.ts';
import { lagsPerIteration } from '../../base/lag-monitor.ts';
import { kindOf } from '../../base/keyspace-kind.ts';
import type { MemberSpeeds } from '../../base/member-speeds.ts';
import type { RecordKey } from '../../base/range.ts';
import type { RequestOptions } from '../../base/requests.ts';
import type { CentreLinks } from '../../cluster/calls/centre-links.ts';
import type { PeerRequests } from '../../cluster/calls/peer-requests.ts';
import type { Responsiveness } from '../../cluster/calls/responsiveness.ts';
import { takesExtraReads } from '../../cluster/calls/usable-owners.ts';
import type { AddressBook } from '../../cluster/membership/address-book.ts';
import type { Membership } from '../../cluster/membership/membership.ts';
import { centresOf, groupByRemoteCentre, ownersInDataCentre } from '../../cluster/topology/data-centres.ts';
import { sharedMachines } from '../../cluster/topology/machines.ts';
import { neededByCentre, neededOfCopies, neededWhileFilling } from '../../cluster/topology/needed-owners.ts';
import { receiverIn } from '../../cluster/topology/ranges.ts';
import type { PlacedTopology, Topology } from '../../cluster/topology/topology.ts';
import { checkKey, checkMode, checkQuorum, refuseQuorum } from './request-checks.ts';

/** The plan that all requests for a partition share. */
interface PartitionPlan extends Omit<ReplicaPlan, 'needed' | 'sloppy'> {
  /** The owner to which the range is being handed over, if any. */
  readonly receiver?: string | undefined;
  /**
   * The owners in other data centres, grouped by data centre. A write goes to one owner of each group, which relays it.
   * If absent, each owner gets its own message.
   */
  readonly remoteGroups?: readonly (readonly string[])[] | undefined;
}

/** The owners that count towards a request's quorum. */
interface QuorumOwners {
  readonly owners: PartitionPlan;
  /** The number of these owners that must answer. */
  readonly needed: number;
  /** For a write: the other data centres, which get it after these owners have it. */
  readonly others?: readonly string[] | undefined;
  /** True if the write also needs a majority of the owners in each of those data centres. */
  readonly inEach?: boolean | undefined;
}

export interface RequestPlan extends ReplicaPlan, PartitionPlan, Omit<QuorumOwners, 'owners'> {
  /** The owners to ask. {@link nearestFirst} reorders them. */
  replicas: readonly string[];
  readonly keyspace: TopologyKeyspace;
  readonly recordKey: RecordKey;
  readonly askFirst?: string | undefined;
  readonly isForWatch?: boolean | undefined;
  readonly canFailOver?: boolean | undefined;
  readonly isPaged?: boolean | undefined;
}

interface PlansParts extends Uses<'self'> {
  readonly addresses: Pick<AddressBook, 'of'>;
  readonly topology: () => PlacedTopology;
  readonly membership: Pick<Membership, 'stateOf' | 'changes'>;
}

/** A plan has two fallbacks for each replica, because a fallback can fail too. */
const fallbacksPerReplica = 2;
/**
 * The maximum number of answers in a receipt. Besides the fallbacks, it may have one answer for each owner, and one for
 * the hint that the coordinator stores for that owner.
 */
export const maxAnswers = 32;

export class PartitionPlans {
  readonly #parts: PlansParts;
  /** Keyed by keyspace id, plus the data centre if the plan covers only one. Each array is indexed by partition. */
  readonly #plans = new Map<number | string, PartitionPlan[]>();
  /** The cached plans are valid for this topology and this count of membership changes. */
  #topology: PlacedTopology | undefined;
  #changes = 0;
  #machineOf: ReplicaPlan['machineOf'];

  constructor(parts: PlansParts) {
    this.#parts = parts;
  }

  /** The data centre of this member. */
  get home(): string | undefined {
    const { self, topology } = this.#parts;
    return topology().member(self)?.dataCentre;
  }

  /**
   * Validates a request and returns its plan.
   * @param mode the mode that the keyspace must have. A strong keyspace always uses the level `quorum`, so a request
   *   must not name one
   * @param keyspaceId set when replanning: the keyspace may have been renamed, and another one may have the old name
   * @throws RequestError if the key, the keyspace or the quorum is invalid
   */
  ofRequest(request: RequestOptions, quorum: RequestedQuorum, mode: KeyspaceMode, keyspaceId?: number): RequestPlan {
    const topology = this.#parts.topology();
    checkKey(request.key);
    const keyspace = knownKeyspace(topology, keyspaceId ?? request.keyspace);
    checkMode(keyspace, mode);
    const { number: r, level } = quorum;
    if (mode === 'strong') refuseQuorum(keyspace.name, { r, level, sloppy: request.sloppy });
    const partition = topology.partitionOf(request.key);
    const recordKey = { partition, keyspaceId: keyspace.id, key: request.key };
    const { owners, needed, others, inEach } = this.count(keyspace, partition, quorum);
    const { replicas, epoch, down, fallbacks, machineOf, coordinator, receiver, remoteGroups } = owners;
    const kind = kindOf(keyspace);
    if (kind === 'siblings' && request.sloppy === true) {
      throw new RequestError(
        'NOT_SUPPORTED',
        `keyspace ${keyspace.name} has siblings, so only the owners of a key may form its quorum: a request cannot be sloppy`,
      );
    }
    const sloppy = kind === 'plain' && (request.sloppy ?? keyspace.sloppy);
    // The fields are listed by name: this runs for each request, and an object spread takes ten times as long.
    return {
      replicas,
      epoch,
      down,
      fallbacks,
      machineOf,
      coordinator,
      receiver,
      remoteGroups,
      needed,
      others,
      inEach,
      sloppy,
      keyspace,
      recordKey,
      askFirst: request.askFirst,
      isForWatch: request.isForWatch,
      canFailOver: request.canFailOver,
      isPaged: request.isPaged,
    } satisfies Required<RequestPlan>;
  }

  /**
   * Returns the owners that count for a request, and how many must answer. If the keyspace has copies per data centre,
   * a level such as `local-quorum` counts the owners of one data centre, or of each.
   * @param keyspace a keyspace of the current topology
   * @throws RequestError INVALID_QUORUM
   */
  count(keyspace: TopologyKeyspace, partition: number, quorum: RequestedQuorum): QuorumOwners {
    const { name, number } = quorum;
    const level = levelIn(keyspace, quorum);
    const owners = this.of(keyspace, partition);
    const ofAll = checkQuorum({ name, number, level }, keyspace.replicas);
    const all = { owners, needed: neededOfCopies(ofAll, keyspace, owners.replicas.length) };
    if (!isCentreLevel(level)) return all;
    const topology = this.#parts.topology();
    const whileFilling = neededWhileFilling({ topology, keyspace, partition }, level, this.home);
    if (whileFilling !== undefined) return { owners, needed: whileFilling };
    const centres = Object.keys(centresOf(topology.state, keyspace) ?? {});
    // A data centre may not have received its first copies yet.
    const present = centres
      .map((dataCentre) => ({ dataCentre, plan: this.of(keyspace, partition, dataCentre) }))
      .map(({ dataCentre, plan }) => ({ dataCentre, plan, replicas: plan.replicas }))
      .filter(({ replicas }) => replicas.length > 0);
    const separate = neededByCentre(present, level, this.home);
    const [first] = separate;
    if (first === undefined) return all;
    const counted = ({ dataCentre, plan, needed }: typeof first): QuorumOwners => ({
      owners: plan,
      needed,
      others: present.flatMap((part) => (part.dataCentre === dataCentre ? [] : [part.dataCentre])),
      inEach: level === 'each-quorum',
    });
    if (level !== 'each-quorum') return counted(first);
    if (name === 'r' || kindOf(keyspace) === 'siblings') {
      // Any set of this many owners includes a majority of each data centre.
      return { owners, needed: owners.replicas.length - Math.min(...present.map(({ plan }) => spareOwners(plan))) };
    }
    // If a data centre has too few live owners, the write starts there, so that it is rejected before any other data centre
    // stores it.
    const short = separate.find(({ plan }) => (plan.down?.length ?? 0) > spareOwners(plan));
    return counted(short ?? separate.find(({ dataCentre }) => dataCentre === this.home) ?? first);
  }

  /**
   * Returns the cached plan of a partition.
   * @param keyspace a keyspace of the current topology
   * @param centre limits the plan to the members in this data centre
   */
  of(keyspace: TopologyKeyspace, partition: number, centre?: string): PartitionPlan {
    const { addresses, membership, topology } = this.#parts;
    const current = topology();
    if (current !== this.#topology || membership.changes !== this.#changes) {
      this.#plans.clear();
      this.#topology = current;
      this.#changes = membership.changes;
      this.#machineOf = sharedMachines(current.state, (member) => addresses.of(member));
    }
    const name = centre === undefined ? keyspace.id : `${keyspace.id} ${centre}`;
    let plans = this.#plans.get(name);
    if (plans === undefined) this.#plans.set(name, (plans = []));
    return (plans[partition] ??= this.#make(keyspace, partition, centre));
  }

  #make(keyspace: TopologyKeyspace, partition: number, centre: string | undefined): PartitionPlan {
    const { self, membership } = this.#parts;
    const topology = this.#parts.topology();
    const isInCentre = (member: string): boolean =>
      centre === undefined || topology.member(member)?.dataCentre === centre;
    const replicas =
      centre === undefined
        ? topology.owners(keyspace, partition)
        : ownersInDataCentre(centre, topology, keyspace, partition);
    const { epoch } = topology;
    const receiver = receiverIn(topology, { partition, keyspaceId: keyspace.id });
    const down = replicas.filter((owner) => membership.stateOf(owner) === 'down');
    const remoteGroups = groupByRemoteCentre(this.home, topology, replicas);
    const maxFallbacks = Math.min(fallbacksPerReplica * replicas.length, maxAnswers - 2 * replicas.length);
    // Only owners assign dots. An owner that missed a sibling write gets it by anti-entropy, not by a hint.
    const hasHints = kindOf(keyspace) !== 'siblings';
    const others = topology.walkFallbacks(keyspace, partition);
    const fallbacks = hasHints ? this.#firstFallbacks(others, maxFallbacks, isInCentre) : undefined;
    const coordinator = hasHints ? self : undefined;
    return { replicas, epoch, receiver, down, remoteGroups, fallbacks, machineOf: this.#machineOf, coordinator };
  }

  /**
   * Returns the first `count` fallbacks. Live nodes come before those that are suspect or not yet heard from. A second node on
   * the same machine comes last, because a write counts only one node per machine.
   */
  #firstFallbacks(members: Iterable<string>, count: number, isAllowed: (member: string) => boolean): string[] {
    const [alive, doubtful, neighbours]: [string[], string[], string[]] = [[], [], []];
    const machines = new Set<string>();
    for (const member of members) {
      if (alive.length >= count) break;
      const state = isAllowed(member) ? this.#parts.membership.stateOf(member) : undefined;
      if (state === undefined || state === 'down') continue;
      const machine = this.#machineOf?.(member) ?? member;
      (machines.has(machine) ? neighbours : state === 'alive' ? alive : doubtful).push(member);
      if (state === 'alive') machines.add(machine);
    }
    return [...alive, ...doubtful, ...neighbours].slice(0, count);
  }
}

/** @param keyspace its name or its id @throws RequestError UNKNOWN_KEYSPACE */
export function knownKeyspace(topology: Topology, keyspace: string | number): TopologyKeyspace {
  const isName = typeof keyspace === 'string';
  const known = isName ? topology.keyspace(keyspace) : topology.keyspaceById(keyspace);
  if (known !== undefined) return known;
  const which = isName ? JSON.stringify(keyspace) : `with id ${keyspace}`;
  throw new RequestError('UNKNOWN_KEYSPACE', `there is no keyspace ${which}`);
}

/** Returns undefined if the request asks for a number of replicas. */
function levelIn(keyspace: TopologyKeyspace, { level, name, number }: RequestedQuorum): ConsistencyLevel | undefined {
  const usual = name === 'r' ? keyspace.readLevel : keyspace.writeLevel;
  return level ?? (number === undefined ? usual : undefined);
}

/** The number of owners that may fail without losing the majority. */
function spareOwners({ replicas }: PartitionPlan): number {
  return replicas.length - majority(replicas.length);
}

interface NearnessParts extends Uses<'clock' | 'self'> {
  readonly latencies: Pick<MemberSpeeds, 'usualMs'>;
  readonly links?: Pick<CentreLinks, 'roundTripMs'>;
  readonly membership: Membership;
  /**
   * Provides the lag of each owner. Every reply reports the lag, so reads can avoid an overloaded owner without trying
   * it.
   */
  readonly responsiveness?: Pick<Responsiveness, 'lagOf'>;
  /** Without a topology, racks do not affect the order. */
  readonly topology?: () => Pick<Topology, 'member'>;
}

/**
 * Sorts the owners into the order in which they are asked: `askFirst`, this member, members that are believed alive, those with a
 * slow disk (even this one), then the others. Within each group the lowest known latency comes first. But an owner in this member's rack
 * yields only if it is far slower, because the first owner sends the value, and clouds bill the bytes between zones. The receiver of a
 * handover comes last, because it answers only once it has the whole range.
 * @param plan is changed in place, so it must not be shared with another request
 */
export function nearestFirst(
  plan: Pick<RequestPlan, 'replicas' | 'receiver' | 'askFirst'>,
  { self, clock, links, membership, latencies, responsiveness, topology }: NearnessParts,
): void {
  const now = clock.monotonicMs();
  const own = topology?.().member(self);
  const replicas: string[] = [];
  const distances: number[] = [];
  for (const replica of plan.replicas) {
    let distance = Number.POSITIVE_INFINITY;
    if (replica === plan.askFirst) distance = -2;
    else if (replica !== plan.receiver) {
      const queuedMs = lagsPerIteration * (responsiveness?.lagOf(replica) ?? 0);
      const leastMs = queuedMs + (links?.roundTripMs(replica) ?? 0);
      const latencyMs = replica === self ? -1 : Math.max(latencies.usualMs(replica, now), leastMs);
      const other = own?.rack === undefined ? own : topology?.().member(replica);
      const isInOtherRack = other?.rack !== own?.rack || other?.dataCentre !== own?.dataCentre;
      const rankMs = isInOtherRack ? farSlowerThan(latencyMs) : latencyMs;
      distance = membership.suspicionOf(replica) * suspicionPenaltyMs + rankMs;
    }
    let index = replicas.length;
    for (; index > 0 && (distances[index - 1] ?? 0) > distance; index -= 1) {
      distances[index] = distances[index - 1] ?? 0;
      replicas[index] = replicas[index - 1] ?? '';
    }
    distances[index] = distance;
    replicas[index] = replica;
  }
  plan.replicas = replicas;
}

/**
 * Sorts the owners for a get like {@link nearestFirst}, but moves a far slower owner behind a faster one, even if the slower
 * one is this node. The first owner is asked for the value.
 */
export function quickestFirst(
  plan: Pick<RequestPlan, 'replicas' | 'receiver' | 'askFirst'>,
  parts: NearnessParts & Uses<'latencies'>,
): void {
  const { clock, latencies } = parts;
  nearestFirst(plan, parts);
  const now = clock.monotonicMs();
  const speedAt = (index: number, replica: string): ReplicaSpeed =>
    latencies.of(replica)[index === 0 ? 'value' : 'version'];
  if (!plan.replicas.some((replica, index) => speedAt(index, replica).mayYield(now))) return;
  const mayOvertake = (replica: string): boolean => replica !== plan.receiver && takesExtraReads(parts, replica);
  let rest = plan.replicas;
  plan.replicas = plan.replicas.map((_, index) => {
    const speedOf = (replica: string): ReplicaSpeed | undefined =>
      replica !== plan.askFirst && (replica === rest[0] || mayOvertake(replica)) ? speedAt(index, replica) : undefined;
    const chosen = chooseReplica(rest, speedOf, now) as string;
    rest = rest.filter((replica) => replica !== chosen);
    return chosen;
  });
}

/** The penalty for a member that may be down. It exceeds any real latency. */
const suspicionPenaltyMs = 1e9;

/**
 * Applies backpressure: refuses a write if full send queues leave fewer members than it needs. A write that is refused
 * before it starts is certainly not stored, whereas a started one might reach too few members. If too few members are
 * up, the write itself reports that.
 * @throws RequestError BUSY
 */
export function checkSendQueues(
  plan: RequestPlan,
  { peers, counters }: Uses<'counters'> & { readonly peers: PeerRequests },
): void {
  const { replicas, needed, down = [], sloppy = false, fallbacks = [] } = plan;
  let withRoom = 0;
  for (const owner of replicas) if (!down.includes(owner) && !peers.isFull(owner)) withRoom += 1;
  if (withRoom >= needed) return;
  if (sloppy) for (const server of fallbacks) if (!peers.isFull(server)) withRoom += 1;
  if (withRoom >= needed || reachableServers(plan) < needed) return;
  counters.busyRefusals += 1;
  counters.memoryRefusals += 1;
  const waits = `the queues to other nodes are full: only ${withRoom} can take more`;
  const message = `needed ${needed} servers for the write, but ${waits}; nothing was done: try again later`;
  throw new RequestError('BUSY', message);
}
