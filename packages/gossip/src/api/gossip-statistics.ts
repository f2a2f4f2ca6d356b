import type { RefusalReason } from '../messages/message-validation.ts';

/** A gossiper's counters since its construction. */
export interface GossipStatistics {
  readonly rounds: number;
  readonly messagesSent: number;
  readonly messagesReceived: number;
  /** Messages refused, by reason. */
  readonly refusals: Readonly<Record<RefusalReason, number>>;
  /** The number of times that this process was paused. A pause does not count as silence of the other members. */
  readonly pauses: number;
  /** Ticks that came more than one and a half heartbeat intervals after the one before. */
  readonly lateTicks: number;
}

/** The mutable counters. Callers get snapshots. */
export class GossipCounters implements GossipStatistics {
  rounds = 0;
  messagesSent = 0;
  messagesReceived = 0;
  pauses = 0;
  lateTicks = 0;
  readonly refusals: Record<RefusalReason, number> = {
    malformed: 0,
    oversized: 0,
    'foreign-cluster': 0,
    'generation-jump': 0,
    'heartbeat-jump': 0,
    'own-id': 0,
    'forgotten-sender': 0,
    'table-full': 0,
  };

  snapshot(): GossipStatistics {
    return { ...this, refusals: { ...this.refusals } };
  }
}
