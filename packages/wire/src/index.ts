/**
 * The frames and messages that nodes and clients exchange, and the records and keys that replicas store.
 *
 * Everything here is a pure function of bytes and values, except for the state of a connection: {@link FrameDecoder} holds a
 * partial frame, {@link Outbox} the frames to be written together, and {@link OpenRequests} the unanswered requests, which an
 * {@link Alarm} wakes. Any bytes decode to a value or throw a {@link WireError}.
 * @packageDocumentation
 */
export * from './alarm.ts';
export { copyBytes } from './bytes/copy-bytes.ts';
export * from './change-id.ts';
export { WireError, type WireErrorCode } from './errors.ts';
export { FramePool } from './frame-pool.ts';
export { decodeFrame, decodeTraced, encodeFrame, encodeTraced, maxFrameBytes } from './frame.ts';
export type { Frame, FrameHeader, TracedFrame } from './frame.ts';
export * from './frame-cutter.ts';
export * from './frame-decoder.ts';
export * from './identity.ts';
export { maxContentTypeBytes, maxKeyBytes, maxLostRanges, maxMetaBytes, maxProposerBytes } from './layout/fields.ts';
export { type AccessEntry, bytesOfAccess, type Grant, type Verb } from './messages/access.ts';
export type * from './messages/any-request.ts';
export * from './messages/asked-quorum.ts';
export type * from './messages/change.ts';
export type * from './messages/client.ts';
export type * from './messages/elastic.ts';
export { vacant } from './messages/elastic.ts';
export type * from './messages/gossip.ts';
export { anyClusterId, type Hello } from './messages/hello.ts';
export type * from './messages/keyspace.ts';
export type * from './messages/keyspace-change.ts';
export type { Message, MessageType } from './messages/message.ts';
export type * from './messages/purge.ts';
export type * from './messages/register.ts';
export type * from './messages/replica.ts';
export { type AnswerTo, isReply, type Question, replyTypeOf } from './messages/replies.ts';
export type * from './messages/scaling.ts';
export type * from './messages/scan.ts';
export { maxScanEntries } from './messages/scan.ts';
export type * from './messages/sibling.ts';
export { decodeFoundSiblings, encodeFoundSiblings } from './messages/sibling.ts';
export type * from './messages/takeover.ts';
export type * from './messages/topology.ts';
export { hasParts } from './messages/topology-parts.ts';
export type * from './messages/topology-register.ts';
export type * from './messages/tree.ts';
export * from './negotiate.ts';
export * from './node-records.ts';
export * from './open-requests.ts';
export * from './outbox.ts';
export {
  compareMetas,
  compareMetaVersions,
  deadlineOfMeta,
  decodeRecordMeta,
  differInCountingDeadlines,
  encodeRecordMeta,
  isRecordMeta,
  isEmptySetMeta,
  isSiblingSetMeta,
  isTombstoneMeta,
  packingOfMeta,
  plainMeta,
  type RecordMeta,
  type SiblingSetMeta,
  type TombstoneMeta,
  type ValueMeta,
  valueCodecs,
  versionBytesOfMeta,
  versionOfBytes,
  versionOfMeta,
} from './record-meta.ts';
export * from './register-record.ts';
export { decodeScanCursor, encodeScanCursor, type ScanCursor, scanFilter } from './scan-cursor.ts';
export { decodeContext, encodeContext, maxContextActors, maxContextBytes } from './siblings/sibling-context.ts';
export * from './siblings/sibling-record.ts';
export * from './storage-key.ts';
export * from './told-clock.ts';
export * from './traceparent.ts';
export * from './trees-file.ts';
export * from './uuid.ts';
