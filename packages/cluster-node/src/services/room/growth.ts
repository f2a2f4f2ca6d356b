/** Estimates how much a plan adds to each member's disk. */
import { numberOfRange, type Range } from '../../base/range.ts';
import { hasWholeCopy } from '../../cluster/topology/places.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';

/** The bytes of one copy of a range; `undefined` if they are not known. */
export type SizeOf = (range: Range) => number | undefined;

/** A range that was not measured counts as the mean of the measured ranges of its keyspace. */
export function sizesFrom(measured: readonly (readonly [Range, number])[]): SizeOf {
  const sizes = new Map(measured.map(([range, bytes]) => [numberOfRange(range), bytes]));
  const totals = new Map<number, { bytes: number; ranges: number }>();
  for (const [{ keyspaceId }, size] of measured) {
    const { bytes = 0, ranges = 0 } = totals.get(keyspaceId) ?? {};
    totals.set(keyspaceId, { bytes: bytes + size, ranges: ranges + 1 });
  }
  return (range) => {
    const total = totals.get(range.keyspaceId);
    return sizes.get(numberOfRange(range)) ?? (total && total.bytes / total.ranges);
  };
}

/**
 * Returns the bytes that each member gains once all moves have ended, less those that it gives away. The result is
 * `NaN` for a member that gains a range of unknown size.
 */
export function growthIn(topology: PlacedTopology, sizeOf: SizeOf): ReadonlyMap<string, number> {
  const growth = new Map<string, number>();
  const add = (member: string, bytes: number): void => void growth.set(member, (growth.get(member) ?? 0) + bytes);
  for (const range of topology.state.elastic?.moving ?? []) {
    const keyspace = topology.keyspaceById(range.keyspaceId);
    if (keyspace === undefined) continue;
    const size = sizeOf(range);
    const owners = topology.owners(keyspace, range.partition);
    const goal = topology.targetOwners(keyspace, range.partition);
    for (const member of goal) if (!owners.includes(member)) add(member, size ?? Number.NaN);
    for (const member of owners) if (!goal.includes(member)) add(member, -(size ?? 0));
  }
  return growth;
}

/** True if a moving range must still be copied to this member. */
export function awaitsCopies(member: string, topology: PlacedTopology): boolean {
  return (topology.state.elastic?.moving ?? []).some(({ keyspaceId, partition }) => {
    const keyspace = topology.keyspaceById(keyspaceId);
    if (keyspace === undefined || topology.owners(keyspace, partition).includes(member)) return false;
    return topology.targetOwners(keyspace, partition).includes(member);
  });
}

/** The members from which the size of a range can be asked. */
export function holdersOf(range: Range, topology: PlacedTopology): string[] {
  const keyspace = topology.keyspaceById(range.keyspaceId);
  if (keyspace === undefined) return [];
  const owners = topology.owners(keyspace, range.partition);
  return owners.filter((owner) => hasWholeCopy(owner, topology, keyspace, range.partition));
}
