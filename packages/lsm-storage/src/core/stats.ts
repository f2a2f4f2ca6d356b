/** What the engine tells about itself: a snapshot of its size and state, and what it found when it was opened. */

import { isDiskFull } from './base/errors.ts';
import type { BlockCache } from './cache/block-cache.ts';
import type { CommitLog } from './commit-log/commit-log.ts';
import type { GroupCommit } from './commit-log/group-commit.ts';
import type { GroupLog } from './commit-log/group-log.ts';
import { tierShape, tiersOf } from './compaction/tiers.ts';
import type { ReadQueue } from './io/read-queue.ts';
import type { Maintenance } from './maintenance/maintenance.ts';
import type { CompactionProgress } from './options/compaction-progress.ts';
import type { RunDescription } from './ports/manifest.ts';
import type { Store } from './store/store.ts';

export interface StorageStats {
  readonly state: 'open' | 'poisoned' | 'closed';
  /** Entries written but not yet acknowledged. */
  readonly pendingEntries: number;
  /** Entries and bytes in memtables, all versions and those being flushed included. */
  readonly memtables: number;
  readonly memtableEntries: number;
  readonly memtableBytes: number;
  readonly runs: number;
  /** Entries in runs, tombstones and replaced versions included. */
  readonly runEntries: number;
  readonly runBytes: number;
  /** How many runs each tier of sizes holds, the smallest first; see the option `scaling`. */
  readonly runsPerTier: readonly number[];
  readonly valueFiles: number;
  /** Bytes of value files, and those of them to which no run points any more. */
  readonly valueBytes: number;
  readonly garbageBytes: number;
  readonly segments: number;
  readonly segmentBytes: number;
  /** Sequence of the newest acknowledged entry, and of the newest one that is in a run. */
  readonly durableSequence: number;
  readonly flushedSequence: number;
  /** Bytes held back on the disk, so that a full one still takes deletions. */
  readonly reserveBytes: number;
  /** Something found no space. While the reserve is not whole again, writes are refused that do not make room. */
  readonly diskFull: boolean;
  /**
   * Bytes of runs and value files over those of the largest run and the values that it points to: how many times as much
   * space as needed is taken, if everything else only replaced what that run holds. So it is rather too high; it is 1
   * when all is in one run and nothing in value files is garbage. Without runs, 1.
   */
  readonly spaceAmplification: number;
  readonly cacheBytes: number;
  /** Reads that the disk is working on, and reads that wait for their turn; see the option `readsInFlight`. */
  readonly readsInFlight: number;
  readonly readsWaiting: number;
  /** All that follows: since opening. Blocks, values and pages of the index that were in the cache, and that were not. */
  readonly cacheHits: number;
  readonly cacheMisses: number;
  /** Reads of blocks and values that left the calling thread, and the milliseconds from their start to their answer, added up. */
  readonly diskReads: number;
  readonly diskReadMs: number;
  /** Reads that failed with `READ_DROPPED`. */
  readonly droppedReads: number;
  /** Syncs of the log for groups, and the milliseconds that they took, added up. */
  readonly syncs: number;
  readonly syncMs: number;
  readonly groups: number;
  /**
   * Bytes of keys, metas and values that were acknowledged, and what was written for them: log (and room ahead of it),
   * flushes, compactions. Values that were compressed are given whole and written small.
   */
  readonly givenBytes: number;
  readonly loggedBytes: number;
  readonly flushedBytes: number;
  readonly compactedBytes: number;
  /** Bytes written over bytes given: log, flushes and compactions, without the manifest. 0 before anything was given. */
  readonly writeAmplification: number;
  readonly flushes: number;
  readonly compactions: number;
  /** Groups that were logged a little later, and groups that waited, because flushes or compactions were behind. */
  readonly slowdowns: number;
  readonly stops: number;
  /** Milliseconds for which these groups were held back, added up. */
  readonly stalledMs: number;
  /** How far the compaction has come that is under way. */
  readonly compactionUnderWay: CompactionProgress | undefined;
  /**
   * Why the last compaction failed, until one succeeds; it is tried again after the next flush. A `CorruptionError` where it
   * met damage or a file that cannot be read. Also what the caller's own code threw, without which flushes and compactions
   * go on: `purge.rules`, `onCompaction`.
   */
  readonly compactionFailure: Error | undefined;
}

/** What the numbers are taken from. */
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
  const { flusher, compactor, pressure, reserve } = sources.maintenance;
  const writtenBytes = log.bytesWritten + flusher.counts.flushedBytes + compactor.counts.compactedBytes;
  const { memtables } = store.current;
  const { runs, valueFiles } = store;
  const valueBytes = sum(valueFiles.map((file) => file.bytes));
  const referenced = sum(runs.flatMap((run) => run.references.map(({ bytes }) => bytes)));
  return {
    state,
    pendingEntries: commits.pendingEntries,
    memtables: memtables.length,
    memtableEntries: sum(memtables.map((memtable) => memtable.size)),
    memtableBytes: sum(memtables.map((memtable) => memtable.bytes)),
    runs: runs.length,
    runEntries: sum(runs.map((run) => run.entries)),
    runBytes: sum(runs.map((run) => run.bytes)),
    runsPerTier: runsPerTier(runs, sources.scaling),
    valueFiles: valueFiles.length,
    valueBytes,
    garbageBytes: Math.max(0, valueBytes - referenced),
    segments: log.segments,
    segmentBytes: log.bytes,
    durableSequence: commits.acknowledged,
    flushedSequence: store.position.flushedSequence,
    reserveBytes: reserve.bytes,
    diskFull: reserve.spent || isDiskFull(flusher.diskFull),
    spaceAmplification: spaceAmplification(runs, valueBytes),
    cacheBytes: cache.bytes,
    cacheHits: cache.hits,
    cacheMisses: cache.misses,
    readsInFlight: readQueue.inFlight,
    readsWaiting: readQueue.waiting,
    ...readQueue.counts,
    ...groupLog.counts,
    groups: commits.groups,
    givenBytes: commits.bytes,
    loggedBytes: log.bytesWritten,
    writeAmplification: commits.bytes === 0 ? 0 : writtenBytes / commits.bytes,
    ...flusher.counts,
    ...compactor.counts,
    ...pressure.counts,
    compactionUnderWay: compactor.underWay,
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
  const largest = Math.max(...runs.map((run) => run.bytes + sum(run.references.map(({ bytes }) => bytes))));
  return (sum(runs.map((run) => run.bytes)) + valueBytes) / largest;
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}
