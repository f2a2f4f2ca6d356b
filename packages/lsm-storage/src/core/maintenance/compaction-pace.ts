/**
 * Spreads compactions over time while the store serves requests: their rate follows the rate of the writes. A low thread
 * priority is not enough, because all threads of a process share its CPU quota and its disk.
 */

import type { CommitLog } from '../commit-log/commit-log.ts';
import { tierShape } from '../compaction/tiers.ts';
import { storeBytesOf } from '../compaction/working-space.ts';
import type { ReadQueue } from '../io/read-queue.ts';
import { monotonicMsOf, type StorageClock } from '../ports/clock.ts';
import type { StoragePorts } from '../ports/storage-ports.ts';
import type { Store } from '../store/store.ts';
import type { DiskBudget } from './disk-budget.ts';

/** The load is measured over this interval. After a whole interval without a request, compactions run at full speed. */
const WINDOW_MS = 250;
/** Even without writes, compactions get at least this rate, and enough to process the whole store in `MAX_SECONDS_PER_STORE`. */
const MIN_BYTES_PER_SECOND = 1024 * 1024;
const MAX_SECONDS_PER_STORE = 4 * 60 * 60;
/** The rate under almost no load. `HALVING_REQUESTS_PER_SECOND` requests halve it, and more requests lower it in inverse proportion. */
const QUIET_BYTES_PER_SECOND = 64 * 1024 * 1024;
const HALVING_REQUESTS_PER_SECOND = 10;
/** When the load is measured, this many logged bytes (after compression) count as one request. */
const REQUEST_BYTES = 1024;
/** A read from the cache needs no disk and little CPU. This many count as one request, unless the CPU is busy. */
const CACHED_READS_PER_REQUEST = 100;
/** For each byte written to the store, compactions may read and write this many bytes, plus one byte for each run. */
const BYTES_PER_WRITTEN_BYTE = 2;

export interface CompactionPaceDependencies extends Pick<StoragePorts, 'isCpuBusy'> {
  readonly store: Store;
  readonly clock: StorageClock;
  readonly log: Pick<CommitLog, 'bytesAppended'>;
  readonly readQueue: Pick<ReadQueue, 'foregroundCalls' | 'foregroundReads'>;
  readonly budget: Pick<DiskBudget, 'isShort'>;
  /** True if a caller waits for the compaction, or writes soon will. */
  readonly isUrgent: () => boolean;
}

/** The counters at the start of a window. */
interface Sample {
  readonly atMs: number;
  readonly writtenBytes: number;
  readonly reads: number;
  readonly diskReads: number;
}

export class CompactionPace {
  readonly #use: CompactionPaceDependencies;
  /** Leveled compaction rewrites an entry this many times as often as tiered compaction. */
  readonly #rewritesPerTier: number;
  #sample: Sample;
  #bytesPerSecond = Infinity;

  constructor(dependencies: CompactionPaceDependencies, scaling: number) {
    const { growth, threshold } = tierShape(scaling);
    this.#use = dependencies;
    this.#rewritesPerTier = growth / threshold;
    this.#sample = this.#takeSample();
  }

  /** Returns the present limit for reads and writes together, or `Infinity`. */
  bytesPerSecond(): number {
    const sample = this.#takeSample();
    // The difference may be negative, because a clock without `monotonicMs` may be set back.
    if (Math.abs(sample.atMs - this.#sample.atMs) >= WINDOW_MS) {
      this.#bytesPerSecond = this.#rateBetween(this.#sample, sample);
      this.#sample = sample;
    }
    return this.#bytesPerSecond === Infinity || this.#use.isUrgent() ? Infinity : this.#bytesPerSecond;
  }

  #rateBetween(start: Sample, end: Sample): number {
    const { store, budget, isCpuBusy } = this.#use;
    const writtenBytes = end.writtenBytes - start.writtenBytes;
    const reads = end.reads - start.reads;
    const costlyReads = isCpuBusy?.() === true ? reads : Math.min(reads, end.diskReads - start.diskReads);
    const requests = costlyReads + (reads - costlyReads) / CACHED_READS_PER_REQUEST + writtenBytes / REQUEST_BYTES;
    if (requests === 0 || budget.isShort) return Infinity;
    const seconds = Math.abs(end.atMs - start.atMs) / 1000;
    const writeRate = writtenBytes / seconds;
    const quietRate = QUIET_BYTES_PER_SECOND / (1 + requests / seconds / HALVING_REQUESTS_PER_SECOND);
    // The factor grows with the number of runs, so compactions that fall behind get a higher rate automatically.
    const factor = (BYTES_PER_WRITTEN_BYTE + store.current.runs.length) * this.#rewritesPerTier;
    const baseRate = Math.max(MIN_BYTES_PER_SECOND, storeBytesOf(store) / MAX_SECONDS_PER_STORE, quietRate);
    return baseRate + factor * writeRate;
  }

  #takeSample(): Sample {
    const { clock, log, readQueue } = this.#use;
    const { foregroundCalls: reads, foregroundReads: diskReads } = readQueue;
    return { atMs: monotonicMsOf(clock), writtenBytes: log.bytesAppended, reads, diskReads };
  }
}
