/**
 * A question about owners has the same answer for all ranges with the same owners. A cluster has up to millions of ranges, but a
 * small one has only a few sets of owners.
 */
import type { TopologyKeyspace } from '@kv/wire';
import type { Range } from '../../base/range.ts';
import type { PlacedTopology } from './topology.ts';

/** For each set of target owners, its partitions. */
type OwnerSets = readonly (readonly number[])[];

/** By the target owners of partition 0. That list is the same object for all keyspaces and epochs with the same placement. */
const setsByPlacement = new WeakMap<readonly string[], OwnerSets>();
const rangesByEpoch = new WeakMap<PlacedTopology, readonly Range[]>();

/** Returns all ranges that move, and of the others at least one for each set of owners. */
export function distinctRanges(topology: PlacedTopology): readonly Range[] {
  const known = rangesByEpoch.get(topology);
  if (known !== undefined) return known;
  const { elastic, keyspaces } = topology.state;
  const ranges: Range[] = [];
  // A set stays open while all its ranges in the keyspaces so far are moving.
  const openSets = new Map<OwnerSets, OwnerSets>();
  for (const keyspace of keyspaces) {
    const sets = ownerSetsOf(topology, keyspace);
    const keyspaceId = keyspace.id;
    const open: (readonly number[])[] = [];
    for (const partitions of openSets.get(sets) ?? sets) {
      const resting = partitions.find((partition) => topology.moveOf({ partition, keyspaceId }) === undefined);
      if (resting === undefined) open.push(partitions);
      else ranges.push({ partition: resting, keyspaceId });
    }
    openSets.set(sets, open);
  }
  for (const range of elastic?.moving ?? [])
    if (topology.keyspaceById(range.keyspaceId) !== undefined) ranges.push(range);
  rangesByEpoch.set(topology, ranges);
  return ranges;
}

function ownerSetsOf(topology: PlacedTopology, keyspace: TopologyKeyspace): OwnerSets {
  const placement = topology.targetOwners(keyspace, 0);
  const known = setsByPlacement.get(placement);
  if (known !== undefined) return known;
  const { members, partitions } = topology.state;
  // Short names, because there is one for each partition.
  const indexes = new Map(members.map(({ id }, index) => [id, index]));
  const byName = new Map<string, number[]>();
  for (let partition = 0; partition < partitions; partition += 1) {
    const owners = topology.targetOwners(keyspace, partition).map((id) => indexes.get(id) ?? 0);
    const name = String.fromCharCode(...owners.sort((a, b) => a - b));
    if (byName.get(name)?.push(partition) === undefined) byName.set(name, [partition]);
  }
  const sets = [...byName.values()];
  setsByPlacement.set(placement, sets);
  return sets;
}
