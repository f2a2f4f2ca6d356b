/**
 * The engine: an ordered map from byte strings to byte strings that survives crashes.
 *
 * A write is judged and given its place in the one order of writes: it is encoded into the memtable, its group is logged
 * and synced, and then it is acknowledged and readable. Full memtables become sorted runs; runs are
 * merged. A read asks the memtables, then the runs from the newest to the oldest.
 */

import { allSteps } from './base/all-steps.ts';
import { StorageError } from './base/errors.ts';
import { BlockCache } from './cache/block-cache.ts';
import { type Checkpoint, type CheckpointOptions, Checkpoints } from './checkpoint/checkpoints.ts';
import { KeptLog } from './checkpoint/kept-log.ts';
import type { CommitLog } from './commit-log/commit-log.ts';
import { GROUP_BYTES } from './commit-log/frame.ts';
import { GroupCommit } from './commit-log/group-commit.ts';
import { GroupLog } from './commit-log/group-log.ts';
import type { Applied, Decide, Offered } from './entries/entry.ts';
import { LOCK_FILE } from './io/file-names.ts';
import { ReadQueue } from './io/read-queue.ts';
import { ReadsUnderWay } from './io/reads-under-way.ts';
import { Maintenance } from './maintenance/maintenance.ts';
import { Reserve } from './maintenance/reserve.ts';
import type { Memtable } from './memtable/memtable.ts';
import { SlabPool } from './memtable/slab-pool.ts';
import { type ResolvedOptions, resolveOptions, type StorageOptions } from './options/options.ts';
import { monotonicMsOf, type StorageClock } from './ports/clock.ts';
import type { FileLock } from './ports/file-system.ts';
import { inlineJobs } from './ports/jobs.ts';
import type { StoragePorts } from './ports/storage-ports.ts';
import { Snapshot } from './read/snapshot.ts';
import { StoreReads } from './read/store-reads.ts';
import { recover, type RecoveredStore } from './recovery/recover.ts';
import type { RecoveryReport } from './recovery/recovery-report.ts';
import { cutOut, type Loss, lossOf } from './repair/losses.ts';
import { type VerifyDependencies, type VerifyOptions, type VerifyReport, verifyStore } from './repair/verify.ts';
import { statsOf, type StorageStats } from './stats.ts';
import type { StoreVersion } from './store/store-version.ts';
import type { Store } from './store/store.ts';
import { type ApplyOptions, StoreWriter } from './write/store-writer.ts';
import { ValuePacker } from './write/value-packer.ts';
import { type BatchOperation, checkRange, type PutOptions } from './write/write.ts';

export class StorageEngine extends StoreReads {
  /** What was found and done at opening. */
  readonly recovery: RecoveryReport;
  /** For backups of what is written after a checkpoint. */
  readonly keptLog: KeptLog;
  protected override readonly clock: StorageClock;
  protected override readonly underWay: ReadsUnderWay = new ReadsUnderWay();
  protected override readonly readQueue: ReadQueue;
  readonly #ports: StoragePorts;
  /** A store that is opened for reading takes none. */
  readonly #lock: FileLock | undefined;
  readonly #options: ResolvedOptions;
  readonly #cache: BlockCache;
  readonly #store: Store;
  readonly #writer: StoreWriter;
  readonly #log: CommitLog;
  readonly #groupLog: GroupLog;
  readonly #commits: GroupCommit;
  readonly #maintenance: Maintenance;
  readonly #verifying: VerifyDependencies;
  readonly #checkpoints: Checkpoints;
  #closing: Promise<void> | undefined;

  private constructor(ports: StoragePorts, options: ResolvedOptions, opened: OpenedStore) {
    super();
    const { store, log, report, lastSequence } = opened.recovered;
    const { clock } = ports;
    this.recovery = report;
    this.clock = clock;
    this.#ports = ports;
    this.#lock = opened.lock;
    this.#options = options;
    this.#cache = opened.cache;
    this.#store = store;
    const readQueue = (this.readQueue = new ReadQueue(options.readsInFlight, () => monotonicMsOf(clock)));
    this.#log = log;
    const commits = (): GroupCommit => this.#commits;
    const reader = readQueue.reader({ background: true });
    this.#maintenance = new Maintenance({ ...ports, store, log, commits, reader }, options, opened.reserve);
    const { underWay } = this;
    this.#verifying = {
      ...ports,
      store,
      log,
      underWay,
      readOnly: options.readOnly,
      assertOpen: () => this.assertOpen(),
    };
    this.#checkpoints = new Checkpoints({
      ...ports,
      store,
      flush: () => this.flush(),
      openForReading: (fileSystem, manifest) => {
        const reading = { ...ports, fileSystem, manifest, jobs: inlineJobs };
        return StorageEngine.open(reading, { readOnly: true, cacheBytes: 0 });
      },
    });
    const logging = (this.#groupLog = new GroupLog({ log, clock, commits }, options));
    const [assertWritable, endSegment] = [() => this.#assertWritable(), () => logging.endSegment()];
    this.keptLog = new KeptLog({ log, underWay, assertWritable, endSegment });
    this.#commits = new GroupCommit(
      {
        memtable: (nextSequence) => this.#memtableFor(nextSequence),
        admit: (memtable, makesRoom) => this.#maintenance.pressure.admit(memtable, makesRoom),
        append: (group) => logging.append(group),
        findRoom: () => this.#maintenance.findRoomForLog(),
        publish: () => this.#maintenance.acknowledged(),
        forget: (sequence) => this.#maintenance.refused(sequence),
      },
      lastSequence,
      Math.min(GROUP_BYTES, options.memtableBytes),
    );
    this.#writer = new StoreWriter({
      store,
      clock,
      readQueue,
      commits: this.#commits,
      packer: new ValuePacker(ports.codec, options.separateBytes),
      assertRoom: (makesRoom) => this.#maintenance.assertRoom(makesRoom),
    });
  }

  /**
   * Locks the directory, if not for reading only, reads the manifest, replays the log. Fails with `LOCKED`, a
   * `CorruptionError`, `UNSUPPORTED_FORMAT`, or what the file system ran into; then nothing stays open.
   */
  static async open(ports: StoragePorts, options: StorageOptions = {}): Promise<StorageEngine> {
    let lock: FileLock | undefined;
    try {
      const resolved = resolveOptions(options);
      if (!resolved.readOnly) lock = await ports.fileSystem.lock(LOCK_FILE);
      const cache = new BlockCache(resolved.cacheBytes);
      const slabs = SlabPool.forMemtables(resolved.memtableBytes);
      const { opened: recovered, reserve } = await Reserve.opening(ports.fileSystem, resolved, () =>
        recover({ ...ports, cache, slabs }, resolved),
      );
      const engine = new StorageEngine(ports, resolved, { recovered, reserve, lock, cache });
      if (resolved.readOnly) {
        await engine.#maintenance.stop();
      } else {
        await engine.#checkpoints.clearUnfinished();
        engine.#maintenance.begin();
      }
      return engine;
    } catch (error) {
      await ports.jobs.stop();
      await ports.manifest.close();
      await lock?.release();
      throw error;
    }
  }

  /**
   * Writes unless `decide` prefers what is there, or what it makes of both. Resolves when what the engine then holds for
   * the key is durable. Everything is copied before the call returns.
   *
   * Without `options` it reads what is there within the call. With them it reads as `get` does, and decides when it has read.
   * Writes keep the order of their calls even so; only a write of one other key may overtake it.
   *
   * Fails with `INVALID_ARGUMENT`, `CLOSED`, `POISONED`, `DISK_FULL`, or with what went wrong in reading what is there.
   */
  apply(key: Uint8Array, offered: Offered, decide: Decide, options?: ApplyOptions): Promise<Applied> {
    return this.#attempt(() => this.#writer.apply(key, offered, decide, options));
  }

  /** Writes unconditionally: of two calls the later one wins. As {@link StorageEngine.apply} otherwise. */
  put(key: Uint8Array, value: Uint8Array, options: PutOptions = {}): Promise<void> {
    return this.#attempt(() => this.#writer.put(key, value, options));
  }

  /** Removes the entry, meta included, if there is one: afterwards the engine knows nothing of the key. */
  delete(key: Uint8Array): Promise<void> {
    return this.#attempt(() => this.#writer.delete(key));
  }

  /** Removes all entries with `from <= key < to` (`undefined`: no end), at a cost that does not depend on their number. */
  deleteRange(from: Uint8Array, to: Uint8Array | undefined): Promise<void> {
    return this.batch([{ type: 'delete-range', from, to }]);
  }

  /** Writes all or nothing, in order: after a crash too. At most 64 MiB together, as the log has them. */
  batch(operations: readonly BatchOperation[]): Promise<void> {
    return this.#attempt(() => this.#writer.batch(operations));
  }

  /** What is acknowledged now, for as long as it is not released. */
  snapshot(): Snapshot {
    this.assertOpen();
    return new Snapshot({
      version: this.version,
      upTo: this.upTo,
      clock: this.clock,
      underWay: this.underWay,
      readQueue: this.readQueue,
      assertOpen: () => this.assertOpen(),
    });
  }

  /** Puts everything written before the call into sorted runs, so that an opening has nothing of it to replay. */
  async flush(): Promise<void> {
    this.#assertWritable();
    const waiting = this.#writer.waiting();
    if (waiting !== undefined) {
      await waiting;
      this.#assertWritable();
    }
    this.#maintenance.setAside();
    await this.#commits.barrier();
    await this.#orPoison(this.#maintenance.flusher.finish());
  }

  /** Flushes and merges all runs into one; of what was deleted or replaced, little takes space afterwards. */
  async compact(): Promise<void> {
    await this.flush();
    await this.#orPoison(this.#maintenance.compactor.full());
    await this.#store.removals();
  }

  /** As `compact`, for the runs that hold anything of a key range (`to` undefined: no end). */
  async compactRange(from: Uint8Array, to: Uint8Array | undefined): Promise<void> {
    checkRange(from, to);
    await this.flush();
    await this.#orPoison(this.#maintenance.compactor.range({ from, to }));
    await this.#store.removals();
  }

  /**
   * About how many bytes on disk the entries of a key range take (`to` undefined: no end), to a block of each run. What
   * is still in memtables is not counted.
   */
  approximateBytes(from: Uint8Array, to: Uint8Array | undefined): number {
    this.assertOpen();
    checkRange(from, to);
    const { runs } = this.#store.current;
    return runs.reduce((bytes, run) => bytes + (run.approximateBytes({ from, to }, 'disk') as number), 0);
  }

  /** Resolves when no flush and no compaction is under way or called for. */
  async settled(): Promise<void> {
    await this.#orPoison(this.#maintenance.flusher.finish());
    await this.#orPoison(this.#maintenance.compactor.settled());
    await this.#store.removals();
  }

  /** Reads the whole store and checks all of it; see {@link VerifyReport}. Writes and reads go on meanwhile. */
  async verify(options: VerifyOptions = {}): Promise<VerifyReport> {
    this.assertOpen();
    return verifyStore(this.#verifying, options);
  }

  /**
   * Says which keys damage to a run or a value file, as a `CorruptionError` names it, has made unreadable; see {@link Loss}.
   * Reads the file, and of a value file all that points into it. Writes and reads go on meanwhile. Fails with
   * `INVALID_ARGUMENT` for other files, and with a `CorruptionError` of a run that points into the value file and is
   * damaged itself: cut that out first.
   */
  async lossOf(file: string, options: VerifyOptions = {}): Promise<Loss> {
    this.assertOpen();
    return lossOf(this.#verifying, file, options);
  }

  /**
   * Rewrites the runs of a loss without it. Of its keys, everything up to the damage in age is gone then, whatever that may
   * have hidden included; what is newer stays. Nothing else of the file is lost, and the file goes. Costs what a compaction
   * of the runs costs, and keeps to its rate.
   *
   * Fails with `NOT_FOUND` if a run was compacted away since, with a `CorruptionError` of what is damaged beside
   * the loss: then ask {@link StorageEngine.lossOf} again. A failure changes nothing of the run that it met, but
   * others of the loss may be done by then.
   */
  async cutOut(loss: Loss): Promise<void> {
    this.#assertWritable();
    await this.#orPoison(cutOut(this.#store, this.#maintenance.compactor, loss));
  }

  /**
   * Makes `checkpoints/<name>`, a store of its own that has everything acknowledged before the call, whatever becomes of
   * this one. It shares the files of this store by second names, so it must lie on the same disk, and is no backup yet.
   */
  async checkpoint(name: string, options?: CheckpointOptions): Promise<Checkpoint> {
    this.#assertWritable();
    return this.#orPoison(this.#checkpoints.make(name, options));
  }

  stats(): StorageStats {
    return statsOf({
      scaling: this.#options.scaling,
      state: this.#closing !== undefined ? 'closed' : this.#commits.poison !== undefined ? 'poisoned' : 'open',
      store: this.#store,
      log: this.#log,
      commits: this.#commits,
      cache: this.#cache,
      maintenance: this.#maintenance,
      readQueue: this.readQueue,
      groupLog: this.#groupLog,
    });
  }

  /**
   * Refuses further calls, finishes the reads and writes accepted so far and the flush under way, gives up what takes
   * longer (compactions, `verify`, checkpoints), seals the log, and unlocks the directory. The memtable stays in the log.
   * Further calls return the same promise.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  protected override assertOpen(): void {
    if (this.#closing !== undefined) throw new StorageError('CLOSED', 'the storage engine was closed');
  }

  protected override get version(): StoreVersion {
    return this.#store.current;
  }

  /** Readers see what is acknowledged. */
  protected override get upTo(): number {
    return this.#commits.acknowledged;
  }

  /** What a call that returns a promise throws becomes a rejection. */
  #attempt<T>(write: () => Promise<T>): Promise<T> {
    try {
      this.#assertWritable();
      return write();
    } catch (error) {
      return Promise.reject(error instanceof Error ? error : new Error(String(error)));
    }
  }

  /** Where a new group goes: a memtable that is full is set aside first. */
  #memtableFor(nextSequence: number): Memtable {
    const { active } = this.#store.current;
    return active.bytes < this.#options.memtableBytes ? active : this.#store.addMemtable(nextSequence);
  }

  async #close(): Promise<void> {
    const reading = this.underWay.stop();
    await this.#checkpoints.stop();
    await this.#writer.waiting();
    await this.#commits.idle();
    await this.#maintenance.stop();
    await reading;
    await allSteps([
      () => (this.#commits.poison === undefined ? this.#log.seal(this.#commits.acknowledged + 1) : undefined),
      () => (this.#commits.poison === undefined ? this.#store.ended(this.#log.nextSegment) : undefined),
      () => this.#log.close(),
      () => this.#ports.jobs.stop(),
      () => this.#store.close(),
      () => this.#ports.manifest.close(),
      () => this.#lock?.release(),
    ]);
  }

  async #orPoison<T>(work: Promise<T>): Promise<T> {
    try {
      return await work;
    } catch (error) {
      throw this.#commits.poison ?? error;
    }
  }

  #assertWritable(): void {
    this.assertOpen();
    if (this.#options.readOnly) throw new StorageError('READ_ONLY', 'the storage engine was opened for reading');
    if (this.#commits.poison !== undefined) throw this.#commits.poison;
  }
}

interface OpenedStore {
  readonly recovered: RecoveredStore;
  readonly reserve: Reserve;
  readonly lock: FileLock | undefined;
  readonly cache: BlockCache;
}
