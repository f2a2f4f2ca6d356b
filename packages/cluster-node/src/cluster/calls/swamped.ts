/**
 * The other owners make quorums without a slow member, so nothing limits the work that they send it. The iterations of its event loop
 * would grow until it is declared down. So it refuses their requests late in a long iteration. It refuses sooner where the
 * coordinator has said that the other owners suffice.
 */
import type { ReplicaPlan } from '@kv/quorum';
import { type FrameHeader } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import { lagsPerIteration, loadAt } from '../../base/lag-monitor.ts';
import type { PlacedTopology } from '../topology/topology.ts';
import { isDependable, type OwnerSignals } from './usable-owners.ts';

export interface Quorum extends Pick<ReplicaPlan, 'replicas' | 'needed'> {
  /** The owner to which the range is being handed over. It may not serve yet. */
  readonly receiver?: string | undefined;
  /** True if the messages to the owners may share pages with those of other keys. */
  readonly isPaged?: boolean | undefined;
}

export type SpareOwnerParts = Uses<'lag'> & OwnerSignals;

interface SwampedParts extends Uses<'lag'> {
  readonly topology: () => PlacedTopology;
}

const maxIterationMs = 1000;
/**
 * An owner that the quorum does not need refuses requests once its event-loop iteration is this much longer than those of the needed
 * owners. With a higher value, the changes that it coordinates miss their deadlines, because each takes several iterations. With a
 * lower value, it misses more writes, which hints and repair must copy.
 */
const maxExtraMs = 75;

/**
 * Returns the `refuseAfterMs` of a coordinator's request to an owner, or undefined if the quorum may need that owner. Only healthy
 * owners with less lag can replace it. So the quickest healthy owners, as many as the quorum needs, never get a limit.
 */
export function refusalLimitMs(parts: SpareOwnerParts, to: string, quorum: Quorum): number | undefined {
  const { lag, responsiveness, self } = parts;
  const itsLagMs = responsiveness.likelyLagOf(to);
  if (loadAt(itsLagMs) === 'calm' || quorum.needed >= quorum.replicas.length) return undefined;
  if (responsiveness.hasLostLink(to)) return undefined;
  const lagsMs = quorum.replicas
    .filter((owner) => owner !== quorum.receiver && isDependable(parts, owner, maxExtraMs))
    .map((owner) => (owner === self ? lag.delayMs : responsiveness.likelyLagOf(owner)))
    .sort((a, b) => a - b);
  const quorumLagMs = lagsMs[quorum.needed - 1];
  if (quorumLagMs === undefined || quorumLagMs >= itsLagMs) return undefined;
  return Math.min(maxIterationMs, Math.round(maxExtraMs + lagsPerIteration * quorumLagMs));
}

/** True if this member must refuse the request. */
export function isSwamped({ lag, topology }: SwampedParts, { keyspaceId, refuseAfterMs }: FrameHeader): boolean {
  const iterationMs = lag.starvedIterationMs;
  if (iterationMs >= maxIterationMs) return true;
  if (refuseAfterMs === undefined || iterationMs < refuseAfterMs) return false;
  // Outside strong keyspaces a refused write returns as a hint, so refusing helps only a member that is far behind.
  return lag.worstIterationMs >= maxIterationMs || topology().keyspaceById(keyspaceId)?.mode === 'strong';
}
