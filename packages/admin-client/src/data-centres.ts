/** Reads how far each data centre is complete. Every node knows this of all data centres. */
import { askNode, type Credentials } from './ask-node.ts';
import { describeSeconds } from './units.ts';

/** An entry of `dataCentres` in `GET /v1/cluster/status`. */
export interface DataCentreStatus {
  readonly name: string;
  /** True if at least one of its nodes is alive. */
  readonly reachable: boolean;
  /** The writes that the nodes which are not down keep as hints for it. */
  readonly waitingWrites: number;
  /** The age of the oldest of these writes. */
  readonly oldestWaitingMs?: number | undefined;
  /**
   * Its replicas hold all writes that were acknowledged before this moment, in milliseconds since 1970. It is absent if
   * no such moment is known, and stands still while any node is down.
   */
  readonly completeUntil?: number | undefined;
  /** True if it is unreachable, or known to lack writes. */
  readonly behind: boolean;
}

/** Returns undefined if the node does not answer. The list is empty with fewer than two data centres, and before release 0.8.0. */
export async function fetchDataCentres(
  address: string,
  credentials?: Credentials,
): Promise<readonly DataCentreStatus[] | undefined> {
  type Status = { readonly dataCentres?: readonly DataCentreStatus[] };
  const status = await askNode<Status>(address, '/v1/cluster/status', { credentials });
  return status && (status.dataCentres ?? []);
}

/** Returns its line of `kv status`. */
export function describeDataCentre(centre: DataCentreStatus): string {
  const { name, reachable, behind, waitingWrites, oldestWaitingMs = 0, completeUntil } = centre;
  const state = reachable ? (behind ? 'behind' : 'reachable') : 'unreachable and behind';
  const age = describeSeconds(Math.round(oldestWaitingMs / 1000));
  const waiting = [`no writes wait for it`, `1 write waits for it, for ${age}`][waitingWrites];
  const backlog = waiting ?? `${waitingWrites} writes wait for it, the oldest for ${age}`;
  const complete =
    completeUntil === undefined
      ? 'it is not known to be complete yet'
      : `it is complete up to ${new Date(completeUntil).toISOString().replace(/\.\d+Z$/, 'Z')}`;
  return `data centre ${name} is ${state}: ${backlog}; ${complete}`;
}
