/** Decides which owners a watch reads. It always needs a majority, so that it never reads an older state after a newer one. */
import type { TopologyKeyspace } from '@kv/wire';
import { centresOf } from '../../cluster/topology/data-centres.ts';
import {
  isLocalLevel,
  type NeededOwners,
  neededOwners,
  type PlacedPartition,
} from '../../cluster/topology/needed-owners.ts';
import type { Topology } from '../../cluster/topology/topology.ts';

export function watchLevel({ mode, readLevel }: TopologyKeyspace): 'quorum' | 'local-quorum' {
  return mode !== 'strong' && isLocalLevel(readLevel) ? 'local-quorum' : 'quorum';
}

/** Returns the owners that the watches of this member read. */
export function watchedOwners(placed: PlacedPartition, self: string): NeededOwners {
  const home = placed.topology.member(self)?.dataCentre;
  // Only `each-quorum` has several groups.
  return neededOwners(placed, watchLevel(placed.keyspace), home)[0] as NeededOwners;
}

/** Returns the data centre that the watches of this member read, with its number of replicas. Undefined if they read all. */
export function watchedCentre(
  topology: Topology,
  keyspaceId: number,
  self: string,
): { readonly name: string; readonly replicas: number } | undefined {
  const keyspace = topology.keyspaceById(keyspaceId);
  const name = topology.member(self)?.dataCentre;
  if (keyspace === undefined || name === undefined || watchLevel(keyspace) === 'quorum') return undefined;
  const replicas = centresOf(topology.state, keyspace)?.[name];
  return replicas === undefined ? undefined : { name, replicas };
}
