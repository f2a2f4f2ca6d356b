/** Looks ranges up in a topology. */
import type { TopologyKeyspace } from '@kv/wire';
import { type KeyspaceKind, kindOf } from '../../base/keyspace-kind.ts';
import type { Range } from '../../base/range.ts';
import type { PlacedTopology, Topology } from './topology.ts';

/** Nobody, where there is no such keyspace any more. */
export function ownersIn(topology: Topology, { partition, keyspaceId }: Range): readonly string[] {
  const keyspace = topology.keyspaceById(keyspaceId);
  return keyspace === undefined ? [] : topology.owners(keyspace, partition);
}

export function kindIn(topology: Topology, { keyspaceId }: Range): KeyspaceKind | undefined {
  const keyspace = topology.keyspaceById(keyspaceId);
  return keyspace && kindOf(keyspace);
}

/** Reads for repair and moves give way to requests, except during a handover: then the requests for the range wait for these reads. */
export function mayRunInBackground(topology: PlacedTopology, range: Range): boolean {
  return topology.moveOf(range)?.step?.phase !== 'handing-over';
}

export function rangesIn(
  { state }: Topology,
  matches: (keyspace: TopologyKeyspace, partition: number) => boolean = () => true,
): Range[] {
  const partitions = Array.from({ length: state.partitions }, (_, partition) => partition);
  return state.keyspaces.flatMap((keyspace) =>
    partitions
      .filter((partition) => matches(keyspace, partition))
      .map((partition) => ({ partition, keyspaceId: keyspace.id })),
  );
}
