/**
 * The storage engine without Node: everything that touches files, SQLite or zstd comes in through ports.
 * @packageDocumentation
 */
export * from './entry.ts';
export type { KeyRange } from './versioned-entry.ts';
export { CorruptionError, isShortage, StorageError, type StorageErrorCode } from './errors.ts';
export type { Checkpoint, CheckpointOptions } from './care/checkpoints.ts';
export type { KeptLog, KeptSegment, KeptSegmentsFound } from './care/kept-log.ts';
export type { Loss } from './care/losses.ts';
export { readLogFiles } from './care/read-log.ts';
export { repair, type RepairPorts, type RepairReport } from './care/repair.ts';
export type { VerifyOptions, VerifyReport } from './care/verify.ts';
export type { Durability, PurgeOptions, RecoveryMode, StorageOptions } from './options.ts';
export { LOCK_FILE } from './file-names.ts';
export * from './jobs/job.ts';
export type { JobPorts } from './jobs/flush.ts';
export { runJob } from './jobs/run-job.ts';
export { accelerateAllocation } from './bytes.ts';
export { accelerateCrc32 } from './checksum.ts';
export type { CompactionProgress } from './maintenance/compactor.ts';
export type { Gap } from './block-file/block-walk.ts';
export type { StorageClock } from './ports/clock.ts';
export { noCodec, type Codec } from './ports/codec.ts';
export type { FileLock, FileSystem, OpenMode, StorageFile } from './ports/file-system.ts';
export { inlineJobs, type JobControl, type Jobs } from './ports/jobs.ts';
export * from './ports/manifest.ts';
export type { RecoveryReport, RecoveryStop, StorageStats } from './stats.ts';
export { StorageEngine } from './storage-engine.ts';
export type { StoragePorts } from './storage-ports.ts';
export type { BatchOperation, PutOptions } from './write.ts';
export { Snapshot } from './read/snapshot.ts';
export { StoreReads, type LookupOptions } from './read/store-reads.ts';
export { andThen, type MaybePromise } from './maybe-promise.ts';
export type { ReadOptions } from './read/read-queue.ts';
export type { ApplyOptions } from './store-writer.ts';
export { StorageIterator, type IteratorOptions } from './read/storage-iterator.ts';
export { replaceFile, withFile } from './with-file.ts';
