/**
 * Decides whether clients should use this member or prefer others. Health checks of all protocols ask here.
 *
 * Without local levels, a member is of use while it hears most voters or most members. With them, it is of use while its data
 * centre serves most partitions, whatever happens to the others.
 */
import type { ConsistencyLevel } from '@kv/quorum';
import type { TopologyKeyspace } from '@kv/wire';
import type { Uses } from '../base/basics.ts';
import { kindOf } from '../base/keyspace-kind.ts';
import type { StateOf } from '../base/member-state.ts';
import { atOnce } from '../base/time-slices.ts';
import type { HealthProblem, MemberHealth } from '../cluster/health/member-health.ts';
import { centresOf, copiesOf, nameOfCopies } from '../cluster/topology/data-centres.ts';
import { areEnough, isLocalLevel, type NeededOwners, neededOwners } from '../cluster/topology/needed-owners.ts';
import { ownerSetsOf } from '../cluster/topology/owner-sets.ts';
import type { PlacedTopology } from '../cluster/topology/topology.ts';
import { knownKeyspace } from '../coordinator/request/request-plan.ts';

interface AvailabilityParts extends Uses<'self'> {
  readonly health: { readonly own: MemberHealth; of(member: string): MemberHealth | undefined };
  readonly membership: { isRecentlyHeard(member: string): boolean };
  readonly stateOf: StateOf;
  readonly topology: () => PlacedTopology;
}

export class Availability {
  readonly #parts: AvailabilityParts;
  #served: ServedPartitions | undefined;

  constructor(parts: AvailabilityParts) {
    this.#parts = parts;
  }

  /**
   * Returns why a load balancer should prefer other members, or undefined. It does not check that this member is ready.
   * @param keyspace judges only this keyspace, at its own levels. Default: the keyspaces with local levels, if it has any
   * @throws RequestError UNKNOWN_KEYSPACE
   */
  whyAvoid(keyspace?: string): string | undefined {
    const { health, self, topology } = this.#parts;
    const served = this.#servedNow();
    const home = this.#centreOf(self);
    if (keyspace !== undefined) {
      const isServed = served.servesKeyspace(knownKeyspace(topology(), keyspace), home);
      return isServed ? this.#whyStandAside() : tooFewReplicas(keyspace);
    }
    if (served.servesLocally(home)) return this.#whyStandAside();
    if (served.canStandInFor(home)) return 'its data centre has too few live replicas, and another one has enough';
    return this.#isCutOff() || this.#areMost(this.#ids(), this.#isHealthy) ? health.own.reason : undefined;
  }

  /** Returns why this member cannot serve most keys of the keyspace, or undefined. A full or damaged member still can. */
  whyUnavailable(keyspace: string): string | undefined {
    const { health, self } = this.#parts;
    const isServed = this.isServedAt(self, keyspace);
    if (isServed !== undefined) return isServed ? undefined : tooFewReplicas(keyspace);
    return this.#isCutOff() ? health.own.reason : undefined;
  }

  /**
   * True if the member's data centre serves most partitions of the keyspace, judging by the members that this one hears.
   * Undefined if the keyspace does not exist, or if no keyspace has local levels: then only the majority counts.
   */
  isServedAt(member: string, keyspace: string): boolean | undefined {
    const served = this.#servedNow();
    const known = served.topology.keyspace(keyspace);
    return known && served.hasLocalLevels ? served.servesKeyspace(known, this.#centreOf(member)) : undefined;
  }

  /** A large cluster that has lost only its voters still serves most keys, so its members must not all leave their load balancer. */
  #isCutOff(): boolean {
    return this.#parts.health.own.problems.includes('no-majority') && !this.#areMost(this.#ids(), this.#isAlive);
  }

  /**
   * A full or damaged member still serves most requests, so it stands aside only while most others have sound disks. Otherwise full
   * disks would leave no member through which to delete keys.
   */
  #whyStandAside(): string | undefined {
    const { health, self } = this.#parts;
    if (!health.own.problems.some(isOfDisk)) return undefined;
    const isSound = (id: string): boolean => this.#isAlive(id) && health.of(id)?.problems.some(isOfDisk) !== true;
    const near = this.#ids().filter((id) => this.#centreOf(id) === this.#centreOf(self));
    return this.#areMost(near, isSound) || this.#areMost(this.#ids(), isSound) ? health.own.reason : undefined;
  }

  readonly #isAlive = (id: string): boolean => this.#parts.stateOf(id) === 'alive';

  readonly #isHealthy = (id: string): boolean => this.#isAlive(id) && this.#parts.health.of(id)?.reason === undefined;

  #areMost(ids: readonly string[], isSo: (id: string) => boolean): boolean {
    return 2 * ids.filter(isSo).length > ids.length;
  }

  #ids(): string[] {
    return this.#parts.topology().state.members.map(({ id }) => id);
  }

  #centreOf(member: string): string | undefined {
    return this.#parts.topology().member(member)?.dataCentre;
  }

  #servedNow(): ServedPartitions {
    const { membership, topology } = this.#parts;
    // A member that hears nobody is slow to suspect the others.
    const alive = this.#ids().filter((id) => this.#isAlive(id) && membership.isRecentlyHeard(id));
    if (this.#served?.isFor(topology(), alive) !== true)
      this.#served = new ServedPartitions(topology(), new Set(alive));
    return this.#served;
  }
}

const isOfDisk = (problem: HealthProblem): boolean => problem !== 'no-majority';

const tooFewReplicas = (keyspace: string): string => `it hears too few replicas for most keys of keyspace ${keyspace}`;

/** Counts the partitions that each data centre serves, for one epoch and one set of live members. It counts each case once. */
class ServedPartitions {
  readonly topology: PlacedTopology;
  readonly #alive: ReadonlySet<string>;
  /** The keyspaces with a local level and with replicas by data centre. */
  readonly #local: readonly TopologyKeyspace[];
  /** The number of live members, by data centre. */
  readonly #aliveIn = new Map<string | undefined, number>();
  readonly #counts = new Map<string, number>();
  #movingKeyspaces: ReadonlySet<number> | undefined;

  constructor(topology: PlacedTopology, alive: ReadonlySet<string>) {
    const { state } = topology;
    this.topology = topology;
    this.#alive = alive;
    this.#local = state.keyspaces.filter((each) => levelsOf(each).some(isLocalLevel) && centresOf(state, each));
    for (const { id, dataCentre } of state.members) {
      if (alive.has(id)) this.#aliveIn.set(dataCentre, (this.#aliveIn.get(dataCentre) ?? 0) + 1);
    }
  }

  isFor(topology: PlacedTopology, alive: readonly string[]): boolean {
    return topology === this.topology && alive.length === this.#alive.size && alive.every((id) => this.#alive.has(id));
  }

  get hasLocalLevels(): boolean {
    return this.#local.length > 0;
  }

  servesKeyspace(keyspace: TopologyKeyspace, home: string | undefined): boolean {
    return 2 * this.#count(keyspace, levelsOf(keyspace), home) > this.topology.state.partitions;
  }

  /**
   * True if the data centre serves most partitions of these keyspaces together. Only their local levels count: a keyspace that
   * writes at `each-quorum` is still read in an outage.
   */
  servesLocally(home: string | undefined, keyspaces = this.#localIn(home)): boolean {
    const counts = keyspaces.map((each) => this.#count(each, levelsOf(each).filter(isLocalLevel), home));
    return 2 * counts.reduce((sum, count) => sum + count, 0) > keyspaces.length * this.topology.state.partitions;
  }

  /** True if another data centre serves the local keyspaces of this one. It must serve its own too, so that it passes its probe. */
  canStandInFor(home: string | undefined): boolean {
    const keyspaces = this.#localIn(home);
    const canStandIn = (other: string | undefined): boolean =>
      other !== home && this.servesLocally(other, keyspaces) && this.servesLocally(other);
    return [...this.#aliveIn.keys()].some(canStandIn);
  }

  #localIn(home: string | undefined): readonly TopologyKeyspace[] {
    return this.#local.filter((each) => home !== undefined && centresOf(this.topology.state, each)?.[home]);
  }

  /** Returns for how many partitions a coordinator in `home` has enough live members at all these levels. */
  #count(keyspace: TopologyKeyspace, levels: readonly ConsistencyLevel[], home: string | undefined): number {
    const { topology } = this;
    const { state } = topology;
    const isMoving = (this.#movingKeyspaces ??= new Set(state.elastic?.moving.map((each) => each.keyspaceId))).has(
      keyspace.id,
    );
    const isSloppy = kindOf(keyspace) === 'plain' && keyspace.sloppy;
    const placement = isMoving ? keyspace.id : [keyspace.replicas, nameOfCopies(copiesOf(state, keyspace))];
    const name = JSON.stringify([placement, levels, isSloppy, home]);
    const known = this.#counts.get(name);
    if (known !== undefined) return known;
    const isServed = (partition: number): boolean =>
      levels.every((level) => this.#areEnough(neededOwners({ topology, keyspace, partition }, level, home), isSloppy));
    let count = 0;
    for (const [partition = 0, ...others] of groupByOwners(topology, keyspace, isMoving)) {
      if (isServed(partition)) count += 1 + others.length;
    }
    this.#counts.set(name, count);
    return count;
  }

  /** In a sloppy request any live member of the same data centre stands in for an owner. */
  #areEnough(groups: readonly NeededOwners[], isSloppy: boolean): boolean {
    if (!isSloppy) return areEnough(groups, (member) => this.#alive.has(member));
    return groups.every(
      ({ dataCentre, needed }) =>
        (dataCentre === undefined ? this.#alive.size : (this.#aliveIn.get(dataCentre) ?? 0)) >= needed,
    );
  }
}

function levelsOf({ mode, readLevel, writeLevel }: TopologyKeyspace): ConsistencyLevel[] {
  return mode === 'strong' ? ['quorum'] : [...new Set([readLevel, writeLevel])];
}

/** Groups the partitions of a keyspace by their present owners. */
function groupByOwners(topology: PlacedTopology, keyspace: TopologyKeyspace, isMoving: boolean): Iterable<number[]> {
  const sets = atOnce(ownerSetsOf(topology, keyspace));
  if (!isMoving) return sets.partitions.filter(Boolean);
  const groups = new Map<number, number[]>();
  sets.ofPartition.forEach((target, partition) => {
    const move = topology.moveOf({ partition, keyspaceId: keyspace.id });
    const set = move === undefined ? target : sets.numberOf(move.owners);
    if (groups.get(set)?.push(partition) === undefined) groups.set(set, [partition]);
  });
  return groups.values();
}
