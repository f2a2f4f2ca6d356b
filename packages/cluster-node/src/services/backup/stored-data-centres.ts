import type { StorageEngine } from '@kv/lsm-storage/core';
import { decodeTopologyRecord, systemKey, type TopologyKeyspace } from '@kv/wire';
import { centresOf, type CopiesByCentre } from '../../cluster/topology/data-centres.ts';

/**
 * Reads the data centres of a keyspace from a copy of a member's storage. Returns undefined if the keyspace has none, or if the member knew
 * other settings of it than those of the epoch `since`.
 * @throws StorageError for damage
 */
export function storedDataCentres(
  store: Pick<StorageEngine, 'getSync'>,
  keyspace: Pick<TopologyKeyspace, 'id' | 'since'>,
): CopiesByCentre | undefined {
  const record = store.getSync(systemKey('topology'));
  if (record === undefined) return undefined;
  const state = decodeTopologyRecord(record);
  const isKnown = state.keyspaces.some(({ id, since }) => id === keyspace.id && since === keyspace.since);
  return isKnown ? centresOf(state, keyspace) : undefined;
}
