/** Keeps new nodes of releases before 0.8.0 out of a cluster that divides plain numbers of replicas among data centres. */
import { RequestError, type TopologyConfig } from '@kv/cluster-node';
import { dividesCopies } from '@kv/cluster-node/internal';
import type { TopologyState } from '@kv/wire';

/**
 * Such a founder would begin with other owners under the same epoch. A server that joins would take the counts for a user's, and so wait
 * for fewer answers at a local level.
 * @throws RequestError MEMBERS_TOO_OLD
 */
export function checkOlderNode(topology: TopologyConfig | TopologyState): void {
  if (!dividesCopies(topology)) return;
  const why = 'this cluster divides replicas among data centres, which releases before 0.8.0 cannot do';
  throw new RequestError('MEMBERS_TOO_OLD', `${why}: install the same release on all nodes`);
}
