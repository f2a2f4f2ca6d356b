/**
 * The other owners make quorums without a slow member, so nothing limits the work that they send it. The iterations of its event loop
 * would grow until it is declared down. So it refuses their requests late in a long iteration.
 */
import type { Uses } from '../../base/basics.ts';
import { lagsPerIteration } from '../../base/lag-monitor.ts';
import type { MemberState } from '../../base/member-state.ts';
import type { PlacedTopology } from '../topology/topology.ts';
import type { Responsiveness } from './responsiveness.ts';

interface SwampedParts extends Uses<'lag'> {
  readonly responsiveness: Responsiveness;
  readonly topology: () => PlacedTopology;
  readonly stateOf: (member: string) => MemberState;
}

const maxIterationMs = 1000;
/**
 * A member that alone is slow refuses once its iteration is this much longer than those of the others. Higher: the changes that it
 * coordinates, which take several iterations, miss their deadlines. Lower: it misses more writes, which hints and repair must copy.
 */
const maxExtraMs = 75;

/** True if this member must refuse a request about the keyspace. */
export function isSwamped({ lag, responsiveness, stateOf, topology }: SwampedParts, keyspaceId: number): boolean {
  const iterationMs = lag.starvedIterationMs;
  if (iterationMs >= maxIterationMs) return true;
  if (iterationMs < maxExtraMs) return false;
  // Outside strong keyspaces a request may need all owners. So it is refused early only by a member that could not keep up anyway.
  if (lag.worstIterationMs < maxIterationMs && topology().keyspaceById(keyspaceId)?.mode !== 'strong') return false;
  // A majority may need this member unless all others are healthy.
  return topology().state.members.every(
    ({ id }) =>
      stateOf(id) === 'alive' &&
      !responsiveness.isOverdue(id, maxExtraMs) &&
      iterationMs >= maxExtraMs + lagsPerIteration * responsiveness.lagOf(id),
  );
}
