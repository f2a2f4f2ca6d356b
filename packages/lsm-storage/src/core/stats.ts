/** The statistics of an engine: a snapshot of its size, state and counters. */

import { isDiskFull } from './base/errors.ts';
import type { BlockCache } from './cache/block-cache.ts';
import type { CommitLog } from './commit-log/commit-log.ts';
import type { GroupCommit } from './commit-log/group-commit.ts';
import type { GroupLog } from './commit-log/group-log.ts';
import { tierShape, tiersOf } from './compaction/tiers.ts';
import type { ReadQueue } from './io/read-queue.ts';
import type { Maintenance } from './maintenance/maintenance.ts';
import { filesOf, referencedBytes } from './manifest/run-outline.ts';
import type { CompactionProgress } from './options/compaction-progress.ts';
import type { RunDescription } from './ports/manifest.ts';
import type { Store } from './store/store.ts';

export interface StorageStats {
  readonly state: 'open' | 'poisoned' | 'closed';
  /** Entries written but not yet acknowledged. */
  readonly pendingEntries: number;
  /** The memtables with their entries and bytes, including old versions and memtables being flushed. */
  readonly memtables: number;
  readonly memtableEntries: number;
  readonly memtableBytes: number;
  readonly runs: number;
  /** The files of the runs. A large run has several. */
  readonly runFiles?: number;
  /** Entries in runs, tombstones and replaced versions included. */
  readonly runEntries: number;
  readonly runBytes: number;
  /** The number of runs in each tier, smallest tier first. See the option `scaling`. */
  readonly runsPerTier: readonly number[];
  readonly valueFiles: number;
  readonly valueBytes: number;
  /**
   * The bytes of value files that hold overwritten or deleted values. Overwritten values that an older run still references are
   * estimated from samples, shortly after the flush that overwrote them.
   */
  readonly garbageBytes: number;
  readonly segments: number;
  readonly segmentBytes: number;
  /** The sequence numbers of the newest acknowledged entry, and of the newest entry that has been flushed to a run. */
  readonly durableSequence: number;
  readonly flushedSequence: number;
  /** The bytes reserved on disk, so that a full disk still accepts deletions. */
  readonly reserveBytes: number;
  /** The free disk space that compactions need in order to free more space without using the reserve. */
  readonly workingBytes?: number;
  /** The disk space that the running compaction has taken, and gives back when it ends. */
  readonly borrowedBytes?: number;
  /** True if the disk was found full. Until the reserve is refilled, only deletions and writes with `makesRoom` are accepted. */
  readonly diskFull: boolean;
  /**
   * The size of all runs and value files, divided by the size of the largest run and its values. It assumes that all
   * other data only overwrites that run, so it tends to be too high. It is 1 without runs, or with one run and no
   * garbage in value files.
   */
  readonly spaceAmplification: number;
  readonly cacheBytes: number;
  /** The number of reads in flight, and the number of queued reads. See the option `readsInFlight`. */
  readonly readsInFlight: number;
  readonly readsWaiting: number;
  /** Cache lookups of blocks, values and index pages. These and all later counters start at 0 when the store opens. */
  readonly cacheHits: number;
  readonly cacheMisses: number;
  /** The number of asynchronous disk reads of blocks and values, and their total duration in milliseconds. */
  readonly diskReads: number;
  readonly diskReadMs: number;
  /** Reads that failed with `READ_DROPPED`. */
  readonly droppedReads: number;
  /** The number of log syncs for commit groups, and their total duration in milliseconds. */
  readonly syncs: number;
  readonly syncMs: number;
  readonly groups: number;
  /**
   * The bytes of acknowledged keys, metas and values, before compression. Then the bytes written for them by the log
   * (including preallocation), by flushes and by compactions.
   */
  readonly givenBytes: number;
  readonly loggedBytes: number;
  readonly flushedBytes: number;
  readonly compactedBytes: number;
  /**
   * The bytes written by log, flushes and compactions, divided by `givenBytes`. Excludes the manifest. 0 before any
   * write.
   */
  readonly writeAmplification: number;
  readonly flushes: number;
  readonly compactions: number;
  /** The groups that were delayed, and those that were stopped, because flushes or compactions were behind. */
  readonly slowdowns: number;
  readonly stops: number;
  /** The total stall time of these groups in milliseconds. */
  readonly stalledMs: number;
  /** The progress of the running compaction. */
  readonly compactionUnderWay: CompactionProgress | undefined;
  /**
   * The error of the last compaction, until one succeeds; the engine retries after the next flush. It is a
   * `CorruptionError` for a damaged or unreadable file. It also reports exceptions from `purge.rules` and
   * `onCompaction`, which do not stop flushes and compactions.
   */
  readonly compactionFailure: Error | undefined;
}

export interface StatsSources {
  readonly scaling: number;
  readonly state: StorageStats['state'];
  readonly store: Store;
  readonly log: CommitLog;
  readonly commits: GroupCommit;
  readonly cache: BlockCache;
  readonly maintenance: Maintenance;
  readonly readQueue: ReadQueue;
  readonly groupLog: GroupLog;
}

export function statsOf(sources: StatsSources): StorageStats {
  const { state, store, log, commits, cache, readQueue, groupLog } = sources;
  const { flusher, compactor, pressure, reserve, budget } = sources.maintenance;
  const writtenBytes = log.bytesWritten + flusher.counts.flushedBytes + compactor.runner.counts.compactedBytes;
  const { memtables } = store.current;
  const { runs, values } = store;
  const valueBytes = values.bytes;
  const { overwrittenBytes, rangeDeletedBytes } = compactor.estimates;
  const liveBytes = Math.max(0, sum(runs.map(referencedBytes)) - overwrittenBytes - rangeDeletedBytes);
  // Do not use a spread here: V8 would add the fields one by one and take several times as long. Speed matters, because a node that
  // moves data calls this for each page of keys.
  return {
    state,
    pendingEntries: commits.pendingEntries,
    memtables: memtables.length,
    memtableEntries: sum(memtables.map((memtable) => memtable.size)),
    memtableBytes: sum(memtables.map((memtable) => memtable.bytes)),
    runs: runs.length,
    runFiles: sum(runs.map((run) => filesOf(run).length)),
    runEntries: sum(runs.map((run) => run.entries)),
    runBytes: sum(runs.map((run) => run.bytes)),
    runsPerTier: runsPerTier(runs, sources.scaling),
    valueFiles: values.count,
    valueBytes,
    garbageBytes: Math.max(0, valueBytes - liveBytes),
    segments: log.segments,
    segmentBytes: log.bytes,
    durableSequence: commits.acknowledged,
    flushedSequence: store.position.flushedSequence,
    reserveBytes: reserve.bytes,
    workingBytes: budget.workingBytes,
    borrowedBytes: compactor.runner.borrowedBytes,
    diskFull: reserve.isReleased || isDiskFull(flusher.diskFull),
    spaceAmplification: spaceAmplification(runs, valueBytes),
    cacheBytes: cache.bytes,
    cacheHits: cache.hits,
    cacheMisses: cache.misses,
    readsInFlight: readQueue.inFlight,
    readsWaiting: readQueue.waiting,
    diskReads: readQueue.counts.diskReads,
    diskReadMs: readQueue.counts.diskReadMs,
    droppedReads: readQueue.counts.droppedReads,
    syncs: groupLog.counts.syncs,
    syncMs: groupLog.counts.syncMs,
    groups: commits.groups,
    givenBytes: commits.bytes,
    loggedBytes: log.bytesWritten,
    writeAmplification: commits.bytes === 0 ? 0 : writtenBytes / commits.bytes,
    flushes: flusher.counts.flushes,
    flushedBytes: flusher.counts.flushedBytes,
    compactions: compactor.runner.counts.compactions,
    compactedBytes: compactor.runner.counts.compactedBytes,
    slowdowns: pressure.counts.slowdowns,
    stops: pressure.counts.stops,
    stalledMs: pressure.counts.stalledMs,
    compactionUnderWay: compactor.runner.underWay,
    compactionFailure: compactor.failure,
  };
}

function runsPerTier(runs: readonly RunDescription[], scaling: number): number[] {
  const counts: number[] = [];
  for (const tier of tiersOf(runs, tierShape(scaling).growth)) {
    while (counts.length <= tier) counts.push(0);
    counts[tier] = (counts[tier] as number) + 1;
  }
  return counts;
}

function spaceAmplification(runs: readonly RunDescription[], valueBytes: number): number {
  if (runs.length === 0) return 1;
  const largest = Math.max(...runs.map((run) => run.bytes + referencedBytes(run)));
  return (sum(runs.map((run) => run.bytes)) + valueBytes) / largest;
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}
