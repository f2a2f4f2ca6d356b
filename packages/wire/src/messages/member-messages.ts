/** The messages that only nodes and the command `kv` send. The client's bundle replaces this module with an empty table. */
import type { MessageLayouts } from '../layout/composites.ts';
import { type ActivityMessage, activityMessages } from './activity.ts';
import { type AtomicStepMessage, atomicStepMessages } from './atomic.ts';
import { type CentreMessage, centreMessages } from './centres.ts';
import { type ErasureMessage, erasureMessages } from './erasure.ts';
import { type KeptJournalMessage, keptJournalMessages } from './kept-journal.ts';
import { type JournalMessage, journalMessages } from './prefix-watch.ts';
import { type GossipMessage, gossipMessages } from './gossip.ts';
import { type HealingMessage, healingMessages } from './healing.ts';
import { type HealthMessage, healthMessages } from './health.ts';
import { type MemberPage, memberPageMessages } from './member-page.ts';
import { type PurgeMessage, purgeMessages } from './purge.ts';
import { type RebalanceMessage, rebalanceMessages } from './rebalance.ts';
import { type RedisAddress, redisAddressMessages } from './redis-address.ts';
import { type RegisterBatchMessage, registerBatchMessages } from './register-batch.ts';
import { type RegisterMessage, registerMessages } from './register.ts';
import { type ReplicaMessage, replicaMessages } from './replica.ts';
import { type PageMessage, pageMessages } from './restore-page.ts';
import { type RoomMessage, roomMessages } from './room.ts';
import { type ScalingMessage, scalingMessages } from './scaling.ts';
import { type ReplicaScanMessage, replicaScanMessages } from './replica-scan.ts';
import { type TopologyRegisterMessage, topologyRegisterMessages } from './topology-register.ts';
import { type TreeMessage, treeMessages } from './tree.ts';
import { type ReplicaWatchMessage, replicaWatchMessages } from './watch.ts';
import { type WriteManyMessage, writeManyMessages } from './write-many.ts';

export type MemberMessage =
  | ActivityMessage
  | AtomicStepMessage
  | CentreMessage
  | ErasureMessage
  | GossipMessage
  | HealingMessage
  | HealthMessage
  | JournalMessage
  | KeptJournalMessage
  | MemberPage
  | PageMessage
  | PurgeMessage
  | RebalanceMessage
  | RedisAddress
  | RegisterMessage
  | RegisterBatchMessage
  | ReplicaMessage
  | ReplicaScanMessage
  | ReplicaWatchMessage
  | RoomMessage
  | ScalingMessage
  | TopologyRegisterMessage
  | TreeMessage
  | WriteManyMessage;

export const memberMessages: MessageLayouts<MemberMessage> = {
  ...activityMessages,
  ...atomicStepMessages,
  ...centreMessages,
  ...erasureMessages,
  ...gossipMessages,
  ...healingMessages,
  ...healthMessages,
  ...journalMessages,
  ...keptJournalMessages,
  ...memberPageMessages,
  ...pageMessages,
  ...purgeMessages,
  ...rebalanceMessages,
  ...redisAddressMessages,
  ...registerMessages,
  ...registerBatchMessages,
  ...replicaMessages,
  ...replicaScanMessages,
  ...replicaWatchMessages,
  ...roomMessages,
  ...scalingMessages,
  ...topologyRegisterMessages,
  ...treeMessages,
  ...writeManyMessages,
};
