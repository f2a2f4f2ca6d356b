import type { MemberView } from '../api/gossip-effect.ts';
import type { MemberLiveness } from '../detection/member-liveness.ts';
import type { MemberState } from '../messages/member-state.ts';

export interface MemberRecord {
  /** The member's latest known state. The object is replaced by a newer one, and never changed in place. */
  state: MemberState;
  /** The failure detection state. It is replaced when the member restarts, because a new process has new arrival intervals. */
  liveness: MemberLiveness;
  /** The time at which the member's leave became known here; null unless its status is `left`. */
  leftAt: number | null;
}

/**
 * A snapshot of the record for callers. It is copied field by field: drivers call this for every request, and a spread
 * is slow.
 */
export function viewOf({ state, liveness }: MemberRecord): MemberView {
  return {
    id: state.id,
    generation: state.generation,
    heartbeat: state.heartbeat,
    status: state.status,
    address: state.address,
    liveness: liveness.liveness,
    lastHeardAt: liveness.lastHeardAt,
  };
}

/** Compares the ids of two different members, in code unit order. */
export function byId(a: Pick<MemberRecord, 'state'>, b: Pick<MemberRecord, 'state'>): number {
  return a.state.id < b.state.id ? -1 : 1;
}
