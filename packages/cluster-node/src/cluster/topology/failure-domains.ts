/** Machines, racks and data centres: groups of members that can fail together. */
import type { TopologyMember } from '@kv/wire';

/** Returns a name that is the same for exactly the members of one group. */
export type DomainOf = (member: TopologyMember) => string;

/** Members whose addresses have the same host are on one machine. */
export const machineOf = ({ address }: Pick<TopologyMember, 'address'>): string =>
  address.slice(0, address.lastIndexOf(':')).toLowerCase();

export const dataCentreOf: DomainOf = ({ dataCentre = '' }) => dataCentre;

/**
 * As on the ring, a member without a rack is a rack of its own. Racks in different data centres differ even if they
 * have the same name.
 */
export const rackOf = ({ id, rack, dataCentre = '' }: Omit<TopologyMember, 'address'>): string =>
  rack === undefined ? id : JSON.stringify([dataCentre, rack]);

/** Returns the size of the largest group among these members. */
export function largestShare(members: readonly TopologyMember[], domainOf: DomainOf): number {
  const domains = members.map(domainOf);
  return Math.max(0, ...domains.map((domain) => domains.filter((other) => other === domain).length));
}

/** The first item with the lowest cost. Costs are compared number by number. */
export function lowestBy<T>(items: readonly T[], costOf: (item: T) => readonly number[]): T | undefined {
  const compare = (a: readonly number[], b: readonly number[]): number =>
    a.reduce((order, each, at) => order || each - (b[at] ?? 0), 0);
  return items.map((item) => ({ item, cost: costOf(item) })).sort((a, b) => compare(a.cost, b.cost))[0]?.item;
}
