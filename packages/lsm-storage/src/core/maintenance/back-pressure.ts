/**
 * Stalls writes when flushes and compactions fall behind: first a short delay for each group, then a full stop. Only
 * the promise of the write waits. The thread does not block, and reads are not affected.
 *
 * Writes also keep pace with garbage collection. Otherwise the space that a store takes would depend on how much faster
 * its writers are than its compactions.
 */

import { isDiskFull } from '../base/errors.ts';
import type { CommitLog } from '../commit-log/commit-log.ts';
import type { CompactionPlan } from '../compaction/compaction-plan.ts';
import { MAX_PASS_BYTES, passBytes } from '../compaction/plan-garbage.ts';
import type { Memtable } from '../memtable/memtable.ts';
import type { ResolvedOptions } from '../options/options.ts';
import { monotonicMsOf } from '../ports/clock.ts';
import type { ReclaimerDependencies } from './reclaimer.ts';

/** Writes stop while more than this many full memtables wait for a flush. */
const WAITING_MEMTABLES = 2;
/** Pause before each group, for each run above `slowdownRuns`. */
const PAUSE_PER_RUN_MS = 1;
/**
 * During one pass of garbage collection, writes are slowed down so that they add only about this share of the bytes
 * that a full pass relocates.
 */
const WRITES_PER_PASS = 1 / 4;
/** Writes may run ahead of garbage collection by one memtable, or by this many bytes if that is more. */
const MIN_LEAD_BYTES = 2 * 1024 * 1024;
/**
 * For every this many bytes by which writes exceed their allowed lead over garbage collection, each group pauses one
 * millisecond longer.
 */
const BYTES_PER_PAUSE_MS = 256 * 1024;
/** Caps the pause of each group, so that a slow or rate-limited garbage collection cannot stop writes altogether. */
const MAX_COLLECTION_PAUSE_MS = 10;

export interface BackPressureDependencies
  extends Pick<ReclaimerDependencies, 'store' | 'flusher' | 'compactor' | 'clock'> {
  readonly log: Pick<CommitLog, 'bytesAppended'>;
}

/** The running pass of garbage collection. */
interface Collection {
  readonly plan: CompactionPlan;
  readonly loggedBytes: number;
  /** The bytes that may be written until the pass ends. */
  readonly allowance: number;
}

export class BackPressure {
  /** Counters that the engine's statistics report under the same names. */
  readonly counts: { slowdowns: number; stops: number; stalledMs: number } = { slowdowns: 0, stops: 0, stalledMs: 0 };
  readonly #use: BackPressureDependencies;
  readonly #options: ResolvedOptions;
  #collection: Collection | undefined;

  constructor(dependencies: BackPressureDependencies, options: ResolvedOptions) {
    this.#use = dependencies;
    this.#options = options;
  }

  /**
   * Resolves when a group of this memtable may be logged. Fails with `DISK_FULL` or `TOO_MANY_FILES` while nothing can
   * be flushed, except for a group that `makesRoom`: the data that it deletes need not be flushed.
   */
  async admit(memtable: Memtable, makesRoom: boolean): Promise<void> {
    if (this.#mustStop(memtable)) {
      this.counts.stops++;
      await this.#stalled(this.#stop(memtable, makesRoom));
    }
    if (this.#use.compactor.running === undefined) return;
    const tooMany = this.#use.compactor.mergeableRuns - this.#options.slowdownRuns;
    const pauseMs = Math.max(tooMany * PAUSE_PER_RUN_MS, this.#pauseForCollection());
    if (pauseMs <= 0) return;
    this.counts.slowdowns++;
    await this.#stalled(this.#use.clock.pause(pauseMs));
  }

  /** See `StorageEngine.flushBacklog`. The next flush can begin when the running one ends, so this wait costs no throughput. */
  flushBacklog(): Promise<void> | undefined {
    const { flusher, store } = this.#use;
    const isAtLimit = this.#waitingBefore(store.current.active) >= WAITING_MEMTABLES;
    return isAtLimit && flusher.isRunning ? flusher.running() : undefined;
  }

  /** True if writes are slowed down, or soon will be, unless the running compaction is faster. */
  get isImminent(): boolean {
    return this.#use.store.current.runs.length >= this.#options.slowdownRuns || this.#bytesAheadOfCollection() > 0;
  }

  /** Returns the pause in milliseconds that lets garbage collection catch up. It is at most 0 unless writes are too far ahead. */
  #pauseForCollection(): number {
    const excess = this.#bytesAheadOfCollection() - Math.max(MIN_LEAD_BYTES, this.#options.memtableBytes);
    return Math.min(MAX_COLLECTION_PAUSE_MS, Math.floor(excess / BYTES_PER_PAUSE_MS));
  }

  /** Returns the bytes by which writes are ahead of the running garbage collection. Returns 0 for idle work, which never delays writes. */
  #bytesAheadOfCollection(): number {
    const { compactor, log, store } = this.#use;
    const { plan, shareDone } = compactor.runner;
    if (plan?.reason !== 'garbage' || plan.unhurried === true) return 0;
    if (this.#collection?.plan !== plan) {
      const fullPassBytes = passBytes(store.runs, store.values);
      // Cap the allowance, because `MAX_RELOCATED_PER_FILE` may make the actual pass of a large store much smaller than `fullPassBytes`.
      const maxBytes = Math.max(MAX_PASS_BYTES, compactor.runner.bytesTotal);
      const allowance = WRITES_PER_PASS * Math.min(fullPassBytes, maxBytes);
      this.#collection = { plan, loggedBytes: log.bytesAppended, allowance };
    }
    const { loggedBytes, allowance } = this.#collection;
    const earned = allowance * shareDone;
    return log.bytesAppended - loggedBytes - earned;
  }

  async #stalled(waiting: Promise<void>): Promise<void> {
    const begun = this.#nowMs();
    try {
      await waiting;
    } finally {
      this.counts.stalledMs += Math.max(0, this.#nowMs() - begun);
    }
  }

  #nowMs(): number {
    const { clock } = this.#use;
    return monotonicMsOf(clock);
  }

  #mustStop(memtable: Memtable): boolean {
    return this.#waitingBefore(memtable) > WAITING_MEMTABLES || this.#tooManyRuns();
  }

  /** Counts the memtables older than this one. A group's own memtable does not count: it cannot be flushed before the group is logged. */
  #waitingBefore(memtable: Memtable): number {
    const { memtables } = this.#use.store.current;
    return memtables.length - 1 - memtables.indexOf(memtable);
  }

  #tooManyRuns(): boolean {
    const { compactor } = this.#use;
    return compactor.running !== undefined && compactor.mergeableRuns > this.#options.stopRuns;
  }

  async #stop(memtable: Memtable, makesRoom: boolean): Promise<void> {
    let tried = false;
    while (this.#waitingBefore(memtable) > WAITING_MEMTABLES) {
      const shortage = this.#use.flusher.diskFull;
      if (shortage !== undefined) {
        if (makesRoom) return;
        // Retry only after a shortage of file descriptors, because that attempt fails fast. On a full disk each attempt writes much in
        // vain.
        if (tried || isDiskFull(shortage)) throw shortage;
        tried = true;
        this.#use.flusher.retry();
      }
      if (!this.#use.flusher.isRunning) return;
      await this.#use.flusher.running();
    }
    const { compactor } = this.#use;
    while (this.#tooManyRuns()) await Promise.race([compactor.running, compactor.runner.nextEdit()]);
  }
}
