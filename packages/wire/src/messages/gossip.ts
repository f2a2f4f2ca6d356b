/**
 * The three steps of a gossip exchange (van Renesse et al. 1998, as in Cassandra): a syn lists versions, an ack sends
 * newer states and requests missing ones, and an ack2 sends those. Every list holds at most 1024 entries, and every id
 * is a UUID.
 *
 * Each exchange also measures the offset between two wall clocks (Cristian 1989). An ack has the operation id of its
 * syn and carries the time, so the sender of the syn knows the offset to within the round trip.
 */
import { text } from '../layout/byte-strings.ts';
import { list, type MessageLayouts, optional, struct } from '../layout/composites.ts';
import { uuid } from '../layout/fields.ts';
import { choice, u48, u64 } from '../layout/scalars.ts';

/** The version of a member's state that the sender knows. */
export interface GossipDigest {
  readonly id: string;
  /** Integer in [0, 2^53), raised at every start of the member. */
  readonly generation: number;
  /** Integer in [0, 2^53), raised by the member itself while it runs. */
  readonly heartbeat: number;
}

export type GossipStatus = 'joining' | 'normal' | 'leaving' | 'left';

/** A member's whole gossip state. */
export interface GossipState extends GossipDigest {
  readonly status: GossipStatus;
  /** Where peers and clients reach the member, at most 255 bytes. */
  readonly address: string;
}

export interface GossipSyn {
  readonly type: 'gossip-syn';
  readonly clusterId: string;
  readonly digests: readonly GossipDigest[];
  /** Members that the sender suspects. */
  readonly suspects: readonly string[];
}

export interface GossipAck {
  readonly type: 'gossip-ack';
  readonly clusterId: string;
  /** The sender's wall clock in milliseconds since 1970, rounded down. Its stamp may be ahead of this. */
  readonly wallMs: number;
  /** The sender's versions of the members for which it wants newer states. */
  readonly digests: readonly GossipDigest[];
  /** States that the receiver lacks. */
  readonly states: readonly GossipState[];
  readonly suspects: readonly string[];
}

export interface GossipAck2 {
  readonly type: 'gossip-ack2';
  readonly clusterId: string;
  /** States that the receiver asked for. */
  readonly states: readonly GossipState[];
  readonly suspects: readonly string[];
}

/** One run of a member, and how far its writes have come. */
export interface Incarnation {
  /** Raised at every start of the member. */
  readonly generation: number;
  /** Raised by the member every few seconds while it acknowledges writes. It never falls, even across restarts. */
  readonly writeMark: number;
}

/**
 * The sender's incarnation, and the receiver's as the sender remembers it. This is how a member detects that it runs on
 * an older copy of its data folder. Only for members with the feature `lives`.
 */
export interface IncarnationReport {
  readonly type: 'lives';
  /** Durable at the sender. Absent until the receiver has reported what it remembers. */
  readonly sender?: Incarnation | undefined;
  /** Absent when the sender remembers nothing of the receiver. */
  readonly receiver?: Incarnation | undefined;
}

export type GossipMessage = GossipSyn | GossipAck | GossipAck2 | IncarnationReport;

const maxEntries = 1024;
const suspects = list(uuid, maxEntries);
const digests = list(struct<GossipDigest>({ id: uuid, generation: u64, heartbeat: u64 }), maxEntries);
const states = list(
  struct<GossipState>({
    id: uuid,
    generation: u64,
    heartbeat: u64,
    status: choice<GossipStatus>({ joining: 1, normal: 2, leaving: 3, left: 4 }),
    address: text(255),
  }),
  maxEntries,
);

const incarnation = struct<Incarnation>({ generation: u64, writeMark: u64 });

export const gossipMessages: MessageLayouts<GossipMessage> = {
  'gossip-syn': [10, { clusterId: uuid, digests, suspects }],
  'gossip-ack': [11, { clusterId: uuid, wallMs: u48, digests, states, suspects }],
  'gossip-ack2': [12, { clusterId: uuid, states, suspects }],
  lives: [13, { sender: optional(incarnation), receiver: optional(incarnation) }],
};
