/**
 * Finds the acknowledged writes that a removal may lose although most owners remain: those at `local-quorum`, and those of
 * sloppy quorums. Other members that are down count as lost too, because they may never return either.
 */
import type { MovingRange, TopologyKeyspace, TopologyMember, TopologyState } from '@kv/wire';
import { kindOf } from '../../base/keyspace-kind.ts';
import type { Range } from '../../base/range.ts';
import { spansCentres } from '../../cluster/topology/automatic-placement.ts';
import { centresOf } from '../../cluster/topology/data-centres.ts';
import { machinesOf } from '../../cluster/topology/machines.ts';
import { isLocalLevel, localMajoritiesAmong } from '../../cluster/topology/needed-owners.ts';
import { groupByOwners } from '../../cluster/topology/owner-sets.ts';
import { isVacant } from '../../cluster/topology/places.ts';
import { RingTopology } from '../../cluster/topology/ring-topology.ts';

export interface Removal {
  /** The ids of the members that are removed. */
  readonly gone: readonly string[];
  readonly isDown: (member: string) => boolean;
  /** `give-up` removes whole data centres. */
  readonly by: 'operator' | 'replacement' | 'give-up' | 'healing';
}

/** The members that are down may be the only ones with acknowledged writes of this keyspace. */
export interface Risk {
  readonly keyspace: TopologyKeyspace;
  /** The data centre that took the writes at `local-quorum`. Absent for those of sloppy quorums. */
  readonly dataCentre?: string;
  /** False in a routine removal, which only warns. */
  readonly needsConsent: boolean;
}

/** @param ranges at least those in which the removed members have a part */
export function writesAtRisk(state: TopologyState, ranges: readonly MovingRange[], removal: Removal): Risk[] {
  const outage = new Outage(state, removal);
  const local = spansCentres(state.members) ? localRisks(state, ranges, removal, outage) : [];
  // Any two machines can make a sloppy quorum, even if they own nothing. A call may choose it in every plain keyspace.
  const sloppy = outage.machinesIn() > 1 ? state.keyspaces.filter((keyspace) => kindOf(keyspace) === 'plain') : [];
  return [...local, ...sloppy.map((keyspace) => ({ keyspace, needsConsent: !outage.isRoutine }))];
}

/** Returns the keyspaces in which some keys have no whole copy that answers. */
export function brokenKeyspaces(state: TopologyState, isDown: Removal['isDown']): TopologyKeyspace[] {
  const topology = new RingTopology(state);
  const hasNoCopy = (keyspace: TopologyKeyspace, partition: number): boolean => {
    const { step } = topology.moveOf({ partition, keyspaceId: keyspace.id }) ?? {};
    const holders = [...topology.owners(keyspace, partition), step?.from];
    return holders.every((member) => member === undefined || member === step?.to || isVacant(member) || isDown(member));
  };
  return state.keyspaces.filter((keyspace) =>
    groupByOwners(topology, keyspace).some(([partition = 0]) => hasNoCopy(keyspace, partition)),
  );
}

/** The machines that are down. */
class Outage {
  /** False if several machines have failed in a data centre that may have gone on alone. */
  readonly isRoutine: boolean;
  readonly #machines: readonly { readonly machine: string; readonly dataCentre: string | undefined }[];

  constructor(state: TopologyState, { by, gone, isDown }: Removal) {
    const [machineOf, onRing] = [machinesOf(state), new Set(state.owners)];
    // A server that has never started, such as the replacement, has taken no write.
    const servers = state.members.filter((_, index) => onRing.has(index) || state.elastic?.leaving.includes(index));
    const isLost = ({ id }: TopologyMember): boolean => isDown(id);
    this.#machines = servers.filter(isLost).map((each) => ({ machine: machineOf(each), dataCentre: each.dataCentre }));
    const centres = servers.filter(({ id }) => gone.includes(id)).map(({ dataCentre }) => dataCentre);
    const isDark = servers.filter(({ dataCentre }) => centres.includes(dataCentre)).every(isLost);
    // Servers are healed and replaced without an operator who could consent.
    const isUnattended = by === 'healing' || (by === 'replacement' && !isDark);
    this.isRoutine = isUnattended || this.machinesIn(centres) <= 1 || !spansCentres(state.members);
  }

  /** @param centres default: all */
  machinesIn(centres?: readonly (string | undefined)[]): number {
    const there = this.#machines.filter(({ dataCentre }) => centres?.includes(dataCentre) !== false);
    return new Set(there.map(({ machine }) => machine)).size;
  }
}

function localRisks(
  state: TopologyState,
  ranges: readonly MovingRange[],
  { by, gone, isDown }: Removal,
  outage: Outage,
): Risk[] {
  const topology = new RingTopology(state);
  const centreOf = (member: string): string | undefined => topology.member(member)?.dataCentre;

  const ofMajorities = (keyspace: TopologyKeyspace, range: Range): Risk[] => {
    const { partition } = range;
    const { step } = topology.moveOf(range) ?? {};
    // During a handover the writes of a place are still with its sender, if it has one.
    const holdersOf = (owner: string): (string | undefined)[] =>
      step?.phase === 'handing-over' && step.to === owner ? [owner, step.from] : [owner];
    const isLost = (owner: string): boolean =>
      isVacant(owner) || holdersOf(owner).some((holder) => holder === undefined || isDown(holder));
    const isRemoved = (owner: string): boolean => holdersOf(owner).some((holder = '') => gone.includes(holder));
    const places = topology.owners(keyspace, partition).length;
    return localMajoritiesAmong({ topology, keyspace, partition }, isLost).flatMap(({ dataCentre, replicas }) => {
      // A majority of the only data centre is a majority of all owners, which `losesNothing` judges.
      if (replicas.length === places || !replicas.some(isRemoved)) return [];
      // Otherwise a keyspace with 2 + 1 replicas could never heal, although few calls choose a local level there.
      const isTolerated =
        replicas.length === 1 && !isLocalLevel(keyspace.writeLevel) && outage.machinesIn([dataCentre]) === 1;
      return { keyspace, dataCentre, needsConsent: !isTolerated || by === 'give-up' };
    });
  };

  /** While a data centre loses replicas, the topology no longer says which majority took their writes. */
  const ofDepartures = (keyspace: TopologyKeyspace, range: Range): Risk[] => {
    const { owners = [], step } = topology.moveOf(range) ?? {};
    const holders = [...new Set([...owners, step?.from ?? []].flat())].filter((member) => member !== step?.to);
    const centres = holders.flatMap((member) => (gone.includes(member) && centreOf(member)) || []);
    return centres.flatMap((dataCentre) => {
      const isThere = (member: string): boolean => centreOf(member) === dataCentre;
      const there = holders.filter(isThere);
      const wanted = centresOf(state, keyspace) && topology.targetOwners(keyspace, range.partition).filter(isThere);
      const isAtRisk = there.length > (wanted?.length ?? 0) && 2 * there.filter(isDown).length > there.length;
      return isAtRisk ? { keyspace, dataCentre, needsConsent: !outage.isRoutine } : [];
    });
  };

  // Most ranges have the same owners as many others.
  const distinct = new Map(
    ranges.map((range) => [JSON.stringify([range.keyspaceId, range.owners, range.step]), range]),
  );
  return [...distinct.values()].flatMap((range) => {
    const keyspace = topology.keyspaceById(range.keyspaceId);
    return keyspace?.mode === 'eventual' ? [...ofMajorities(keyspace, range), ...ofDepartures(keyspace, range)] : [];
  });
}
