import type { GossipMessage } from '../messages/gossip-message.ts';
import type { MemberState, MemberStatus } from '../messages/member-state.ts';
import type { RefusalReason } from '../messages/message-validation.ts';

/** One member's local opinion of whether another member is running. Peers never adopt this opinion as a fact. */
export type Liveness = 'alive' | 'suspect' | 'down';

/** The local view of a member. It is a snapshot that later events do not change. */
export interface MemberView extends MemberState {
  /**
   * - `alive`: its heartbeat rises.
   * - `suspect`: its heartbeat does not rise, or it is known only by hearsay and has not been seen alive yet.
   * - `down`: it was suspect for too long, or has left.
   */
  readonly liveness: Liveness;
  /** When the member's state last advanced, in monotonic milliseconds. For a member known only through peers: when it became known. */
  readonly lastHeardAt: number;
}

/** Actions and events for the driver, in the order in which they occurred. */
export type GossipEffect =
  /**
   * Pass the message to the transport, which may lose it. `to` is null for a seed whose id is not known yet. `address`
   * is null for a sender that is not known yet or may have moved: reply on its connection. They are never both null.
   */
  | {
      readonly type: 'send';
      readonly to: string | null;
      readonly address: string | null;
      readonly message: GossipMessage;
    }
  /** A new member. It is `alive` if it sent the message itself, else `suspect` until its heartbeat is seen to rise. */
  | { readonly type: 'member-joined'; readonly member: MemberView }
  /** A member that was suspect or down has been heard from again. */
  | { readonly type: 'member-alive'; readonly member: MemberView }
  /** The member's silence has reached the phi threshold. */
  | { readonly type: 'member-suspected'; readonly member: MemberView; readonly phi: number }
  /** The member stayed suspect for too long. `confirmations` peers suspected it too. */
  | { readonly type: 'member-down'; readonly member: MemberView; readonly confirmations: number }
  /** The member has restarted with a higher generation. */
  | { readonly type: 'member-restarted'; readonly member: MemberView; readonly previousGeneration: number }
  | { readonly type: 'status-changed'; readonly member: MemberView; readonly previous: MemberStatus }
  | { readonly type: 'address-changed'; readonly member: MemberView; readonly previous: string }
  /**
   * The member was removed from the table. After `forget` or a leave, only a higher generation brings the member back. If the
   * member was dropped for being down, its next heartbeat is enough.
   */
  | { readonly type: 'member-forgotten'; readonly id: string; readonly generation: number }
  /**
   * A peer knows a state of this member that this member never produced. `seen` is that state's generation: higher than
   * this member's, or equal if another process runs with the same id and generation. The disk was wiped, rolled back or
   * copied, so stop the process. The gossiper is silent from now on.
   */
  | { readonly type: 'generation-conflict'; readonly seen: number }
  /** The leave has been announced for enough rounds. The process may stop, and the gossiper is silent from now on. */
  | { readonly type: 'leave-spread' }
  /**
   * A message was refused. `from` is empty if it was not a valid id. `detail` names the field, in at most 80
   * characters. If `from` is this member and the reason is `oversized`, an entry did not fit into `maxMessageBytes`.
   */
  | { readonly type: 'refused'; readonly from: string; readonly reason: RefusalReason; readonly detail: string };
