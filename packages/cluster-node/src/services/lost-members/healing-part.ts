/** Changes the part of the topology that healing keeps: the announced maintenance, and the members that it removed. */
import type { TopologyMember, TopologyState } from '@kv/wire';

/** Maintenance is bounded, so that healing is not off for ever after somebody forgot to end it. */
export const maxMaintenanceMs: number = 7 * 86_400_000;
const maxRemoved = 256;

const emptyPart = { maintenanceUntil: 0, removed: [] };

/**
 * Returns the next epoch with an empty part, or the same state if it has the part. Adding the part needs every member's
 * word that it can read it, which a member that is down cannot give.
 */
export function withHealingPart(state: TopologyState): TopologyState {
  return state.healing === undefined ? { ...state, epoch: state.epoch + 1, healing: emptyPart } : state;
}

/** @param until in milliseconds since 1970; 0 ends the maintenance */
export function withMaintenance(state: TopologyState, until: number): TopologyState {
  const { healing = emptyPart, epoch } = state;
  if (healing.maintenanceUntil === until) return state;
  return { ...state, epoch: epoch + 1, healing: { ...healing, maintenanceUntil: until } };
}

/** Notes the members in the epoch that removes them. */
export function withRemoved(state: TopologyState, members: readonly TopologyMember[]): TopologyState {
  const { healing = emptyPart } = state;
  const removed = [...healing.removed, ...members.map(({ address: _, ...member }) => member)];
  return { ...state, healing: { ...healing, removed: removed.slice(-maxRemoved) } };
}
