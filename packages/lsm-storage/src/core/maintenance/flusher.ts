/**
 * Puts full memtables into runs, oldest first, one at a time; several together only where there is no space for that.
 *
 * The order that durability hangs on: run written, synced, its name synced; manifest edit durable; only then are the
 * segments it replaces removed.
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
  /** What of the log may stay on the disk though all of it is in runs. */
  readonly spareLogBytes: number;
  readonly commits: () => GroupCommit;
  /** A flush is done. */
  readonly flushed: () => void;
  /** The disk is full: whether some room was found, so that the flush may be tried again. Never fails. */
  readonly findRoom: () => Promise<boolean>;
}

/** How long after a full disk the next attempt is made. */
const RETRY_MS = 500;

export class Flusher {
  /** As the statistics have them, under the same names. */
  readonly counts: { flushes: number; flushedBytes: number } = { flushes: 0, flushedBytes: 0 };
  readonly #use: FlusherDependencies;
  #running: Promise<void> | undefined;
  #attempt: Promise<void> | undefined;
  #failure: Error | undefined;
  #diskFull: StorageError | undefined;
  /** Whether the next attempt takes all memtables that wait. */
  #together = false;
  /** How many callers wait for a flush. */
  #awaited = 0;
  /** Ends the wait for space. */
  #wake: (() => void) | undefined;
  #stopped = false;
  /** The segment that took the place of a damaged one last; 0: none did. */
  #newestSegment = 0;

  constructor(dependencies: FlusherDependencies) {
    this.#use = dependencies;
  }

  /** Set while flushes wait for space on the disk, or for file descriptors. */
  get diskFull(): StorageError | undefined {
    return this.#diskFull;
  }

  /** Whether memtables wait to be flushed. */
  get isBehind(): boolean {
    return this.#waiting().length > 0;
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /** The flush that is writing its files now. It rejects if that fails, and never includes the wait for space. */
  get attempt(): Promise<void> | undefined {
    return this.#attempt;
  }

  /** Resolves when the flush under way, or the wait before the next attempt, has ended. */
  async running(): Promise<void> {
    this.#awaited++;
    try {
      await this.#running;
    } finally {
      this.#awaited--;
    }
  }

  /** Begins to flush what is full; a memtable that was set aside counts as that. */
  keepUp(): void {
    if (this.#stopped || this.#failure !== undefined) return;
    // After a write that failed, the log may hold more than was acknowledged.
    if (this.#use.commits().poison !== undefined) return;
    if (!this.isBehind) return;
    this.#running ??= this.#step().finally(() => {
      this.#running = undefined;
      this.keepUp();
    });
  }

  /** There may be space now: a flush that waits for some is tried at once. */
  retry(): void {
    this.#diskFull = undefined;
    this.#wake?.();
  }

  /** Flushes all memtables that were set aside. Throws what keeps it from doing so. */
  async finish(): Promise<void> {
    this.#wake?.();
    for (this.keepUp(); this.#running !== undefined; ) {
      const before = this.#diskFull;
      await this.running();
      // What failed before the call may have been the wait for this attempt.
      if (this.#diskFull !== undefined && this.#diskFull !== before) throw this.#diskFull;
    }
    if (this.#failure !== undefined) throw this.#failure;
    const { poison } = this.#use.commits();
    if (poison !== undefined && this.isBehind) throw poison;
    if (this.#stopped && this.isBehind) {
      throw new StorageError('CLOSED', 'the engine was closed before the flush began');
    }
  }

  /** Finishes the flush under way. */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#wake?.();
    while (this.#running !== undefined) await this.#running;
  }

  /** The memtables that may be flushed, newest first: those of which all is acknowledged. */
  #waiting(): readonly Memtable[] {
    const { acknowledged } = this.#use.commits();
    return this.#use.store.current.memtables.slice(1).filter(({ lastSequence }) => lastSequence <= acknowledged);
  }

  /**
   * Flushes the oldest memtable alone. While there is no space for it, every second attempt takes all that wait: newer ones
   * may delete what older ones hold, and then they take less together.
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
      // One by one it is known which of them has to be written from memory.
      this.#together = false;
    } else {
      this.#fail(error);
    }
  }

  /** `isSecond`: the run of the first attempt could not be read back. */
  async #flush(memtables: readonly Memtable[], isSecond = false): Promise<void> {
    const { store, log, jobs } = this.#use;
    // With nothing written since, its segment is the newest, which never goes. If it is large, another one takes its place.
    const isLast = store.current.active.size === 0;
    if (isLast && log.bytes >= this.#use.spareLogBytes) await this.#replaceNewest(memtables[0] as Memtable);
    const filled = memtables.filter(({ size }) => size > 0);
    const added = filled.length === 0 ? undefined : await this.#write(jobs.planFlush(filled), filled);
    this.counts.flushedBytes += (added?.run.bytes ?? 0) + (added?.valueFile?.bytes ?? 0);
    const oldestSegment = this.#oldestNeededWithout(memtables);
    const flushedSequence = (memtables[0] as Memtable).lastSequence;
    try {
      await store.flushed(memtables, added, { flushedSequence, oldestSegment });
    } catch (error) {
      if (isSecond || store.isBroken || isShortage(error)) throw error;
      // That run is gone, and all else as it was. A disk that cannot read the next one either is no accident.
      return this.#flush(memtables, true);
    }
    await log.removeBelow(oldestSegment);
  }

  /**
   * From the log; from memory if the log turns out to be damaged or unreadable before it could go. What is damaged must
   * not stay as the newest segment, which no opening would read past, so another one takes its place.
   */
  async #write(job: FlushJob, [memtable, ...older]: readonly Memtable[]): Promise<AddedRun | undefined> {
    const { jobs } = this.#use;
    try {
      return await jobs.run(job, this);
    } catch (error) {
      if (!isDamage(error) || memtable === undefined || older.length > 0) throw error;
      await this.#replaceNewest(memtable);
      // The second attempt writes files with new numbers: those of the first one may still be there.
      return flushMemtable(memtable, jobs.planFlush([memtable]), jobs.portsFor(this));
    }
  }

  async #replaceNewest({ segments, lastSequence }: Memtable): Promise<void> {
    const last = segments.at(-1);
    if (last !== undefined) this.#newestSegment = await this.#use.log.beginBehind(last, lastSequence + 1);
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
    // Nobody would wake it any more, and nothing else may keep the process alive until the store is closed.
    if (this.#stopped) return;
    const woken = new Promise<void>((resolve) => (this.#wake = resolve));
    await Promise.race([this.#use.clock.pause(RETRY_MS, this.#awaited === 0), woken]);
  }

  /** After a failure that leaves memory and disk different, so that the flush cannot be tried again. */
  #fail(cause: unknown): void {
    this.#failure = cause instanceof Error ? cause : new Error(String(cause));
    this.#use.commits().poisonWith(cause);
  }
}
