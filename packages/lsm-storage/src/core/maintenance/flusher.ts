/**
 * Flushes full memtables to runs, oldest first and one at a time. It combines several only if the disk is full.
 *
 * Durability depends on this order: write and sync the run, sync the directory, commit the manifest edit, and only then
 * remove the replaced segments.
 */

import { isDamage, isDiskFull, isShortage, StorageError } from '../base/errors.ts';
import type { CommitLog } from '../commit-log/commit-log.ts';
import type { GroupCommit } from '../commit-log/group-commit.ts';
import { flushMemtable } from '../jobs/flush.ts';
import type { Memtable } from '../memtable/memtable.ts';
import type { StorageClock } from '../ports/clock.ts';
import type { FlushJob } from '../ports/job.ts';
import type { AddedRun } from '../ports/manifest.ts';
import type { Store } from '../store/store.ts';
import type { JobRunner } from './job-runner.ts';

export interface FlusherDependencies {
  readonly store: Store;
  readonly log: CommitLog;
  readonly jobs: JobRunner;
  readonly clock: StorageClock;
  /**
   * A log smaller than this may stay on disk after its flush. A larger log gets a new, empty segment, so that the
   * flushed segments can be removed.
   */
  readonly spareLogBytes: number;
  readonly commits: () => GroupCommit;
  /** Called after each flush. */
  readonly flushed: () => void;
  /** Tries to free space on a full disk. Returns true if the flush may be retried. Never fails. */
  readonly findRoom: () => Promise<boolean>;
}

/** The delay before a retry on a full disk. */
const RETRY_MS = 500;

export class Flusher {
  /** Counters that the engine's statistics report under the same names. */
  readonly counts: { flushes: number; flushedBytes: number } = { flushes: 0, flushedBytes: 0 };
  readonly #use: FlusherDependencies;
  #running: Promise<void> | undefined;
  #attempt: Promise<void> | undefined;
  #failure: Error | undefined;
  #diskFull: StorageError | undefined;
  /** True if the next attempt flushes all waiting memtables together. */
  #together = false;
  /** The number of callers that wait for a flush. */
  #awaited = 0;
  /** Wakes a flush that waits to be retried after the disk was full. */
  #wake: (() => void) | undefined;
  #stopped = false;
  /** The number of the newest segment after the last call of `#replaceNewest`, or 0 if there was no such call. */
  #newestSegment = 0;
  /** The memtable and the callback of the last call of {@link Flusher.whenFlushed}. */
  #watched: { readonly memtable: Memtable; readonly flushed: () => void } | undefined;
  /** Maps each memtable passed to {@link Flusher.retireLogWith} to the number of the newest segment at the time of that call. */
  readonly #retiring: WeakMap<Memtable, number> = new WeakMap();

  constructor(dependencies: FlusherDependencies) {
    this.#use = dependencies;
  }

  /** Set while flushes wait for space on the disk, or for file descriptors. */
  get diskFull(): StorageError | undefined {
    return this.#diskFull;
  }

  /** True if memtables wait to be flushed. */
  get isBehind(): boolean {
    return this.#waiting().length > 0;
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /** The promise of the flush that is writing its files now. It rejects if the flush fails, and never includes the wait for space. */
  get attempt(): Promise<void> | undefined {
    return this.#attempt;
  }

  /** Resolves when the running flush, or the wait before its retry, has ended. */
  async running(): Promise<void> {
    this.#awaited++;
    try {
      await this.#running;
    } finally {
      this.#awaited--;
    }
  }

  /** Starts flushing the immutable memtables. */
  keepUp(): void {
    if (this.#stopped || this.#failure !== undefined) return;
    // Do not flush after a failed log write: the log may hold writes that were never acknowledged, and the flush would read them.
    if (this.#use.commits().poison !== undefined) return;
    if (!this.isBehind) return;
    this.#running ??= this.#step().finally(() => {
      this.#running = undefined;
      this.keepUp();
    });
  }

  /** Retries a waiting flush at once, because space may have been freed. */
  retry(): void {
    this.#diskFull = undefined;
    this.#wake?.();
  }

  /**
   * Calls `flushed` once this memtable, and no later memtable, has been flushed. There is no call if a full disk makes the
   * flusher write a later memtable into the same run. Each call of this method replaces the previous one.
   */
  whenFlushed(memtable: Memtable, flushed: () => void): void {
    this.#watched = { memtable, flushed };
  }

  /** Makes the flush of the active memtable remove all segments that exist now, even if that memtable is empty. */
  retireLogWith(active: Memtable): void {
    this.#retiring.set(active, this.#use.log.nextSegment - 1);
  }

  /** Flushes all immutable memtables, or only until `isEnough` returns true. Throws the error that prevents it. */
  async finish(isEnough: () => boolean = () => false): Promise<void> {
    this.#wake?.();
    for (this.keepUp(); this.#running !== undefined;) {
      const before = this.#diskFull;
      await this.running();
      if (isEnough()) return;
      // An error from before the call may be out of date. Throw only a new one.
      if (this.#diskFull !== undefined && this.#diskFull !== before) throw this.#diskFull;
    }
    if (this.#failure !== undefined) throw this.#failure;
    const { poison } = this.#use.commits();
    if (poison !== undefined && this.isBehind) throw poison;
    if (this.#stopped && this.isBehind) {
      throw new StorageError('CLOSED', 'the engine was closed before the flush began');
    }
  }

  /** Waits for the running flush and starts no other. */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#wake?.();
    while (this.#running !== undefined) await this.#running;
  }

  /** Returns the immutable memtables whose entries are all acknowledged, newest first. */
  #waiting(): readonly Memtable[] {
    const { acknowledged } = this.#use.commits();
    return this.#use.store.current.memtables.slice(1).filter(({ lastSequence }) => lastSequence <= acknowledged);
  }

  /**
   * Flushes the oldest memtable alone. On a full disk, every second attempt takes all waiting memtables: newer ones may
   * delete data of older ones, so together they may need less space.
   */
  async #step(): Promise<void> {
    const waiting = this.#waiting();
    const memtables = this.#together ? waiting : waiting.slice(-1);
    if (memtables.length === 0) return;
    try {
      this.#attempt = this.#flush(memtables);
      await this.#attempt.finally(() => (this.#attempt = undefined));
      this.#diskFull = undefined;
      this.#together = false;
      this.counts.flushes++;
      this.#use.flushed();
    } catch (error) {
      await this.#failed(error, memtables.length > 1);
    }
  }

  async #failed(error: unknown, together: boolean): Promise<void> {
    if (isShortage(error)) {
      if (isDiskFull(error) && (await this.#use.findRoom())) return;
      this.#together = !together;
      await this.#waitForSpace(error);
    } else if (together && isDamage(error)) {
      // Flush the memtables one by one, to find the one that must be written from memory.
      this.#together = false;
    } else {
      this.#fail(error);
    }
  }

  /** Writes the memtables to one run and commits it. `isSecond` is true for the single retry after the new run could not be read back. */
  async #flush(memtables: readonly Memtable[], isSecond = false): Promise<void> {
    const { store, log, jobs } = this.#use;
    // The log never removes its newest segment. If no later write has started a new one, start it here, so that a large flushed segment can
    // be removed.
    const isLast = store.current.active.size === 0;
    const isRetiring = memtables.some((memtable) => this.#retiring.has(memtable));
    if (isRetiring || (isLast && log.bytes >= this.#use.spareLogBytes)) await this.#replaceNewest(memtables);
    const filled = memtables.filter(({ size }) => size > 0);
    const added = filled.length === 0 ? undefined : await this.#write(jobs.planFlush(filled), filled);
    this.counts.flushedBytes += (added?.run.bytes ?? 0) + (added?.valueFile?.bytes ?? 0);
    const oldestSegment = this.#oldestNeededWithout(memtables);
    const flushedSequence = (memtables[0] as Memtable).lastSequence;
    try {
      await store.flushed(memtables, added, { flushedSequence, oldestSegment });
    } catch (error) {
      if (isSecond || store.isBroken || isShortage(error)) throw error;
      // The new run was unreadable and has been removed; nothing else changed. Retry once: a second unreadable run means a failing disk.
      return this.#flush(memtables, true);
    }
    if (this.#watched !== undefined && memtables.includes(this.#watched.memtable)) {
      if (this.#watched.memtable === memtables[0]) this.#watched.flushed();
      this.#watched = undefined;
    }
    await log.removeBelow(oldestSegment);
  }

  /**
   * Writes the run from the log, or from memory if the log is damaged or unreadable. A damaged segment must not remain
   * the newest, because recovery would stop at it, so this starts a new one.
   */
  async #write(job: FlushJob, [memtable, ...older]: readonly Memtable[]): Promise<AddedRun | undefined> {
    const { jobs } = this.#use;
    try {
      return (await jobs.run(job, this)).added;
    } catch (error) {
      if (!isDamage(error) || memtable === undefined || older.length > 0) throw error;
      await this.#replaceNewest([memtable]);
      // The second attempt uses new file numbers, because the files of the first may still exist.
      return flushMemtable(memtable, jobs.planFlush([memtable]), jobs.portsFor(this));
    }
  }

  async #replaceNewest(memtables: readonly Memtable[]): Promise<void> {
    const last = Math.max(...memtables.flatMap((each) => [each.segments.at(-1) ?? 0, this.#retiring.get(each) ?? 0]));
    const { lastSequence } = memtables[0] as Memtable;
    if (last > 0) this.#newestSegment = await this.#use.log.ensureSegmentAfter(last, lastSequence + 1);
  }

  cancelled(): boolean {
    return false;
  }

  #oldestNeededWithout(flushed: readonly Memtable[]): number {
    for (const memtable of this.#use.store.current.memtables.toReversed()) {
      const [first] = memtable.segments;
      if (!flushed.includes(memtable) && first !== undefined) return first;
    }
    const last =
      flushed.find(({ segments }) => segments.length > 0)?.segments.at(-1) ?? this.#use.store.position.oldestSegment;
    return Math.max(last, this.#newestSegment);
  }

  async #waitForSpace(error: StorageError): Promise<void> {
    this.#diskFull = error;
    // Do not wait once the flusher is stopped: nothing would wake the wait, and its timer may not keep the process alive until the store
    // has closed.
    if (this.#stopped) return;
    const woken = new Promise<void>((resolve) => (this.#wake = resolve));
    await Promise.race([this.#use.clock.pause(RETRY_MS, this.#awaited === 0), woken]);
  }

  /**
   * Poisons the engine after a failure that leaves memory and disk inconsistent, so that the flush cannot be retried.
   */
  #fail(cause: unknown): void {
    this.#failure = cause instanceof Error ? cause : new Error(String(cause));
    this.#use.commits().poisonWith(cause);
  }
}
