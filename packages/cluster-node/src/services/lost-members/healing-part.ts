/** Changes the parts of the topology that healing keeps: the announced maintenance, and the members that it removed. */
import type { TopologyMember, TopologyState } from '@kv/wire';
import { mayRejoin } from '../../cluster/topology/places.ts';

/** Maintenance is bounded, so that healing is not off for ever after somebody forgot to end it. */
export const maxMaintenanceMs: number = 7 * 86_400_000;
const maxRemoved = 256;

const emptyPart = { maintenanceUntil: 0, removed: [] };

/**
 * Returns the next epoch with empty parts, or the same state if it has the parts. Adding a part needs every member's
 * word that it can read it, which a member that is down cannot give.
 */
export function withHealingParts(state: TopologyState): TopologyState {
  const { healing = emptyPart, awaited, epoch } = state;
  return awaited === undefined ? { ...state, epoch: epoch + 1, healing, awaited: [] } : state;
}

/** @param until in milliseconds since 1970; 0 ends the maintenance */
export function withMaintenance(state: TopologyState, until: number): TopologyState {
  const { healing = emptyPart, epoch } = state;
  if (healing.maintenanceUntil === until) return state;
  return { ...state, epoch: epoch + 1, healing: { ...healing, maintenanceUntil: until } };
}

/**
 * Notes the members in the epoch that removes them, so that they may join again and hand their writes back.
 * @param untilMs until when the cluster waits for these writes, in milliseconds since 1970
 */
export function withRemoved(state: TopologyState, members: readonly TopologyMember[], untilMs: number): TopologyState {
  const { healing = emptyPart, awaited = [] } = state;
  const removed = [...healing.removed, ...members.map(({ address: _, ...member }) => member)];
  const stillAway = awaited.filter(({ id }) => mayRejoin(state, id));
  return {
    ...state,
    healing: { ...healing, removed: removed.slice(-maxRemoved) },
    awaited: [...stillAway, ...members.map(({ id }) => ({ id, untilMs }))].slice(-maxRemoved),
  };
}
