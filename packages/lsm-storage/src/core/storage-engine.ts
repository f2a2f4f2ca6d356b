/**
 * The engine: an ordered, crash-safe map from byte strings to byte strings, built as a log-structured merge tree.
 *
 * A write gets the next sequence and is encoded into the memtable. Once its group is logged and synced, it is
 * acknowledged and visible. Full memtables are flushed to sorted runs, and compactions merge the runs. A read searches
 * the memtables, then the runs from newest to oldest.
 */

import { allSteps } from './base/all-steps.ts';
import { copyBytes } from './base/bytes.ts';
import { checkedNumber } from './base/check-arguments.ts';
import { StorageError } from './base/errors.ts';
import { BlockCache } from './cache/block-cache.ts';
import { type Checkpoint, type CheckpointOptions, Checkpoints } from './checkpoint/checkpoints.ts';
import { KeptLog } from './checkpoint/kept-log.ts';
import type { CommitLog } from './commit-log/commit-log.ts';
import { GROUP_BYTES } from './commit-log/frame.ts';
import { GroupCommit } from './commit-log/group-commit.ts';
import { GroupLog } from './commit-log/group-log.ts';
import type { Applied, Decide, Offered } from './entries/entry.ts';
import type { EraseOptions, ErasureReport } from './erasure/erase-options.ts';
import { Erasure } from './erasure/erasure.ts';
import { LOCK_FILE } from './io/file-names.ts';
import { type ReadOptions, ReadQueue } from './io/read-queue.ts';
import { ReadsUnderWay } from './io/reads-under-way.ts';
import { Maintenance } from './maintenance/maintenance.ts';
import { Reserve } from './maintenance/reserve.ts';
import type { Memtable } from './memtable/memtable.ts';
import { SlabPool } from './memtable/slab-pool.ts';
import { type ResolvedOptions, resolveOptions, type StorageOptions } from './options/options.ts';
import { monotonicMsOf, type StorageClock } from './ports/clock.ts';
import type { FileLock } from './ports/file-system.ts';
import { inlineJobs } from './ports/jobs.ts';
import { checkPorts, type StoragePorts } from './ports/storage-ports.ts';
import { Snapshot } from './read/snapshot.ts';
import { StoreReads } from './read/store-reads.ts';
import { recover, type RecoveredStore } from './recovery/recover.ts';
import type { RecoveryReport } from './recovery/recovery-report.ts';
import { cutOut, type Loss, lossOf } from './repair/losses.ts';
import { Scrub } from './repair/scrub.ts';
import { type VerifyDependencies, type VerifyOptions, type VerifyReport, verifyStore } from './repair/verify.ts';
import { statsOf, type StorageStats } from './stats.ts';
import type { StoreVersion } from './store/store-version.ts';
import type { Store } from './store/store.ts';
import { type ApplyOptions, type DecideBatch, StoreWriter } from './write/store-writer.ts';
import { ValuePacker } from './write/value-packer.ts';
import { type BatchOperation, checkRange, type PutOptions } from './write/write.ts';

export class StorageEngine extends StoreReads {
  /** The report of the recovery that ran when the store was opened. */
  readonly recovery: RecoveryReport;
  /** Archives the commit log, for backups of the writes after a checkpoint. */
  readonly keptLog: KeptLog;
  /** Verifies the checksums of all files in short steps, for a pass in the background. */
  readonly scrub: Scrub;
  /** Exposed for the simulator, and may change in any release. Programs call {@link StorageEngine.erase}. */
  readonly erasure: Pick<Erasure, 'steps' | 'erase'>;
  protected override readonly clock: StorageClock;
  protected override readonly underWay: ReadsUnderWay = new ReadsUnderWay();
  protected override readonly readQueue: ReadQueue;
  protected override readonly trustsCaller: boolean;
  readonly #ports: StoragePorts;
  /** The lock of the directory, or `undefined` if the store is open read-only. */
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
    this.trustsCaller = ports.trustsCaller === true;
    this.#ports = ports;
    this.#lock = opened.lock;
    this.#options = options;
    this.#cache = opened.cache;
    this.#store = store;
    const readQueue = (this.readQueue = new ReadQueue(options.readsInFlight, () => monotonicMsOf(clock)));
    this.#log = log;
    const commits = (): GroupCommit => this.#commits;
    const reader = readQueue.reader({ background: true });
    const maintained = { ...ports, ...opened.recovered, commits, reader, readQueue };
    this.#maintenance = new Maintenance(maintained, options, opened.reserve);
    const { underWay } = this;
    const assertOpen = (): void => this.assertOpen();
    this.#verifying = { ...ports, store, log, underWay, readOnly: options.readOnly, assertOpen };
    this.scrub = new Scrub({ ...ports, ...this.#verifying }, reader);
    this.#checkpoints = new Checkpoints({
      ...ports,
      store,
      waitingWrites: () => this.#writer.waiting(),
      flushThen: async (work) => {
        this.#assertWritable();
        this.#maintenance.budget.forgetCheckpoints();
        return this.#maintenance.flushThen(work);
      },
      openForReading: (fileSystem, manifest) => {
        const reading = { ...ports, fileSystem, manifest, jobs: inlineJobs };
        return StorageEngine.open(reading, { readOnly: true, cacheBytes: 0 });
      },
    });
    const logging = (this.#groupLog = new GroupLog({ log, clock, commits }, options));
    const [assertWritable, endSegment] = [() => this.#assertWritable(), () => logging.endSegment()];
    this.keptLog = new KeptLog({ log, underWay, assertWritable, endSegment });
    this.erasure = new Erasure({
      ...{ ...ports, store, log, reader, underWay, assertWritable },
      maintenance: this.#maintenance,
      memtableBytes: options.memtableBytes,
      logged: async () => {
        await this.#writer.waiting();
        // A refused write is reported to its own caller, so its error is ignored here.
        await this.#commits.barrier().catch(() => undefined);
      },
    });
    this.#commits = new GroupCommit(
      {
        nextTurn: clock.nextTurn?.bind(clock),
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
      trustsCaller: this.trustsCaller,
      commits: this.#commits,
      packer: new ValuePacker(ports.codec, options.separateBytes),
      assertRoom: (makesRoom) => this.#maintenance.assertRoom(makesRoom),
    });
  }

  /**
   * Locks the directory unless `readOnly` is set, reads the manifest and replays the log. Fails with `LOCKED`,
   * `CORRUPTION`, `UNSUPPORTED_FORMAT` or a file system error, and then leaves nothing open.
   */
  static async open(ports: StoragePorts, options: StorageOptions = {}): Promise<StorageEngine> {
    checkPorts(ports);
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
   * A conditional write: `decide` keeps the stored version, replaces it, or merges both. Resolves when the resulting
   * version is durable. Copies its arguments before it returns.
   *
   * Without `options` it reads the stored version synchronously. With them it reads as `get` does, and decides
   * afterwards. Writes still apply in call order, except that a single-key write of another key may overtake this one.
   *
   * Fails with `INVALID_ARGUMENT`, `CLOSED`, `POISONED`, `DISK_FULL`, or the error of the read.
   */
  apply(key: Uint8Array, offered: Offered, decide: Decide, options?: ApplyOptions): Promise<Applied> {
    return this.#attempt(() => this.#writer.apply(key, offered, decide, options));
  }

  /** Writes unconditionally: the later of two calls wins. Otherwise like {@link StorageEngine.apply}. */
  put(key: Uint8Array, value: Uint8Array, options: PutOptions = {}): Promise<void> {
    return this.#attempt(() => this.#writer.put(key, value, options));
  }

  /** Deletes the key, including its meta. Reads see no tombstone afterwards. */
  delete(key: Uint8Array): Promise<void> {
    return this.#attempt(() => this.#writer.delete(key));
  }

  /** Deletes all keys with `from <= key < to`, at a cost independent of their number. `to` is `undefined` for no end. */
  deleteRange(from: Uint8Array, to: Uint8Array | undefined): Promise<void> {
    return this.batch([{ type: 'delete-range', from, to }]);
  }

  /** Applies the operations in order and atomically, even across a crash. Their size in the log is limited to 64 MiB. */
  batch(operations: readonly BatchOperation[]): Promise<void> {
    return this.#attempt(() => this.#writer.batch(operations));
  }

  /** A conditional {@link StorageEngine.batch}: no other write of `keys` comes between `decide` and its operations. */
  applyBatch(keys: readonly Uint8Array[], decide: DecideBatch, options: ReadOptions = {}): Promise<void> {
    return this.#attempt(() => this.#writer.applyBatch(keys, decide, options));
  }

  /**
   * Lets a bulk load slow down before other writers have to wait. If one more full memtable would stop all writes, the
   * promise resolves when the running flush ends. Otherwise the result is `undefined`.
   */
  flushBacklog(): Promise<void> | undefined {
    return this.#maintenance.pressure.flushBacklog();
  }

  /** Returns a view of the writes acknowledged so far. The caller must release it. */
  snapshot(): Snapshot {
    this.assertOpen();
    return new Snapshot({
      version: this.version,
      upTo: this.upTo,
      clock: this.clock,
      underWay: this.underWay,
      readQueue: this.readQueue,
      trustsCaller: this.trustsCaller,
      assertOpen: () => this.assertOpen(),
    });
  }

  /** Flushes all earlier writes to sorted runs, so that the next open need not replay them. */
  async flush(): Promise<void> {
    this.#assertWritable();
    const waiting = this.#writer.waiting();
    if (waiting !== undefined) {
      await waiting;
      this.#assertWritable();
    }
    this.#maintenance.switchMemtable();
    await this.#commits.barrier();
    await this.#orPoison(this.#maintenance.flusher.finish());
  }

  /** Flushes, then merges all runs into one. This frees nearly all space of deleted and overwritten data. */
  async compact(): Promise<void> {
    await this.flush();
    await this.#orPoison(this.#maintenance.compactor.full());
    await this.#store.removals();
  }

  /** Like `compact`, for the runs that overlap a key range. `to` is `undefined` for no end. */
  async compactRange(from: Uint8Array, to: Uint8Array | undefined): Promise<void> {
    checkRange(from, to);
    const range = { from: copyBytes(from), to: to && copyBytes(to) };
    await this.flush();
    await this.#orPoison(this.#maintenance.compactor.range(range));
    await this.#store.removals();
  }

  /**
   * Removes from all files of the store the keys and values that were deleted, replaced or expired before the call.
   * Tombstones with a meta stay until `purge.rules` releases them. Reads and writes continue.
   *
   * Check `complete` in the report: a lack of room, corruption, and files that must stay do not reject the call. It
   * fails with `CLOSED` if the store is closed meanwhile. The next call does not repeat the finished steps.
   */
  async erase(options: EraseOptions = {}): Promise<ErasureReport> {
    this.#assertWritable();
    return this.erasure.erase(options);
  }

  /**
   * Estimates the bytes on disk of a key range, to within a block of each run. Memtables are not counted. `to` is
   * `undefined` for no end.
   */
  approximateBytes(from: Uint8Array, to: Uint8Array | undefined): number {
    this.assertOpen();
    checkRange(from, to);
    const files = this.#store.current.runs.flatMap((run) => run.filesWithin({ from, to }));
    return files.reduce((bytes, file) => bytes + (file.approximateBytes({ from, to }, 'disk') as number), 0);
  }

  /** Resolves when no flush or compaction is running or needed. */
  async settled(): Promise<void> {
    await this.#orPoison(this.#maintenance.flusher.finish());
    await this.#orPoison(this.#maintenance.compactor.settled());
    await this.#store.removals();
  }

  /** Reads and checks the whole store while reads and writes continue. See {@link VerifyReport}. */
  async verify(options: VerifyOptions = {}): Promise<VerifyReport> {
    this.assertOpen();
    return verifyStore(this.#verifying, options);
  }

  /**
   * Finds the keys that damage to a run or value file made unreadable; see {@link Loss}. `file` comes from a
   * `CorruptionError`. It reads that file and, for a value file, all runs that point to it, while reads and writes
   * continue.
   *
   * Fails with `INVALID_ARGUMENT` for other files. If a run that points to the value file is damaged too, it fails with
   * that run's `CorruptionError`: cut that out first.
   */
  async lossOf(file: string, options: VerifyOptions = {}): Promise<Loss> {
    this.assertOpen();
    return lossOf(this.#verifying, file, options);
  }

  /**
   * Rewrites the runs of a loss without the damage, and removes the damaged file. The lost keys lose their versions in
   * the damaged run and all older ones; newer versions stay. Nothing else is lost. It costs as much as a compaction of
   * the runs, and has the same rate limit.
   *
   * Fails with `NOT_FOUND` if a run was compacted meanwhile, or with a `CorruptionError` on other damage. Then call
   * {@link StorageEngine.lossOf} again. A failure leaves the affected run unchanged, but other runs of the loss may
   * already be rewritten.
   */
  async cutOut(loss: Loss): Promise<void> {
    this.#assertWritable();
    await this.#orPoison(cutOut(this.#store, this.#maintenance.compactor, loss));
  }

  /**
   * Creates `checkpoints/<name>`, an independent store with all writes acknowledged before the call. It shares this
   * store's files through hard links on the same disk, so it is not a backup until it is copied.
   */
  async checkpoint(name: string, options?: CheckpointOptions): Promise<Checkpoint> {
    this.#assertWritable();
    return this.#orPoison(this.#checkpoints.make(name, options));
  }

  /**
   * Shrinks the cache by `bytes`, but at most by half, so that the caller can use that memory within the same budget.
   * Each call replaces the previous amount.
   */
  setMemoryAside(bytes: number): void {
    const aside = checkedNumber('bytes', bytes ?? 0);
    if (aside < 0) throw new StorageError('INVALID_ARGUMENT', `bytes must be at least 0, got ${bytes}`);
    this.#cache.setAside(aside);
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
   * Refuses new calls, and finishes the accepted reads and writes and the running flush. Cancels compactions, `verify`
   * and checkpoints. Then seals the log and unlocks the directory. It does not flush the memtable. Later calls return
   * the same promise.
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

  /** The newest sequence that reads may see. It excludes the writes that are in the memtable but not yet acknowledged. */
  protected override get upTo(): number {
    return this.#commits.acknowledged;
  }

  /** Turns a synchronous exception of a write into a rejection. */
  #attempt<T>(write: () => Promise<T>): Promise<T> {
    try {
      this.#assertWritable();
      return write();
    } catch (error) {
      return Promise.reject(error instanceof Error ? error : new Error(String(error)));
    }
  }

  /** Returns the memtable for a new group, and starts a new one if the active one is full. */
  #memtableFor(nextSequence: number): Memtable {
    const { active } = this.#store.current;
    const isFull = active.bytes >= this.#options.memtableBytes || this.#maintenance.hasManySegments;
    return isFull ? this.#store.addMemtable(nextSequence) : active;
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
      () => this.#store.close().finally(() => this.#cache.memory.clear()),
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
