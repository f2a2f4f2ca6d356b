/**
 * The state that a member announces about itself. Its version is (generation, heartbeat), which only that member
 * raises. Merging takes the greater of two states in a total order, so it is commutative, associative and idempotent.
 * All members therefore reach the same state, however gossip is routed, repeated or reordered.
 */

/** `left` is final within a generation. */
export type MemberStatus = 'joining' | 'normal' | 'leaving' | 'left';

/** The version of one member's state. Both numbers are integers from 0 to 2^53 - 1. */
export interface Digest {
  readonly id: string;
  /** Raised by the member at every start: a restart counter that begins at 1. */
  readonly generation: number;
  /** Raised by the member in every round and whenever its state changes. It starts at 0 in each generation. */
  readonly heartbeat: number;
}

/** One member's state as it is sent in messages. It is never changed in place: a newer state is a new object. */
export interface MemberState extends Digest {
  readonly status: MemberStatus;
  /** Where the member is reached, in whatever form the transport understands. */
  readonly address: string;
}

const statusRanks: Readonly<Record<MemberStatus, number>> = { joining: 0, normal: 1, leaving: 2, left: 3 };

/** True only for the four statuses. */
export function isMemberStatus(value: unknown): value is MemberStatus {
  return value === 'joining' || value === 'normal' || value === 'leaving' || value === 'left';
}

/**
 * Positive if `left` is the newer state. It compares the generation, then having left (which is final within a
 * generation), then the heartbeat. A member never gives two states one version. If corruption does, status and address
 * break the tie in the same way everywhere.
 */
export function compareStates(left: MemberState, right: MemberState): number {
  return (
    left.generation - right.generation ||
    Number(left.status === 'left') - Number(right.status === 'left') ||
    left.heartbeat - right.heartbeat ||
    statusRanks[left.status] - statusRanks[right.status] ||
    (left.address === right.address ? 0 : left.address < right.address ? -1 : 1)
  );
}

/** The newer of two states of the same member. */
export function mergeStates(left: MemberState, right: MemberState): MemberState {
  return compareStates(left, right) >= 0 ? left : right;
}

/** How a local state compares with a peer's digest. */
export type StateAge = 'newer' | 'same' | 'older';

/** Returns `newer` if the peer lacks the state. A `left` state is never `older` within its generation, because it is final. */
export function ageAgainst(state: MemberState, digest: Digest): StateAge {
  if (state.generation !== digest.generation) return state.generation > digest.generation ? 'newer' : 'older';
  if (state.heartbeat === digest.heartbeat) return 'same';
  return state.heartbeat > digest.heartbeat || state.status === 'left' ? 'newer' : 'older';
}

/** True if the first version is the later one. */
export function isAhead(seen: Digest, held: Digest): boolean {
  return seen.generation > held.generation || (seen.generation === held.generation && seen.heartbeat > held.heartbeat);
}
