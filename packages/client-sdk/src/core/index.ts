/**
 * The client without a platform: everything that touches sockets, clocks or randomness comes in through ports.
 * @packageDocumentation
 */
export { type CloseOptions, type ClusterInfo, connectWith, type KeyspaceInfo, KvClient } from './client.ts';
export { KvError, type KvErrorCode, type KvErrorDetails } from './errors.ts';
export type { ConsistencyLevel } from '@kv/quorum';
export type { Key } from './key.ts';
export type { BatchOperation, BatchResult, Outcome } from './batch.ts';
export type { IncrementOptions } from './increment.ts';
export type { Entry } from './entry-reader.ts';
export {
  Keyspace,
  type KeyspaceOptions,
  type UpdateOptions,
  type UpdateResult,
} from './keyspace.ts';
export {
  type ChangedKeyspace,
  type EnsuredKeyspace,
  type KeyspaceChangeSpread,
  Keyspaces,
  type ListedKeyspace,
  type NewKeyspace,
} from './keyspaces.ts';
export type { CallReport, NodeReport, Observer } from './observer.ts';
export type { CallOptions, Conditions, DeleteOptions, ReadOptions, SetOptions, WriteOptions } from './options.ts';
export type { ClientPorts, Clock, Link, LinkHandlers, Random, Timer, Timers, Transport } from './ports.ts';
export type { Receipt, ReplicaReceipt, WriteResult } from './receipt.ts';
export type { PageOptions, ScanBounds, ScanEntry, ScanOptions, ScanPage } from './scan.ts';
export type { Resolve, Sibling, SiblingsEntry } from './siblings.ts';
export type { SchemaInput, SchemaIssue, SchemaOutput, SchemaResult, StandardSchema } from './standard-schema.ts';
export type { Stored } from './stored.ts';
export { type ConnectOptions, splitAddress } from './target.ts';
export type { TlsOptions } from './tls-options.ts';
export type { TouchOptions } from './touch.ts';
export type { Span, SpanAttributes, Tracer } from './tracing.ts';
