/**
 * Who has which copy while copies move. A range whose copies lie where the ring says has nothing here; of all others the topology
 * names the owners, one for each place, and what is being done about it.
 */
import { type MovingRange, type TopologyKeyspace, type TopologyState, vacant } from '@kv/wire';
import { numberOfRange } from '../../base/range.ts';
import type { PlacedRange, Topology } from './topology.ts';

/** By the number of the range. */
export function placedRanges({ elastic, members }: TopologyState): ReadonlyMap<number, PlacedRange> {
  const idOf = (member = vacant): string | undefined => members[member]?.id;
  const placed = ({ owners, step }: MovingRange): PlacedRange => ({
    owners: owners.map((owner, place) => idOf(owner) ?? idOfVacant(place)),
    step: step && { ...step, from: idOf(step.from), to: idOf(step.to) },
  });
  return new Map((elastic?.moving ?? []).map((range) => [numberOfRange(range), placed(range)]));
}

/** Whether the same members have copies of the range, are getting one or giving one up. */
export function haveSameCopies(a: PlacedRange | undefined, b: PlacedRange | undefined): boolean {
  if (a === undefined || b === undefined || a.owners.length !== b.owners.length) return false;
  const isSameStep = a.step?.from === b.step?.from && a.step?.to === b.step?.to;
  return isSameStep && a.owners.every((owner, place) => owner === b.owners[place]);
}

/** Whether the member is to own nothing, and to go once it has given everything up. */
export function isLeaving(member: string, { elastic, members }: TopologyState): boolean {
  return elastic?.leaving.some((index) => members[index]?.id === member) === true;
}

/**
 * Members that have a part of the ring, and stay. Only these can own copies of a new keyspace, or become voters.
 * @param isReady whether a member that has no part yet counts too; default: it does not
 */
export function stayingOwners(
  { members, owners, elastic }: TopologyState,
  isReady: (member: string) => boolean = () => false,
): TopologyState['members'] {
  const owning = new Set(owners);
  const isOwner = (id: string, index: number): boolean => owning.has(index) || isReady(id);
  return members.filter(({ id }, index) => elastic?.leaving.includes(index) !== true && isOwner(id, index));
}

/** How many copies the data of a keyspace is to have. While some are being given up, its `replicas` is the number from before. */
export function copiesWanted({ elastic }: TopologyState, { id, replicas }: TopologyKeyspace): number {
  const { resizing } = elastic ?? {};
  return resizing?.keyspaceId === id ? resizing.replicas : replicas;
}

/** Drawn at random: people who write a topology by hand may give their members ids of zeros. */
const vacantPrefix = '5d0c8e6b-4f27-4b93-a6d1-';

/** What stands for the owner in a place that nobody fills: a member that is down, and that no member has the id of. */
export function idOfVacant(place: number): string {
  return vacantPrefix + place.toString(16).padStart(12, '0');
}

/** Whether it was a member, and is none any more. */
export function isFormer(topology: Topology, id: string): boolean {
  const { elastic } = topology.state;
  return elastic !== undefined && topology.member(id) === undefined && elastic.former.includes(id);
}

/** The other members whose clocks count. Many new members, which own nothing yet, must not outvote the rest. */
export function otherRingMembers({ elastic, members, owners }: TopologyState, self: string): string[] {
  const owning = new Set(owners);
  const isOnRing = (index: number): boolean => elastic === undefined || owning.has(index);
  return members.flatMap(({ id }, index) => (id !== self && isOnRing(index) ? [id] : []));
}

export function isVacant(member: string): boolean {
  return member.startsWith(vacantPrefix);
}
