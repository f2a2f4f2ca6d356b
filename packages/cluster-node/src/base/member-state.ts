/** What one member believes about another. */
import type { Liveness } from '@kv/gossip';

/** What is known of one member of the topology; `unheard` since this member started, and not yet given up as `down`. */
export type MemberState = Liveness | 'unheard';

export type StateOf = (member: string) => MemberState;
