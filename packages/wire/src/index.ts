/**
 * The frames and messages that nodes and clients exchange, and the records and keys that replicas store.
 *
 * Everything here is a pure function of bytes and values, except for the state of a connection: {@link FrameDecoder} holds a
 * partial frame, {@link Outbox} the frames to be written together, and {@link OpenRequests} the unanswered requests, which an
 * {@link Alarm} wakes. Any bytes decode to a value or throw a {@link WireError}.
 * @packageDocumentation
 */
export { WireError, type WireErrorCode } from './bytes/errors.ts';
export { FramePool } from './bytes/frame-pool.ts';
export { Alarm, type AlarmPorts, type Sleeper } from './connection/alarm.ts';
export { type Agreement, negotiate, type Offer } from './connection/negotiate.ts';
export { OpenRequests } from './connection/open-requests.ts';
export { Outbox, type OutboxSocket } from './connection/outbox.ts';
export { FrameCutter, type TakeFrame } from './frames/frame-cutter.ts';
export { FrameDecoder } from './frames/frame-decoder.ts';
export { decodeFrame, encodeFrame, encodeTraced, type Frame, type FrameHeader, maxFrameBytes } from './frames/frame.ts';
export { uuidFromBytes, uuidToBytes } from './ids/uuid.ts';
export type { KeyRange } from './layout/fields.ts';
export type { AccessEntry, Grant, Verb } from './messages/access.ts';
export type {
  ActivityReport,
  ActivityRequest,
  ActivitySamples,
  KeyCount,
  OperationKind,
  SampledKey,
  SlowSample,
  TrafficCounts,
  WorkCounts,
} from './messages/activity.ts';
export type { Refusal, Traced } from './messages/any-request.ts';
export type {
  AtomicChange,
  AtomicChangeReply,
  AtomicEntry,
  AtomicOutcome,
  AtomicPart,
  AtomicRead,
  AtomicReadReply,
  AtomicStep,
  AtomicStepReply,
  AtomicWrite,
  StepAction,
  StepOutcome,
} from './messages/atomic.ts';
export type { Change, ChangeCondition, ChangeFailure, ChangeReply, ChangeTo } from './messages/change.ts';
export type { ClientMessage, Delete, Get, GetReply, Put, ReadFailed, WriteReply } from './messages/client.ts';
export type { CentreCopies, DataCentreCopies, Elastic, MoveStep, MovingRange, Resizing } from './messages/elastic.ts';
export type {
  GossipAck,
  GossipAck2,
  GossipDigest,
  GossipMessage,
  GossipState,
  GossipStatus,
  GossipSyn,
  Incarnation,
  IncarnationReport,
} from './messages/gossip.ts';
export type { Hello } from './messages/hello.ts';
export type { AtomicState, CommittedIntent, Intent, PendingIntent } from './messages/intent.ts';
export type { ChangeKeyspace, KeyspaceChange } from './messages/keyspace-change.ts';
export type { KeyspaceSettings } from './messages/keyspace-settings.ts';
export type { ConflictRule, KeyspaceMode, TopologyKeyspace } from './messages/keyspace.ts';
export type { Message } from './messages/message.ts';
export type {
  Changes,
  ChangesReply,
  FeedOptions,
  HeldKey,
  JournalEntry,
  JournalPosition,
  JournalRead,
  JournalReply,
  KeyspaceJournal,
  ReplicaReadMany,
} from './messages/prefix-watch.ts';
export type {
  PurgeHints,
  PurgeMessage,
  PurgeRaise,
  PurgeReply,
  PurgeSeal,
  PurgeWanted,
  RepairWrite,
} from './messages/purge.ts';
export type {
  CopiedEntry,
  CopiedRange,
  CopyRange,
  HandedOver,
  HandOver,
  MoveReport,
  MovesTold,
  RebalanceMessage,
} from './messages/rebalance.ts';
export type {
  Accept,
  AcceptedRegister,
  AcceptReply,
  Prepare,
  PrepareReply,
  RegisterMessage,
  RegisterQuery,
  RegisterQueryReply,
  RegisterWant,
} from './messages/register.ts';
export type {
  GroupCompare,
  GroupCompareReply,
  GroupScan,
  ReplicaScan,
  ReplicaScanReply,
} from './messages/replica-scan.ts';
export type {
  HintRead,
  HintWrite,
  RangeDirty,
  RelayedTo,
  RelayedWrite,
  ReplicaMessage,
  ReplicaRead,
  ReplicaReadReply,
  ReplicaWrite,
  ReplicaWriteReply,
} from './messages/replica.ts';
export type { LoadTold, ScalingMessage, ScalingTold } from './messages/scaling.ts';
export type { ScanBounds, ScanOrder } from './messages/scan-bounds.ts';
export { decodeScanCursor, encodeScanCursor, type ScanCursor, scanFilter } from './messages/scan-cursor.ts';
export type { Segment } from './messages/segment.ts';
export type { Scan, ScannedEntry, ScanReply } from './messages/scan.ts';
export type { ChangeMemory, RegisterValue } from './messages/short-register.ts';
export { decodeContext, encodeContext } from './messages/sibling-context.ts';
export type {
  FoundSibling,
  FoundSiblings,
  GetSiblings,
  PutSibling,
  SiblingContent,
  SiblingExpiry,
  SiblingMessage,
  Siblings,
  SiblingWriteReply,
  SiblingWriteRequest,
} from './messages/sibling.ts';
export type {
  TopologyAccept,
  TopologyAdopt,
  TopologyAdopted,
  TopologyBehind,
  TopologyPrepare,
  TopologyRegisterMessage,
  TopologyReply,
} from './messages/topology-register.ts';
export type { Topology, TopologyMember, TopologyMessage, TopologyRequest, TopologyState } from './messages/topology.ts';
export type {
  TreeCompare,
  TreeCompareReply,
  TreeEntry,
  TreeList,
  TreeListReply,
  TreeMessage,
} from './messages/tree.ts';
export type { Want } from './messages/want.ts';
export type {
  KeyPoll,
  KeySignal,
  KeyState,
  PackedState,
  PollReply,
  ReadState,
  RefusedKey,
  ReplicaWatch,
  ReplicaWatchReply,
  Watch,
  WatchedValue,
  WatchReply,
} from './messages/watch.ts';
export { decodeIdentity, encodeIdentity, type Identity } from './records/identity.ts';
export { decodeTopologyRecord, encodeTopologyRecord } from './records/node-records.ts';
export {
  compareMetaVersions,
  decodeRecordMeta,
  encodeRecordMeta,
  type RecordMeta,
  type SiblingSetMeta,
  type TombstoneMeta,
  type ValueMeta,
  versionOfMeta,
} from './records/record-meta.ts';
export {
  bytesOfBallot,
  decodeRegisterMeta,
  decodeRegisterValue,
  encodeRegisterMeta,
  encodeRegisterValue,
  type RegisterMeta,
} from './records/register-record.ts';
export { decodeSiblings, encodeSiblings, type SiblingRecord, type SiblingValue } from './records/sibling-record.ts';
export {
  acceptorRange,
  type DataKey,
  dataRange,
  decodeAcceptorKey,
  decodeDataKey,
  encodeAcceptorKey,
  encodeDataKey,
  systemKey,
} from './records/storage-key.ts';
export { ChangesFollower } from './watch/changes-follower.ts';
export { type Subscriber, Subscription } from './watch/subscription.ts';
