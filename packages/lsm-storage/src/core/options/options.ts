/** The options of an engine, with their units, defaults and trade-offs. */

import { checkedNumber, checkMethods, checkType } from '../base/check-arguments.ts';
import { StorageError } from '../base/errors.ts';
import { OptionNames } from '../base/option-names.ts';
import { MAX_META_BYTES } from '../entries/entry.ts';
import type { KeyRange } from '../entries/versioned-entry.ts';
import type { PurgeRule, PurgeRules } from '../ports/job.ts';
import type { CompactionProgress } from './compaction-progress.ts';

/**
 * Says when a write is acknowledged:
 *
 * - `group`: after its group is synced. It survives a process crash and a power loss.
 * - `periodic`: once the operating system has it. The log is synced every `syncEveryMs`. The write survives a process
 *   crash. A power loss can lose the writes since the last sync, always the newest first.
 * - `none`: once the operating system has it. It is synced when its memtable is flushed.
 */
export type Durability = 'group' | 'periodic' | 'none';

/**
 * Says how recovery treats a damaged log:
 *
 * - `tolerate-tail` truncates a torn tail after the last complete group, but refuses to open if valid data follows
 *   damage.
 * - `point-in-time` stops the replay at such damage, moves later groups to `*.lost` files, and reports this. Use it for
 *   stores that get lost writes back from elsewhere, such as replicas.
 */
export type RecoveryMode = 'tolerate-tail' | 'point-in-time';

/** Lets flushes and compactions remove tombstones that have a meta. Without this option such tombstones stay forever. */
export interface PurgeOptions extends Pick<PurgeRules, 'versionAt'> {
  /**
   * Returns the rules for a key range. The engine calls it before each flush and compaction. It must not throw. If it
   * does, no rule applies, and the statistic `compactionFailure` holds the error until a later call succeeds.
   */
  rules(range: KeyRange): readonly PurgeRule[];
}

export interface StorageOptions {
  /**
   * Bytes of memory for memtables, block cache, index and filters together; default 256 MiB, at least 1 MiB. The
   * defaults of the next two options derive from it. Larger: fewer reads from disk, less rewriting.
   */
  readonly memoryBudget?: number;
  /**
   * Bytes that a memtable holds before it is flushed; default an eighth of the budget, at most 128 MiB. Up to three are
   * in memory at once, plus the copy that a flush works on. Larger: fewer and larger runs and less rewriting, but a
   * longer log replay on open.
   */
  readonly memtableBytes?: number;
  /**
   * Bytes of the block cache, which holds blocks, values, index pages and filters; default seven sixteenths of the
   * budget. Together with the memtables, that uses nearly the whole budget.
   */
  readonly cacheBytes?: number;
  /**
   * Uncompressed bytes of the longest block of entries; default 8 KiB. Data that compresses badly comes in shorter
   * blocks, down to a quarter; blocks that only point to value files are up to twice as long. Larger: better
   * compression, a smaller index, faster scans; more bytes read and decompressed per lookup.
   */
  readonly blockBytes?: number;
  /**
   * Values of this size or more are stored in value files, which compactions do not rewrite; default 4 KiB. Smaller:
   * less rewriting, but scans do more random reads, and overwritten values keep their space longer.
   */
  readonly separateBytes?: number;
  /**
   * Chooses between leveled and tiered compaction, as `w` does in Cassandra's unified strategy: -8 to 8, default 2. `w
   * > 0` is tiered: `w + 2` runs of similar size are merged, so entries are rewritten less and reads search more runs.
   * `w < 0` is leveled: each level is `2 - w` times the previous one, with the opposite trade-off.
   */
  readonly scaling?: number;
  /**
   * The share of garbage in value files that triggers the relocation of live values; default 0.25. Writes that outrun
   * the relocation slow down, by at most 10 ms for each group. Larger: faster overwrites, in more space.
   */
  readonly garbageRatio?: number;
  /** Bytes per second that compactions may read and write at most; default 0: no fixed limit. */
  readonly compactionBytesPerSecond?: number;
  /** Writes slow down above `slowdownRuns` runs and stop above `stopRuns`; defaults 24 and 48. */
  readonly slowdownRuns?: number;
  readonly stopRuns?: number;
  /**
   * How many reads may wait for the disk at once, off the calling thread; default 32. On Node they share libuv's thread pool with the
   * syncs of the log: keep it below `UV_THREADPOOL_SIZE`, so that no sync waits for a read.
   */
  readonly readsInFlight?: number;
  /** Default `group`. */
  readonly durability?: Durability;
  /** With `periodic`: milliseconds between syncs; default 1000. */
  readonly syncEveryMs?: number;
  /** Default `tolerate-tail`. */
  readonly recovery?: RecoveryMode;
  readonly purge?: PurgeOptions;
  /**
   * Called when a compaction begins, while it runs (every few hundred kilobytes, but at most every 10 ms from a worker
   * thread), and when it ends or fails. It must not throw. If it does, `compactionFailure` holds the error.
   */
  readonly onCompaction?: (progress: CompactionProgress) => void;
  /**
   * If true, the engine writes nothing and takes no lock, and writes fail with `READ_ONLY`. Reads see the store as it
   * was when it was opened, even if another engine keeps writing it. Default false.
   */
  readonly readOnly?: boolean;
}

export type ResolvedOptions = Required<Omit<StorageOptions, 'memoryBudget' | 'purge' | 'onCompaction'>> &
  Pick<StorageOptions, 'purge' | 'onCompaction'>;

export const STORAGE_OPTION_NAMES: Readonly<Record<keyof StorageOptions, true>> = {
  memoryBudget: true,
  memtableBytes: true,
  cacheBytes: true,
  blockBytes: true,
  separateBytes: true,
  scaling: true,
  garbageRatio: true,
  compactionBytesPerSecond: true,
  slowdownRuns: true,
  stopRuns: true,
  readsInFlight: true,
  durability: true,
  syncEveryMs: true,
  recovery: true,
  purge: true,
  onCompaction: true,
  readOnly: true,
};

const ENGINE = new OptionNames<StorageOptions>('a store', STORAGE_OPTION_NAMES);

const MIB = 1024 * 1024;
const GIB = 1024 * MIB;

/** Fills in the defaults. Throws `INVALID_ARGUMENT` with the option, its range and the given value. */
export function resolveOptions(options: StorageOptions): ResolvedOptions {
  ENGINE.check(options);
  if (options.onCompaction) checkType('onCompaction', options.onCompaction, 'function');
  if (options.purge) checkPurge(options.purge);
  const budget = integer('memoryBudget', options.memoryBudget ?? 256 * MIB, MIB, 1024 * GIB);
  const memtableBytes = options.memtableBytes ?? Math.min(Math.floor(budget / 8), 128 * MIB);
  const slowdownRuns = integer('slowdownRuns', options.slowdownRuns ?? 24, 1, 10_000);
  return {
    memtableBytes: integer('memtableBytes', memtableBytes, 1024, GIB),
    cacheBytes: integer('cacheBytes', options.cacheBytes ?? Math.floor((budget * 7) / 16), 0, 1024 * GIB),
    blockBytes: integer('blockBytes', options.blockBytes ?? 8 * 1024, 64, MIB),
    separateBytes: integer('separateBytes', options.separateBytes ?? 4 * 1024, 1, 64 * MIB),
    scaling: integer('scaling', options.scaling ?? 2, -8, 8),
    garbageRatio: between('garbageRatio', options.garbageRatio ?? 0.25, 0.05, 0.95),
    compactionBytesPerSecond: integer('compactionBytesPerSecond', options.compactionBytesPerSecond ?? 0, 0, GIB * 64),
    slowdownRuns,
    stopRuns: integer('stopRuns', options.stopRuns ?? Math.max(48, 2 * slowdownRuns), slowdownRuns, 100_000),
    readsInFlight: integer('readsInFlight', options.readsInFlight ?? 32, 1, 1024),
    durability: oneOf('durability', options.durability ?? 'group', ['group', 'periodic', 'none']),
    syncEveryMs: integer('syncEveryMs', options.syncEveryMs ?? 1000, 1, 3_600_000),
    recovery: oneOf('recovery', options.recovery ?? 'tolerate-tail', ['tolerate-tail', 'point-in-time']),
    readOnly: options.readOnly ?? false,
    ...(options.purge && { purge: options.purge }),
    ...(options.onCompaction && { onCompaction: options.onCompaction }),
  };
}

function checkPurge(purge: PurgeOptions): void {
  checkMethods('purge', purge, ['rules']);
  checkType('purge.versionAt', purge.versionAt, 'object');
  for (const field of ['offset', 'length'] as const)
    integer(`purge.versionAt.${field}`, purge.versionAt[field], 0, MAX_META_BYTES);
}

function integer(name: string, value: number, min: number, max: number): number {
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  throw new StorageError('INVALID_ARGUMENT', `${name} must be an integer from ${min} to ${max}, got ${String(value)}`);
}

function between(name: string, value: number, min: number, max: number): number {
  if (checkedNumber(name, value) >= min && value <= max) return value;
  throw new StorageError('INVALID_ARGUMENT', `${name} must be from ${min} to ${max}, got ${String(value)}`);
}

function oneOf<T extends string>(name: string, value: T, allowed: readonly T[]): T {
  if (allowed.includes(value)) return value;
  throw new StorageError('INVALID_ARGUMENT', `${name} must be one of ${allowed.join(', ')}, got ${String(value)}`);
}
