/**
 * Replicates keys over stores that the caller supplies, with promises. It drives `ReadOperation` and `WriteOperation`, and is
 * the only part of this package that uses a clock, timers and randomness.
 * @packageDocumentation
 */
export type { ReplicateOptions } from './options.ts';
export type { ReplicaStore, StoredRecord } from './replica.ts';
export { type Replicated, replicate } from './replicate.ts';
export { ReplicationError, type ReplicationErrorCode } from './replication-error.ts';
