/**
 * Stalls writes when flushes and compactions fall behind: first a short delay for each group, then a full stop. Only
 * the promise of the write waits. The thread does not block, and reads are not affected.
 */

import { isDiskFull } from '../base/errors.ts';
import type { Memtable } from '../memtable/memtable.ts';
import type { ResolvedOptions } from '../options/options.ts';
import { monotonicMsOf } from '../ports/clock.ts';
import type { ReclaimerDependencies } from './reclaimer.ts';

/** The number of memtables that may wait for a flush. */
const WAITING_MEMTABLES = 2;
/** Pause before each group, for each run above `slowdownRuns`. */
const PAUSE_PER_RUN_MS = 1;

export type BackPressureDependencies = Pick<ReclaimerDependencies, 'store' | 'flusher' | 'compactor' | 'clock'>;

export class BackPressure {
  /** Counters for the statistics, under the same names. */
  readonly counts: { slowdowns: number; stops: number; stalledMs: number } = { slowdowns: 0, stops: 0, stalledMs: 0 };
  readonly #use: BackPressureDependencies;
  readonly #options: ResolvedOptions;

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
    const tooMany = this.#use.store.current.runs.length - this.#options.slowdownRuns;
    if (tooMany <= 0 || this.#use.compactor.running === undefined) return;
    this.counts.slowdowns++;
    await this.#stalled(this.#use.clock.pause(tooMany * PAUSE_PER_RUN_MS));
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

  /** Counts only older memtables, because the group's own cannot be flushed before the group is logged. */
  #waitingBefore(memtable: Memtable): number {
    const { memtables } = this.#use.store.current;
    return memtables.length - 1 - memtables.indexOf(memtable);
  }

  #tooManyRuns(): boolean {
    return this.#use.store.current.runs.length > this.#options.stopRuns && this.#use.compactor.running !== undefined;
  }

  async #stop(memtable: Memtable, makesRoom: boolean): Promise<void> {
    let tried = false;
    while (this.#waitingBefore(memtable) > WAITING_MEMTABLES) {
      const shortage = this.#use.flusher.diskFull;
      if (shortage !== undefined) {
        if (makesRoom) return;
        // Retry only for file descriptors, which fail fast. On a full disk each attempt writes much in vain.
        if (tried || isDiskFull(shortage)) throw shortage;
        tried = true;
        this.#use.flusher.retry();
      }
      if (!this.#use.flusher.isRunning) return;
      await this.#use.flusher.running();
    }
    while (this.#tooManyRuns()) await this.#use.compactor.running;
  }
}
