/** What goes on behind the writers' backs: flushes, compactions, and what keeps space on the disk. */

import { StorageError } from '../base/errors.ts';
import type { CommitLog } from '../commit-log/commit-log.ts';
import type { GroupCommit } from '../commit-log/group-commit.ts';
import type { DiskReader } from '../io/read-queue.ts';
import type { ResolvedOptions } from '../options/options.ts';
import type { StoragePorts } from '../ports/storage-ports.ts';
import type { Store } from '../store/store.ts';
import { BackPressure } from './back-pressure.ts';
import { Compactor } from './compactor.ts';
import { Flusher } from './flusher.ts';
import { JobRunner } from './job-runner.ts';
import { Reclaimer } from './reclaimer.ts';
import type { Reserve } from './reserve.ts';

const SPARE_LOG_BYTES = 1024 * 1024;
/** By how much the log grows until the reserve is looked at: a disk may be full before the first flush is done. */
const RESERVED_LOG_BYTES = 4 * 1024 * 1024;

export interface MaintenanceDependencies extends Omit<StoragePorts, 'manifest'> {
  readonly store: Store;
  readonly log: CommitLog;
  /** For the samples by which compactions are planned. */
  readonly reader: DiskReader;
  /** Asked for only when something was written or is to be flushed. */
  readonly commits: () => GroupCommit;
}

export class Maintenance {
  readonly flusher: Flusher;
  readonly compactor: Compactor;
  readonly pressure: BackPressure;
  readonly reserve: Reserve;
  readonly #use: MaintenanceDependencies;
  readonly #reclaimer: Reclaimer;
  /** Of the log, when the reserve was looked at last. */
  #logBytes = 0;
  /** Finished flushes and compactions, when the log last found the disk full. */
  #jobsDone = 0;

  constructor(dependencies: MaintenanceDependencies, options: ResolvedOptions, reserve: Reserve) {
    const { store, log, clock, commits, reader } = dependencies;
    this.#use = dependencies;
    this.reserve = reserve;
    const jobs = new JobRunner(dependencies, options);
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
    this.compactor = new Compactor({ store, jobs, clock, commits, reader, findRoom, done }, options);
    const { flusher, compactor } = this;
    this.pressure = new BackPressure({ store, clock, flusher, compactor }, options);
    const setAside = (): void => {
      this.setAside();
      this.flusher.keepUp();
    };
    this.#reclaimer = new Reclaimer({ store, clock, flusher, compactor, reserve, reader, setAside });
  }

  /** Begins what an opened store calls for. */
  begin(): void {
    this.compactor.keepUp();
    this.#reclaimer.written();
    this.#changed();
  }

  /** A group is acknowledged. */
  acknowledged(): void {
    this.flusher.keepUp();
    this.#reclaimer.written();
    if (!this.reserve.spent && this.#use.log.bytes >= this.#logBytes + RESERVED_LOG_BYTES) this.#keepReserve();
  }

  /** Every entry behind this sequence was refused. */
  refused(sequence: number): void {
    this.#use.store.forget(sequence);
    // A memtable that was set aside under them may be flushed now.
    this.flusher.keepUp();
  }

  /** Throws where a write may not even be queued: the space that the reserve gave up is for those that make room. */
  assertRoom(makesRoom: boolean): void {
    if (makesRoom || !this.reserve.spent) return;
    throw new StorageError('DISK_FULL', 'the disk is full: free some space; until then only deletions are accepted');
  }

  /** Has the next write go to a new memtable, if there is anything in the present one. */
  setAside(): void {
    const nextSequence = this.#use.commits().closeOpen();
    if (this.#use.store.current.active.size > 0) this.#use.store.addMemtable(nextSequence);
  }

  /**
   * On a full disk: gives up the log that is kept for others, else segments that could not be removed when they were no longer
   * needed, else the reserve, if that is so many bytes at least.
   */
  async findRoom(bytes: number): Promise<boolean> {
    const { log, store } = this.#use;
    const found =
      (!log.kept.isEmpty && (await log.kept.endAll())) ||
      (await log.removeBelow(store.position.oldestSegment).catch(() => false)) ||
      (this.reserve.bytes >= bytes && (await this.reserve.release().catch(() => false)));
    if (found) this.flusher.retry();
    // Also where there is none now: whoever else fills the disk may make some.
    this.#reclaimer.changed();
    return found;
  }

  /**
   * As {@link findRoom}, for the log. A flush or a compaction may have taken the room of the reserve, and gives room back when it ends.
   * So the log waits for one that is running, and tries again after one that has just ended.
   */
  async findRoomForLog(): Promise<boolean> {
    if (await this.findRoom(0)) return true;
    const { flusher, compactor } = this;
    const job = flusher.attempt ?? compactor.running;
    await job?.catch(() => undefined);
    const before = this.#jobsDone;
    this.#jobsDone = flusher.counts.flushes + compactor.counts.compactions;
    return job !== undefined || this.#jobsDone > before;
  }

  /** Finishes the flush under way, and gives up the compaction. */
  async stop(): Promise<void> {
    const reclaiming = this.#reclaimer.stop();
    await this.flusher.stop();
    await this.compactor.stop();
    await reclaiming;
    await this.reserve.idle();
  }

  /** The store has another size. While the disk is full, the space is needed for what comes next. */
  #changed(): void {
    const isNeeded = this.flusher.diskFull !== undefined || (this.reserve.spent && this.flusher.isBehind);
    if (!isNeeded) this.#keepReserve();
    this.#reclaimer.changed();
  }

  #keepReserve(): void {
    this.#logBytes = this.#use.log.bytes;
    void this.reserve.keepUp();
  }
}
