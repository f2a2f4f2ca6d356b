/** Coordinates the background work: flushes, compactions, space reclamation and the disk reserve. */

import { StorageError } from '../base/errors.ts';
import type { CommitLog } from '../commit-log/commit-log.ts';
import type { GroupCommit } from '../commit-log/group-commit.ts';
import type { DiskReader, ReadQueue } from '../io/read-queue.ts';
import type { ResolvedOptions } from '../options/options.ts';
import type { StoragePorts } from '../ports/storage-ports.ts';
import type { Store } from '../store/store.ts';
import { BackPressure } from './back-pressure.ts';
import { CompactionPace } from './compaction-pace.ts';
import { Compactor } from './compactor.ts';
import { DiskBudget } from './disk-budget.ts';
import { DroppedValues } from './dropped-values.ts';
import { Flusher } from './flusher.ts';
import { JobRunner } from './job-runner.ts';
import { Reclaimer } from './reclaimer.ts';
import type { Reserve } from './reserve.ts';

const SPARE_LOG_BYTES = 1024 * 1024;
/** The reserve is resized after this much log growth, because the disk may fill before the first flush ends. */
const RESERVED_LOG_BYTES = 4 * 1024 * 1024;
/**
 * A memtable with this many log segments is flushed early. Every open() that is followed by a write adds a segment, and
 * recovery must read them all.
 */
export const MAX_SEGMENTS = 16;
/** The disk space that a flush takes beyond its entries, mostly for the edit of the manifest. */
const FLUSH_OVERHEAD_BYTES = 1024 * 1024;

export interface MaintenanceDependencies extends Omit<StoragePorts, 'manifest'> {
  readonly store: Store;
  readonly log: CommitLog;
  /** True if value files still held garbage of range deletions when the store was last closed. */
  readonly hasDroppedValues: boolean;
  /** Reads the samples for planning compactions. */
  readonly reader: DiskReader;
  readonly readQueue: ReadQueue;
  /**
   * Returns the group commit. It is a function because the group commit is created after `Maintenance`, and is first
   * needed by a write or a flush.
   */
  readonly commits: () => GroupCommit;
}

export class Maintenance {
  readonly flusher: Flusher;
  readonly compactor: Compactor;
  readonly pressure: BackPressure;
  readonly reserve: Reserve;
  readonly budget: DiskBudget;
  readonly jobs: JobRunner;
  readonly #use: MaintenanceDependencies;
  readonly #reclaimer: Reclaimer;
  /** The size of the log when the reserve was last resized. */
  #logBytes = 0;
  /** The count of finished flushes and compactions when the log last found the disk full. */
  #jobsDone = 0;

  constructor(dependencies: MaintenanceDependencies, options: ResolvedOptions, reserve: Reserve) {
    const { store, log, clock, commits, reader, fileSystem, hasDroppedValues } = dependencies;
    const { memtableBytes } = options;
    this.#use = dependencies;
    this.reserve = reserve;
    const budget = new DiskBudget({ ...dependencies, reserve, memtableBytes });
    this.budget = budget;
    const dropped = new DroppedValues(fileSystem, store, hasDroppedValues);
    const jobs = (this.jobs = new JobRunner(dependencies, options));
    const findRoom = (bytes = 0): Promise<boolean> => this.findRoom(bytes);
    this.flusher = new Flusher({
      ...{ store, log, jobs, clock, commits, findRoom },
      spareLogBytes: Math.min(SPARE_LOG_BYTES, options.memtableBytes / 4),
      flushed: () => {
        this.compactor.keepUp();
        this.#changed();
      },
    });
    const done = (): void => this.#changed();
    const isUrgent = (): boolean => this.compactor.isAwaited || this.pressure.isImminent;
    const pace = new CompactionPace({ ...dependencies, budget, isUrgent }, options.scaling);
    this.compactor = new Compactor({ ...dependencies, jobs, budget, dropped, pace, findRoom, done }, options);
    const { flusher, compactor } = this;
    this.pressure = new BackPressure({ store, log, clock, flusher, compactor }, options);
    const switchMemtable = (): void => {
      this.switchMemtable();
      this.flusher.keepUp();
    };
    this.#reclaimer = new Reclaimer({
      store,
      clock,
      flusher,
      compactor,
      reserve,
      budget,
      reader,
      memtableBytes,
      switchMemtable,
    });
  }

  /**
   * True if the active memtable has so many log segments that it should be flushed early. False on a full disk, where
   * that flush would delete the kept logs.
   */
  get hasManySegments(): boolean {
    const { segments, bytes } = this.#use.store.current.active;
    return segments.length >= MAX_SEGMENTS && this.budget.unreservedBytes > bytes + FLUSH_OVERHEAD_BYTES;
  }

  /** Starts the work that a newly opened store needs. */
  begin(): void {
    if (this.hasManySegments) {
      this.switchMemtable();
      this.flusher.keepUp();
    }
    this.compactor.keepUp();
    this.#reclaimer.written();
    this.#changed();
  }

  /** Called when a group is acknowledged. */
  acknowledged(): void {
    this.flusher.keepUp();
    this.#reclaimer.written();
    if (!this.reserve.isReleased && this.#use.log.bytes >= this.#logBytes + RESERVED_LOG_BYTES) this.#keepReserve();
  }

  /** Called when all entries after this sequence were refused. */
  refused(sequence: number): void {
    this.#use.store.forget(sequence);
    // An immutable memtable that held the refused entries may be ready to flush now.
    this.flusher.keepUp();
  }

  /** Throws `DISK_FULL` while the reserve is released, unless the write frees space: the released space is meant for such writes. */
  assertRoom(makesRoom: boolean): void {
    if (makesRoom || !this.reserve.isReleased) return;
    throw new StorageError('DISK_FULL', 'the disk is full: free some space; until then only deletions are accepted');
  }

  /** Makes the active memtable immutable and starts a new one, unless it is empty. */
  switchMemtable(): void {
    const nextSequence = this.#use.commits().closeOpen();
    if (this.#use.store.current.active.size > 0) this.#use.store.addMemtable(nextSequence);
  }

  /** Flushes all writes so far, and replaces all segments that exist now. If a removal fails, the log retries it later. */
  async retireLog(): Promise<void> {
    const { store, commits } = this.#use;
    const { active } = store.current;
    this.flusher.retireLogWith(active);
    store.addMemtable(commits().closeOpen());
    // Ignore the error of a refused write: its own caller receives it, and the flush leaves that write out.
    await commits()
      .barrier()
      .catch(() => undefined);
    await this.flusher.finish(() => !store.current.memtables.includes(active));
  }

  /**
   * Switches the memtable at once, and flushes the writes before the switch. Calls `work` when the runs have exactly
   * these writes: an edit that it queues comes before the next flush. Calls must not overlap.
   */
  async flushThen<T>(work: () => Promise<T>): Promise<T> {
    this.switchMemtable();
    const newest = this.#use.store.current.memtables[1];
    if (newest === undefined) return work();
    let result: Promise<T> | undefined;
    let isAbandoned = false;
    this.flusher.whenFlushed(newest, () => {
      if (isAbandoned) return;
      result = work();
      // `result` is returned only after the flush, so a rejection before then must not count as unhandled.
      result.catch(() => undefined);
    });
    try {
      await this.#use.commits().barrier();
      if (result === undefined) await this.flusher.finish(() => result !== undefined);
    } catch (error) {
      isAbandoned = true;
      if (result === undefined) throw error;
    }
    if (result === undefined)
      throw new StorageError('DISK_FULL', 'the disk is too full to flush these writes separately');
    return result;
  }

  /**
   * Frees space on a full disk. It tries the kept logs, then obsolete segments whose removal failed earlier, then the
   * reserve if that has at least `bytes`.
   */
  async findRoom(bytes: number): Promise<boolean> {
    const { log, store } = this.#use;
    const found =
      (!log.kept.isEmpty && (await log.kept.endAll())) ||
      (await log.removeBelow(store.position.oldestSegment).catch(() => false)) ||
      (this.reserve.bytes >= bytes && (await this.reserve.release().catch(() => false)));
    if (found) this.flusher.retry();
    // Check again later even if nothing was freed: another program may free space.
    this.#reclaimer.changed();
    return found;
  }

  /**
   * Like {@link findRoom}, for the log. A flush or compaction may be using the space of the reserve, and frees space
   * when it ends. So the log waits for a running job, and retries after one that has just ended.
   */
  async findRoomForLog(): Promise<boolean> {
    if (await this.findRoom(0)) return true;
    const { flusher, compactor } = this;
    // Wait only for the next step of a compaction: each step may free space, and the whole compaction can take hours.
    const job =
      flusher.attempt ?? (compactor.running && Promise.race([compactor.running, compactor.runner.nextEdit()]));
    await job?.catch(() => undefined);
    await this.#use.store.removals();
    const before = this.#jobsDone;
    this.#jobsDone = flusher.counts.flushes + compactor.runner.counts.compactions;
    return job !== undefined || this.#jobsDone > before;
  }

  /** Finishes the running flush and cancels the running compaction. */
  async stop(): Promise<void> {
    const reclaiming = this.#reclaimer.stop();
    await this.flusher.stop();
    await this.compactor.stop();
    await reclaiming;
    await this.reserve.idle();
  }

  /** Called when the size of the store changes. The reserve does not grow while a flush or compaction needs the space. */
  #changed(): void {
    const hasWork = this.flusher.isBehind || this.compactor.runner.plan !== undefined;
    const isNeeded = this.flusher.diskFull !== undefined || (this.reserve.isReleased && hasWork);
    if (!isNeeded) this.#keepReserve();
    this.#reclaimer.changed();
  }

  #keepReserve(): void {
    this.#logBytes = this.#use.log.bytes;
    void this.reserve.keepUp();
  }
}
