/**
 * Plans which servers a request asks. All requests for a partition share one plan, which is kept until the topology or the state of a
 * member changes. The plan of a single request is made from it, and is carried through the request.
 */
import { type AskedQuorum, majority, reachableServers, type ReplicaPlan } from '@kv/quorum';
import { isCentreLevel, type KeyspaceMode, type TopologyKeyspace } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import { RequestError } from '../../base/errors.ts';
import { kindOf } from '../../base/keyspace-kind.ts';
import type { RecordKey } from '../../base/range.ts';
import type { RequestOptions } from '../../base/requests.ts';
import type { PeerRequests } from '../../cluster/calls/peer-requests.ts';
import type { Membership } from '../../cluster/membership/membership.ts';
import { centresOf, groupByRemoteCentre, ownersInDataCentre } from '../../cluster/topology/data-centres.ts';
import type { PlacedTopology, Topology } from '../../cluster/topology/topology.ts';
import { checkKey, checkMode, checkQuorum, refuseQuorum } from './request-checks.ts';

/** The plan that all requests for a partition share. */
interface PartitionPlan extends Omit<ReplicaPlan, 'needed' | 'sloppy'> {
  /** The owner that is taking the partition over from another member. */
  readonly receiver?: string | undefined;
  /** Owners in other data centres, by data centre: one of them gets a write for all. Absent: each gets its own. */
  readonly away?: readonly (readonly string[])[] | undefined;
}

/** The owners that a request counts. */
interface Counted {
  readonly owners: PartitionPlan;
  /** How many of them must answer. */
  readonly needed: number;
  /** For a write: data centres to which this member sends it once these owners have it. */
  readonly others?: readonly string[] | undefined;
  /** Whether the write succeeds only if a majority of the owners in each of those data centres has it too. */
  readonly inEach?: boolean | undefined;
}

export interface RequestPlan extends ReplicaPlan, PartitionPlan, Omit<Counted, 'owners'> {
  /** {@link nearestFirst} puts them in another order. */
  replicas: readonly string[];
  readonly keyspace: TopologyKeyspace;
  readonly place: RecordKey;
}

interface PlansParts extends Uses<'self'> {
  readonly topology: () => PlacedTopology;
  readonly membership: Pick<Membership, 'stateOf' | 'changes'>;
}

/** Fallbacks in a plan, for each replica: more than one failure after another is provided for. */
const fallbacksPerReplica = 2;
/**
 * The highest number of answers in a receipt. Beside the fallbacks there may be one answer for each owner, and one for a hint that the
 * coordinator keeps for this owner.
 */
export const maxAnswers = 32;

export class PartitionPlans {
  readonly #parts: PlansParts;
  /** By keyspace id, with the name of the data centre if the plan is for one only; then by partition. */
  readonly #plans = new Map<number | string, PartitionPlan[]>();
  /** The topology, and the number of changes of the membership, for which the plans were made. */
  #topology: PlacedTopology | undefined;
  #changes = 0;

  constructor(parts: PlansParts) {
    this.#parts = parts;
  }

  /** The data centre of this member. */
  get home(): string | undefined {
    const { self, topology } = this.#parts;
    return topology().member(self)?.dataCentre;
  }

  /**
   * @param mode the mode that the keyspace must have. A strong keyspace always has the level `quorum`, so a request must not name one.
   * @param keyspaceId if the request was planned before: its keyspace may have been renamed, and another one may have the old name
   * @throws RequestError when the key, the keyspace or the quorum is invalid
   */
  ofRequest(request: RequestOptions, quorum: AskedQuorum, mode: KeyspaceMode, keyspaceId?: number): RequestPlan {
    const topology = this.#parts.topology();
    checkKey(request.key);
    const keyspace = knownKeyspace(topology, keyspaceId ?? request.keyspace);
    checkMode(keyspace, mode);
    const { number: r, level } = quorum;
    if (mode === 'strong') refuseQuorum(keyspace.name, { r, level, sloppy: request.sloppy });
    const partition = topology.partitionOf(request.key);
    const place = { partition, keyspaceId: keyspace.id, key: request.key };
    const { owners, needed, others, inEach } = this.count(keyspace, partition, quorum);
    const { replicas, epoch, down, fallbacks, coordinator, receiver, away } = owners;
    const kind = kindOf(keyspace);
    if (kind === 'siblings' && request.sloppy === true) {
      throw new RequestError(
        'NOT_SUPPORTED',
        `keyspace ${keyspace.name} has siblings, so only owners of a key count: a request cannot be sloppy`,
      );
    }
    const sloppy = kind === 'plain' && (request.sloppy ?? keyspace.sloppy);
    // Every field by its name: a plan is made for each request, and copying an object whole takes ten times as long.
    return {
      replicas,
      epoch,
      down,
      fallbacks,
      coordinator,
      receiver,
      away,
      needed,
      others,
      inEach,
      sloppy,
      keyspace,
      place,
    } satisfies Required<RequestPlan>;
  }

  /**
   * Tells which owners count for a request. A level such as `local-quorum` counts the owners of one data centre, or of each, if the
   * keyspace has a number of copies for each data centre.
   * @param keyspace of the current topology
   * @throws RequestError INVALID_QUORUM
   */
  count(keyspace: TopologyKeyspace, partition: number, asked: AskedQuorum): Counted {
    const { name, number } = asked;
    const usual = name === 'r' ? keyspace.readLevel : keyspace.writeLevel;
    const level = asked.level ?? (number === undefined ? usual : undefined);
    const owners = this.of(keyspace, partition);
    const all = { owners, needed: neededAnswers({ name, number, level }, keyspace, owners.replicas.length) };
    if (!isCentreLevel(level)) return all;
    const centres = Object.keys(centresOf(this.#parts.topology().state, keyspace) ?? {});
    const parts = centres.map((centre) => ({ centre, plan: this.of(keyspace, partition, centre) }));
    // The first copies in a data centre may be yet to come.
    const present = parts.filter(({ plan }) => plan.replicas.length > 0);
    const home = present.find(({ centre }) => centre === this.home);
    const counted = ({ centre, plan }: (typeof present)[number]): Counted => ({
      owners: plan,
      needed: level === 'local-one' ? 1 : majority(plan.replicas.length),
      others: present.flatMap((part) => (part.centre === centre ? [] : [part.centre])),
      inEach: level === 'each-quorum',
    });
    if (level !== 'each-quorum') return home === undefined ? all : counted(home);
    const [first] = present;
    if (first === undefined) return all;
    if (name === 'r' || kindOf(keyspace) === 'siblings') {
      // So many owners always include a majority of each data centre.
      return { owners, needed: owners.replicas.length - Math.min(...present.map(({ plan }) => spare(plan))) };
    }
    // If a data centre has too few owners that are up, it refuses the write. So the write begins there, before another data centre has it.
    const short = present.find(({ plan }) => (plan.down?.length ?? 0) > spare(plan));
    return counted(short ?? home ?? first);
  }

  /**
   * @param keyspace of the current topology
   * @param centre only the servers in this data centre; default: all
   */
  of(keyspace: TopologyKeyspace, partition: number, centre?: string): PartitionPlan {
    const { membership, topology } = this.#parts;
    const current = topology();
    if (current !== this.#topology || membership.changes !== this.#changes) {
      this.#plans.clear();
      this.#topology = current;
      this.#changes = membership.changes;
    }
    const name = centre === undefined ? keyspace.id : `${keyspace.id} ${centre}`;
    let plans = this.#plans.get(name);
    if (plans === undefined) this.#plans.set(name, (plans = []));
    return (plans[partition] ??= this.#make(keyspace, partition, centre));
  }

  #make(keyspace: TopologyKeyspace, partition: number, centre: string | undefined): PartitionPlan {
    const { self, membership } = this.#parts;
    const topology = this.#parts.topology();
    const isThere = (member: string): boolean => centre === undefined || topology.member(member)?.dataCentre === centre;
    const replicas =
      centre === undefined
        ? topology.owners(keyspace, partition)
        : ownersInDataCentre(centre, topology, keyspace, partition);
    const { epoch } = topology;
    const { phase, to } = topology.moveOf({ partition, keyspaceId: keyspace.id })?.step ?? {};
    const receiver = phase === 'handing-over' ? to : undefined;
    const down = replicas.filter((owner) => membership.stateOf(owner) === 'down');
    // Members of version 0.1.0 do not pass writes on. A cluster whose topology has the field `elastic` has none of them.
    const away = topology.state.elastic && groupByRemoteCentre(this.home, topology, replicas);
    const others = topology.fallbacks(keyspace, partition).filter(isThere);
    const inState = (...states: string[]): string[] =>
      others.filter((member) => states.includes(membership.stateOf(member)));
    const most = Math.min(fallbacksPerReplica * replicas.length, maxAnswers - 2 * replicas.length);
    // Only owners give dots. If an owner missed a write to a set, it gets the write by anti-entropy, not by a hint.
    const hasHints = kindOf(keyspace) !== 'siblings';
    // Members that were not heard yet, or are suspect, come after those that are believed alive.
    const fallbacks = hasHints ? [...inState('alive'), ...inState('unheard', 'suspect')].slice(0, most) : undefined;
    return { replicas, epoch, receiver, down, away, fallbacks, coordinator: hasHints ? self : undefined };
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

/** How many owners may be missing. */
function spare({ replicas }: PartitionPlan): number {
  return replicas.length - majority(replicas.length);
}

/**
 * @param copies number of copies of the partition, which may be lower than that of the keyspace while that number changes
 * @throws RequestError when the quorum is invalid
 */
function neededAnswers(asked: AskedQuorum, { replicas }: TopologyKeyspace, copies: number): number {
  const needed = checkQuorum(asked, replicas);
  if (copies === replicas) return needed;
  // If a read and a write would have an owner in common among all replicas, they must also have one in common among these copies.
  return needed < majority(replicas)
    ? Math.min(needed, copies)
    : Math.max(majority(copies), needed + copies - replicas);
}

/**
 * Puts the owners into the order in which they are asked: this member, then members that are believed alive, then the others. In each group
 * the nearest comes first, as far as that is known. A member that is taking the range over comes last, because it answers only when it has
 * the whole range.
 * @param plan changed in place, so no other request may have it yet
 */
export function nearestFirst(
  plan: { replicas: readonly string[]; readonly receiver?: string | undefined },
  { self, clock, membership, latencies }: Uses<'clock' | 'latencies' | 'self'> & { readonly membership: Membership },
): void {
  const now = clock.monotonicMs();
  const replicas: string[] = [];
  const distances: number[] = [];
  for (const replica of plan.replicas) {
    let distance = Number.POSITIVE_INFINITY;
    if (replica !== plan.receiver) {
      distance = replica === self ? -1 : membership.suspicionOf(replica) * doubtMs + latencies.usualMs(replica, now);
    }
    let place = replicas.length;
    for (; place > 0 && (distances[place - 1] ?? 0) > distance; place -= 1) {
      distances[place] = distances[place - 1] ?? 0;
      replicas[place] = replicas[place - 1] ?? '';
    }
    distances[place] = distance;
    replicas[place] = replica;
  }
  plan.replicas = replicas;
}

/** Longer than any answer takes. */
const doubtMs = 1e9;

/**
 * Refuses a write if so much waits to be sent to other members that fewer servers than it needs can get it now. A write that is refused
 * before it begins is certainly not made; one that began might be made at too few servers. Where too few servers are up, the write itself
 * finds that out.
 * @throws RequestError BUSY
 */
export function checkRoom(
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
  const waits = `the queues to other members are full: only ${withRoom} can take more`;
  const message = `needed ${needed} servers for the write, but ${waits}; nothing was done: try again later`;
  throw new RequestError('BUSY', message);
}
