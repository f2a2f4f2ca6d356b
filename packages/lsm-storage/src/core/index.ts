/**
 * The storage engine without Node: everything that touches files, SQLite or zstd comes in through ports.
 * @packageDocumentation
 */
export { accelerateAllocation } from './base/bytes.ts';
export { accelerateCrc32 } from './base/checksum.ts';
export { CorruptionError, StorageError, type StorageErrorCode } from './base/errors.ts';
export type { MaybePromise } from './base/maybe-promise.ts';
export type { Checkpoint, CheckpointOptions } from './checkpoint/checkpoints.ts';
export type { KeptLog, KeptSegment, KeptSegmentsFound } from './checkpoint/kept-log.ts';
export { readLogFiles } from './checkpoint/read-log.ts';
export {
  MAX_KEY_BYTES,
  MAX_META_BYTES,
  MAX_VALUE_BYTES,
  type Applied,
  type Decide,
  type Entry,
  type EntryMeta,
  type KeyedEntry,
  type KeyedMeta,
  type Merged,
  type Offered,
  type ScanRange,
} from './entries/entry.ts';
export type { KeyRange } from './entries/versioned-entry.ts';
export type {
  EraseOptions,
  ErasureCut,
  ErasureObstacle,
  ErasureProgress,
  ErasureReport,
} from './erasure/erase-options.ts';
export type { ReadOptions } from './io/read-queue.ts';
export type { JobPorts } from './jobs/flush.ts';
export { runJob } from './jobs/run-job.ts';
export type { CompactionProgress } from './options/compaction-progress.ts';
export type { Durability, PurgeOptions, RecoveryMode, StorageOptions } from './options/options.ts';
export type { StorageClock } from './ports/clock.ts';
export { noCodec, type Codec } from './ports/codec.ts';
export type { FileLock, FileSystem, OpenMode, StorageFile } from './ports/file-system.ts';
export type { CompactionJob, Disposal, FlushJob, Job, JobResult, PurgeRule, PurgeRules, RunPlan } from './ports/job.ts';
export { inlineJobs, type JobControl, type Jobs } from './ports/jobs.ts';
export {
  emptyManifestState,
  type AddedRun,
  type Manifest,
  type ManifestEdit,
  type ManifestPosition,
  type ManifestState,
  type Opening,
  type RunDescription,
  type RunPage,
  type ValueFileDescription,
  type ValueReference,
} from './ports/manifest.ts';
export type { Gap, RunCut, RunLoss } from './ports/run-damage.ts';
export type { StoragePorts } from './ports/storage-ports.ts';
export { Snapshot } from './read/snapshot.ts';
export { StorageIterator, type IteratorOptions } from './read/storage-iterator.ts';
export { StoreReads, type LookupOptions } from './read/store-reads.ts';
export type { RecoveryReport, RecoveryStop } from './recovery/recovery-report.ts';
export type { Loss } from './repair/losses.ts';
export { repair, type RepairPorts, type RepairReport } from './repair/repair.ts';
export type { Scrub, ScrubPosition, ScrubStep } from './repair/scrub.ts';
export type { VerifyOptions, VerifyReport } from './repair/verify.ts';
export type { StorageStats } from './stats.ts';
export { StorageEngine } from './storage-engine.ts';
export type { ApplyOptions, DecideBatch } from './write/store-writer.ts';
export type { BatchOperation, PutOptions } from './write/write.ts';
