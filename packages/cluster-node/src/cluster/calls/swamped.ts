/**
 * The other owners make quorums without a slow member, so nothing limits the work that they send it. The iterations of its event loop
 * would grow until it is declared down. So it refuses their requests late in a long iteration.
 */
import type { Uses } from '../../base/basics.ts';
import { lagsPerIteration } from '../../base/lag-monitor.ts';
import type { MemberState } from '../../base/member-state.ts';
import type { PlacedTopology } from '../topology/topology.ts';
import type { Responsiveness } from './responsiveness.ts';

interface SwampedParts extends Uses<'lag' | 'self'> {
  readonly health: {
    of(member: string): { readonly problems: readonly string[]; readonly slow?: boolean | undefined } | undefined;
  };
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
export function isSwamped(parts: SwampedParts, keyspaceId: number): boolean {
  const { lag, self, topology } = parts;
  const iterationMs = lag.starvedIterationMs;
  if (iterationMs >= maxIterationMs) return true;
  if (iterationMs < maxExtraMs) return false;
  // Outside strong keyspaces a request may need all owners. So it is refused early only by a member that could not keep up anyway.
  if (lag.worstIterationMs < maxIterationMs && topology().keyspaceById(keyspaceId)?.mode !== 'strong') return false;
  return topology().state.members.every(({ id }) => id === self || isFarBetterOff(parts, id, iterationMs));
}

/** Unless this holds for all other members, a majority may need this one. */
function isFarBetterOff({ health, responsiveness, stateOf }: SwampedParts, id: string, iterationMs: number): boolean {
  const { problems = [], slow = false } = health.of(id) ?? {};
  if (stateOf(id) !== 'alive' || problems.length > 0 || slow || responsiveness.isOverdue(id, maxExtraMs)) return false;
  return iterationMs >= maxExtraMs + lagsPerIteration * responsiveness.lagOf(id);
}
