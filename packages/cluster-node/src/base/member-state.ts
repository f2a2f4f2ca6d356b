/** The failure detector's verdict on a member. */
import type { Liveness } from '@kv/gossip';

/** A member is `unheard` if it has been silent since this member started, but does not count as `down` yet. */
export type MemberState = Liveness | 'unheard';

export type StateOf = (member: string) => MemberState;
