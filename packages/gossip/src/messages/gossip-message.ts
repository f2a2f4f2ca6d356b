import type { Digest, MemberState } from './member-state.ts';

/**
 * One exchange, as in Cassandra: three messages after which both sides hold the newer of every state they compared.
 *
 *     syn   the versions that the initiator knows
 *     ack   the states that the initiator lacks, and the versions for which the responder wants newer states
 *     ack2  those states
 *
 * A syn may have a summary of the table in place of most digests. The ack then has one too (`summary.ts`).
 *
 * Each message also names the members that its sender considers suspect or down.
 */
export type GossipMessage = GossipSyn | GossipAck | GossipAck2;

interface MessageHead {
  readonly clusterId: string;
  /** Ids of members that the sender considers suspect or down. They confirm the receiver's own suspicions. */
  readonly suspects: readonly string[];
}

/** A compact form of the states of a group of members. Only a reader that holds nearly the same states can decode it. */
export interface GroupSummary {
  /** The hash of the members' whole states: an integer below 2^48. */
  readonly hash: number;
  /** Each member's heartbeat modulo 8, in the order of their ids. */
  readonly digits: readonly number[];
}

/** Opens an exchange. */
export interface GossipSyn extends MessageHead {
  readonly type: 'gossip-syn';
  readonly digests: readonly Digest[];
  /** Summarises the members that `digests` omits. If the summary is empty, the exchange skips those members. */
  readonly summary?: readonly GroupSummary[] | undefined;
}

/** Answers a {@link GossipSyn}. */
export interface GossipAck extends MessageHead {
  readonly type: 'gossip-ack';
  /** The versions that the sender holds of the members for which it requests newer states. */
  readonly digests: readonly Digest[];
  readonly states: readonly MemberState[];
  /** Present if the syn had a summary. */
  readonly summary?: readonly GroupSummary[] | undefined;
}

/** The last message of an exchange. A leaving member also sends it on its own, to announce the leave. */
export interface GossipAck2 extends MessageHead {
  readonly type: 'gossip-ack2';
  readonly states: readonly MemberState[];
}
