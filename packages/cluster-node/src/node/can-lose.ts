/** Computes which further losses a cluster would survive, from the topology and from the members that answer now. */
import { majority } from '@kv/quorum';
import type { TopologyMember } from '@kv/wire';
import { dataCentreOf, type DomainOf, largestShare, rackOf } from '../cluster/topology/failure-domains.ts';
import { ownersIn } from '../cluster/topology/ranges.ts';
import type { PlacedTopology } from '../cluster/topology/topology.ts';

/** How many more members the cluster can lose in the worst case, as the answering member sees it. */
export interface CanLose {
  /** Losses after which every key still has a copy. -1 means that some key has none now. */
  readonly data: number;
  /** Losses after which every key still has a majority of its copies. -1 means that some key lacks a majority now. */
  readonly availability: number;
  /** Absent if no member names a rack. A member without a rack counts as a rack of its own. */
  readonly rack?: CanLoseDomain;
  /** Absent if no member names a data centre. */
  readonly dataCentre?: CanLoseDomain;
}

/** The guarantees that survive the loss of any one rack or data centre. */
export interface CanLoseDomain {
  /** Every key still has a copy. */
  readonly data: boolean;
  /** A majority of the copies of every key still answers. */
  readonly availability: boolean;
  /** A majority of the voters still answers, so that lost members can be replaced. */
  readonly voters: boolean;
}

export function canLose(topology: PlacedTopology, isUp: (member: string) => boolean): CanLose {
  const { members, voters } = topology.state;
  const up = new Map(members.filter(({ id }) => isUp(id)).map((member) => [member.id, member]));
  const lists = ownerLists(topology);
  const upAmong = (ids: readonly string[]): TopologyMember[] => ids.flatMap((id) => up.get(id) ?? []);
  let [data, availability] = [members.length, members.length];
  for (const owners of lists) {
    const { length } = upAmong(owners);
    data = Math.min(data, length - 1);
    availability = Math.min(availability, Math.max(-1, length - majority(owners.length)));
  }
  const afterLosing = (domainOf: DomainOf): CanLoseDomain => {
    const left = (ids: readonly string[]): number => upAmong(ids).length - largestShare(upAmong(ids), domainOf);
    const keepsMajority = (ids: readonly string[]): boolean => left(ids) >= majority(ids.length);
    const hasCopies = lists.every((owners) => left(owners) > 0);
    return { data: hasCopies, availability: lists.every(keepsMajority), voters: keepsMajority(voters) };
  };
  return {
    data,
    availability,
    ...(members.some(({ rack }) => rack !== undefined) && { rack: afterLosing(rackOf) }),
    ...(members.some(({ dataCentre }) => dataCentre !== undefined) && { dataCentre: afterLosing(dataCentreOf) }),
  };
}

/** The owners of all ranges. Keyspaces with the same copies share their lists, except for ranges that move. */
function ownerLists(topology: PlacedTopology): (readonly string[])[] {
  const { keyspaces, owners, elastic } = topology.state;
  const distinct = new Map(keyspaces.map((keyspace) => [topology.targetOwners(keyspace, 0), keyspace]));
  const placed = [...distinct.values()].flatMap((each) =>
    owners.map((_, partition) => topology.owners(each, partition)),
  );
  const moving = (elastic?.moving ?? []).filter(({ keyspaceId }) => topology.keyspaceById(keyspaceId) !== undefined);
  return [...placed, ...moving.map((range) => ownersIn(topology, range))];
}
