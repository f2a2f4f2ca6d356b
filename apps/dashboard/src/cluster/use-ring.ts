import { useRef } from 'preact/hooks';
import type { Connection } from '../api/connection.ts';
import type { Ring } from '../api/types.ts';
import { type Loaded, useLoad } from '../base/hooks.ts';
import type { Cluster } from './use-cluster.ts';

/** The node's work for an answer grows with the partitions, so the time until the next request does too. */
const restMsPerPartition = 2;

/** Loads the ring when the epoch has changed: every step of a move raises it. After a split it loads at once. */
export function useRing(connection: Connection, cluster: Cluster, keyspace: string): Loaded<Ring> {
  const path = `v1/cluster/ring?keyspace=${keyspace}`;
  const wanted = useRef({ epoch: cluster.status?.epoch, restUntilMs: 0 }).current;
  if (performance.now() >= wanted.restUntilMs) wanted.epoch = cluster.status?.epoch;
  return useLoad(
    async (signal) => {
      const ring = await connection.json<Ring>(path, { signal });
      wanted.restUntilMs = performance.now() + ring.partitions.length * restMsPerPartition;
      return ring;
    },
    [path],
    [wanted.epoch, cluster.status?.partitions, cluster.returns],
  );
}
