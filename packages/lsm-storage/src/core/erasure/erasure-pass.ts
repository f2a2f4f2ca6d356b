/** The state of one call of `erase`. Its steps share the rate limit, the check for disk space, the cancellation and the progress. */

import { StorageError } from '../base/errors.ts';
import type { CommitLog } from '../commit-log/commit-log.ts';
import type { CompactionPlan } from '../compaction/compaction-plan.ts';
import { spaceNeeded } from '../compaction/steps.ts';
import { storeBytesOf } from '../compaction/working-space.ts';
import { pacer, type Pace } from '../io/pacer.ts';
import type { DiskReader } from '../io/read-queue.ts';
import type { ReadsUnderWay } from '../io/reads-under-way.ts';
import type { Maintenance } from '../maintenance/maintenance.ts';
import { monotonicMsOf } from '../ports/clock.ts';
import type { Disposal } from '../ports/job.ts';
import type { StoragePorts } from '../ports/storage-ports.ts';
import type { Store } from '../store/store.ts';
import type { ErasureCut, ErasureObstacle, ErasureProgress, ResolvedEraseOptions } from './erase-options.ts';

export interface ErasureDependencies extends Pick<StoragePorts, 'fileSystem' | 'manifest' | 'clock'> {
  readonly store: Store;
  readonly log: CommitLog;
  readonly maintenance: Maintenance;
  readonly reader: DiskReader;
  readonly underWay: ReadsUnderWay;
  readonly memtableBytes: number;
  /** Resolves when all earlier writes are in the log. */
  readonly logged: () => Promise<void>;
  /** Throws once the store is closed or poisoned. */
  readonly assertWritable: () => void;
}

/** The lowest rate limit of a background pass, for the sum of its reads and writes. A large store gets a higher limit. */
const MIN_BYTES_PER_SECOND = 4 * 1024 * 1024;
/** A background pass gets a rate at which it could process the size of the whole store in this many seconds. */
const SECONDS_PER_STORE = 12 * 60 * 60;
/**
 * The pass may process this many bytes for each byte written to the store. No garbage is collected while a plan of the pass
 * runs, so the plan must keep up with the writes.
 */
const BYTES_PER_WRITTEN_BYTE = 2;
/** The interval at which a waiting pass checks the abort signal. */
export const POLL_MS = 250;
/** A compaction plan continues only while the disk has free space for this many fragments, or for the whole plan. */
const FRAGMENTS_PER_STEP = 4;

export class ErasurePass {
  readonly use: ErasureDependencies;
  readonly options: ResolvedEraseOptions;
  /** Says which entries had expired or could be purged when `erase` was called. Only these entries cause a rewrite. */
  readonly disposal: Disposal;
  cut: ErasureCut | undefined;
  bytesWritten = 0;
  heldBy: readonly ErasureObstacle[] = [];
  readonly #isHurried: () => boolean;
  readonly #pace: Pace;
  readonly #began: { readonly atMs: number; readonly loggedBytes: number };
  #stage: ErasureProgress['stage'] = 'log';
  /** The part of the whole pass that the current step covers. */
  #span = { from: 0, to: 0 };
  #share = 0;
  #listenerFailure: { readonly error: unknown } | undefined;

  constructor(dependencies: ErasureDependencies, options: ResolvedEraseOptions, isHurried: () => boolean) {
    this.use = dependencies;
    this.options = options;
    this.cut = options.cut;
    this.disposal = dependencies.maintenance.jobs.disposal(true);
    this.#isHurried = isHurried;
    this.#began = { atMs: monotonicMsOf(dependencies.clock), loggedBytes: dependencies.log.bytesAppended };
    this.#pace = pacer(() => (isHurried() ? 0 : this.#backgroundRate()), dependencies.clock);
  }

  /** The disk space that a rewrite may use. It excludes the space for the next flush. */
  get roomBytes(): number {
    return Math.max(0, this.use.maintenance.budget.unreservedBytes - this.use.memtableBytes);
  }

  /** Throws if the pass must end. */
  check(): void {
    this.use.assertWritable();
    const { signal } = this.options;
    if (signal?.aborted === true) {
      const reason: unknown = signal.reason ?? new StorageError('CLOSED', 'the erasure was aborted');
      throw reason;
    }
    if (this.#listenerFailure !== undefined) throw this.#listenerFailure.error;
  }

  /** Begins a step. `to` is the progress of the whole pass, from 0 to 1, at the end of this step. */
  begin(stage: ErasureProgress['stage'], to: number): void {
    this.check();
    this.#stage = stage;
    this.#span = { from: this.#span.to, to };
    this.report(0);
  }

  /** Converts the progress of the current step into the progress of the pass, and calls `onProgress`. */
  report(shareOfStep: number): void {
    const { from, to } = this.#span;
    const share = (this.#share = Math.max(this.#share, from + (to - from) * Math.min(1, shareOfStep || 0)));
    const { cut, bytesWritten, heldBy } = this;
    try {
      this.options.onProgress?.({ stage: this.#stage, share, bytesWritten, cut, heldBy });
    } catch (error) {
      this.#listenerFailure ??= { error };
    }
  }

  /** Counts bytes that the pass has read on this thread, and resolves when it may go on. */
  async paced(bytes: number): Promise<void> {
    await this.use.underWay.untilStopping(this.#pace(bytes));
    this.check();
  }

  async pause(milliseconds: number): Promise<void> {
    await this.use.underWay.untilStopping(this.use.clock.pause(milliseconds));
    this.check();
  }

  /** Waits for other work, but throws as soon as the pass must end. */
  async until(work: Promise<unknown>): Promise<void> {
    const state = { hasSettled: false, wake: (): void => undefined };
    const settled = (): void => {
      state.hasSettled = true;
      state.wake();
    };
    work.then(settled, settled);
    while (!state.hasSettled) {
      const woken = new Promise<void>((wake) => {
        state.wake = wake;
        void this.use.clock.pause(POLL_MS, true).then(wake);
      });
      await this.use.underWay.untilStopping(woken);
      this.check();
    }
    await work;
  }

  /**
   * Calls `planned` while no compaction runs, and carries out its plan. Returns false if there is no plan. Throws
   * `DISK_FULL` if the plan does not fit on the disk.
   * @param shareOfStep converts the progress of the plan into the progress of the step
   */
  async rewrite(
    planned: () => Promise<CompactionPlan | undefined> | CompactionPlan | undefined,
    shareOfStep: (shareOfPlan: number) => number = () => 0,
  ): Promise<boolean> {
    const { store, maintenance } = this.use;
    const { compactor, budget } = maintenance;
    let neededBytes: number | undefined;
    const plannedWithRoom = async (): Promise<CompactionPlan | undefined> => {
      this.check();
      const plan = await planned();
      if (plan !== undefined) this.#assertRoom((neededBytes = spaceNeeded(plan, store.runs, budget.fragmentBytes)));
      return plan;
    };
    try {
      await compactor.inTurn(plannedWithRoom, {
        isHurried: this.#isHurried,
        until: (work) => this.until(work),
        cancelled: () => this.options.signal?.aborted === true || this.#listenerFailure !== undefined,
        bytesPerSecond: () => this.#backgroundRate(),
        // Check the free space again before each step, because a step frees nothing while a checkpoint or a reader keeps its inputs on
        // disk.
        betweenSteps: () => this.#assertRoom(Math.min(neededBytes ?? 0, FRAGMENTS_PER_STEP * budget.fragmentBytes)),
        progressed: ({ stage, bytesWritten }) => {
          if (stage === 'ended') this.bytesWritten += bytesWritten;
          this.report(shareOfStep(compactor.runner.shareDone));
        },
      });
    } finally {
      this.check();
    }
    return neededBytes !== undefined;
  }

  /** Throws `DISK_FULL` if less than `bytes` of disk space is free. */
  assertFree(bytes: number): void {
    const free = this.use.maintenance.budget.unreservedBytes;
    if (bytes <= free) return;
    throw new StorageError('DISK_FULL', `the next step needs ${Math.ceil(bytes)} free bytes, and the disk has ${free}`);
  }

  #assertRoom(bytes: number): void {
    this.assertFree(bytes + this.use.memtableBytes);
  }

  #backgroundRate(): number {
    const { store, log, clock } = this.use;
    const seconds = Math.max(1, (monotonicMsOf(clock) - this.#began.atMs) / 1000);
    const writeRate = (log.bytesAppended - this.#began.loggedBytes) / seconds;
    return Math.max(MIN_BYTES_PER_SECOND, storeBytesOf(store) / SECONDS_PER_STORE, BYTES_PER_WRITTEN_BYTE * writeRate);
  }
}
