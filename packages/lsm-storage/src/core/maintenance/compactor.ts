/** Schedules compactions, one at a time, when the number of runs, their garbage or their tombstones require it. */

import { isDiskFull, StorageError } from '../base/errors.ts';
import type { GroupCommit } from '../commit-log/group-commit.ts';
import { type CompactionPlan, outputBytes, planOf } from '../compaction/compaction-plan.ts';
import { Expiry } from '../compaction/expiry.ts';
import { pickCompaction, planFull, planRange, planTier } from '../compaction/pick-compaction.ts';
import { isMostlyTombstones } from '../compaction/plan-tombstones.ts';
import { whollyDeleted } from '../compaction/range-deleted.ts';
import type { KeyRange } from '../entries/versioned-entry.ts';
import type { DiskReader } from '../io/read-queue.ts';
import type { CompactionProgress } from '../options/compaction-progress.ts';
import type { ResolvedOptions } from '../options/options.ts';
import type { StorageClock } from '../ports/clock.ts';
import type { CompactionJob } from '../ports/job.ts';
import type { JobProgress } from '../ports/jobs.ts';
import type { AddedRun } from '../ports/manifest.ts';
import type { StoragePorts } from '../ports/storage-ports.ts';
import type { SortedRun } from '../sorted-run/sorted-run.ts';
import type { Store } from '../store/store.ts';
import { Estimates } from './estimates.ts';
import type { JobRunner } from './job-runner.ts';

/** `idle`: no flush for some seconds. `quiet`: also almost no writes. */
export type Activity = 'busy' | 'idle' | 'quiet';

export interface CompactorDependencies extends Pick<StoragePorts, 'freeBytes'> {
  readonly store: Store;
  readonly jobs: JobRunner;
  readonly clock: StorageClock;
  readonly reader: DiskReader;
  readonly commits: () => GroupCommit;
  /** Tries to free this many bytes on a full disk. Returns true if the compaction may be retried. Never fails. */
  readonly findRoom: (bytes: number) => Promise<boolean>;
  /** Called after runs were merged or dropped, or the estimates changed. */
  readonly done: () => void;
}

export class Compactor {
  /** Counters for the statistics, under the same names. */
  readonly counts: { compactions: number; compactedBytes: number } = { compactions: 0, compactedBytes: 0 };
  readonly estimates: Estimates;
  readonly #use: CompactorDependencies;
  readonly #options: ResolvedOptions;
  /** Never rejects: errors go to `#failure`. */
  #running: Promise<void> | undefined;
  #failure: Error | undefined;
  #plan: CompactionPlan | undefined;
  #underWay: CompactionProgress | undefined;
  /** The error that `onCompaction` threw during the latest compaction. */
  #listenerFailure: Error | undefined;
  #stopped = false;
  /** Limits the output of compactions after a larger one ran out of space. */
  #maxBytes = Infinity;
  /** Limits the steps of idle work after a larger one had to give way, until the store is quiet. */
  #maxIdleStepBytes = Infinity;
  /** Set while idle work runs. It gives way before it slows writes down. */
  #step: 'running' | 'giving way' | undefined;
  readonly #expiry: Expiry = new Expiry();
  /** Oldest runs that keep their tombstones because no purge rule releases them. */
  readonly #heldTombstones: Set<number> = new Set();

  constructor(dependencies: CompactorDependencies, options: ResolvedOptions) {
    this.#use = dependencies;
    this.#options = options;
    this.estimates = new Estimates(dependencies.store, dependencies.reader);
  }

  /** The plan of the running compaction. */
  get plan(): CompactionPlan | undefined {
    return this.#plan;
  }

  /** The progress of the running compaction. */
  get underWay(): CompactionProgress | undefined {
    return this.#underWay;
  }

  /**
   * The error of the last compaction, until one succeeds. Otherwise the error of `purge.rules` or `onCompaction`, if
   * any.
   */
  get failure(): Error | undefined {
    return this.#failure ?? this.#use.jobs.rulesFailure ?? this.#listenerFailure;
  }

  get running(): Promise<void> | undefined {
    return this.#running;
  }

  /** The time of the next check for expired entries, or `Infinity` if no entry has a deadline. */
  get expiresAt(): number {
    return this.#expiry.nextAt(this.#use.store.current.runs);
  }

  /** Starts compacting if the runs require it. */
  keepUp(activity: Activity = 'busy'): void {
    if (this.#step === 'running' && this.#delaysWrites()) this.#step = 'giving way';
    if (this.#stopped || this.#use.store.isBroken || this.#running !== undefined) return;
    this.#maxBytes = Infinity;
    if (activity === 'quiet') this.#maxIdleStepBytes = Infinity;
    const mayExpire = activity !== 'busy' && this.expiresAt <= this.#use.clock.now();
    const mayHaveWork = mayExpire || this.estimates.areStale || this.#deletedRuns().length > 0;
    if (mayHaveWork || this.#pick(activity) !== undefined) void this.#start(() => this.#compactWhileNeeded(activity));
  }

  /** Merges all runs into one, and relocates the live values of files with garbage. */
  async full(): Promise<void> {
    const planned = (): CompactionPlan | undefined => planFull(this.#use.store.runs, this.#use.store.valueFiles);
    await this.#manual(planned);
    // Only the merge reveals which values were overwritten.
    await this.#manual(() => {
      const plan = planned();
      return plan !== undefined && plan.relocate.length > 0 ? plan : undefined;
    });
  }

  /** Merges all runs that overlap a key range. */
  range(range: KeyRange): Promise<void> {
    return this.#manual(() => planRange(this.#use.store.runs, range));
  }

  /**
   * Runs the plans in order while no other compaction runs, so their input runs cannot disappear. Rejects if planning
   * throws, or at the first plan that fails.
   */
  async exclusively(planned: () => readonly CompactionPlan[]): Promise<void> {
    await this.#idle();
    const plans = planned();
    let done = 0;
    await this.#start(async () => {
      for (const plan of plans) {
        if (this.#stopped || !(await this.#attempt(plan))) return;
        done++;
      }
    });
    if (done === plans.length) return;
    throw this.#stopped || this.#failure === undefined ? closed() : this.#failure;
  }

  /** Resolves when no compaction is needed any more. */
  async settled(): Promise<void> {
    for (this.keepUp(); this.#running !== undefined; this.keepUp()) {
      await this.#running;
      if (this.#failure !== undefined) throw this.#failure;
    }
  }

  /** Cancels the running compaction and waits for it. */
  async stop(): Promise<void> {
    this.#stopped = true;
    while (this.#running !== undefined) await this.#running;
  }

  cancelled(): boolean {
    return this.#stopped || this.#step === 'giving way';
  }

  progressed(progress: JobProgress): void {
    if (this.#underWay !== undefined) this.#report({ ...this.#underWay, ...progress, stage: 'running' });
  }

  async #manual(planned: () => CompactionPlan | undefined): Promise<void> {
    await this.#idle();
    const plan = planned();
    if (plan === undefined) return;
    await this.#start(() => this.#attempt(plan));
    if (this.#failure !== undefined) throw this.#failure;
  }

  async #idle(): Promise<void> {
    while (this.#running !== undefined) await this.#running;
    if (this.#stopped) throw closed();
  }

  #start(work: () => Promise<unknown>): Promise<void> {
    this.#running = work().then(() => {
      this.#running = undefined;
    });
    return this.#running;
  }

  /** True if a tier must be merged, and the disk is not known to be too full for that. */
  #isTierDue(): boolean {
    const { runs } = this.#use.store;
    const plan = planTier(runs, this.#options.scaling);
    return plan !== undefined && outputBytes(plan, runs) <= this.#maxBytes;
  }

  /** Tier merges come first: they need no estimate, and replace the runs that it would read. */
  #isEstimateDue(): boolean {
    return this.estimates.areStale && !this.#isTierDue();
  }

  async #estimate(): Promise<void> {
    await this.estimates.update(() => this.#stopped || this.#delaysWrites());
    // The store may have become idle meanwhile, and have work now.
    if (!this.#stopped) this.#use.done();
  }

  /** True if the next flush slows writes down, unless a tier is merged first. */
  #delaysWrites(): boolean {
    return this.#use.store.current.runs.length >= this.#options.slowdownRuns && this.#isTierDue();
  }

  /** Returns the runs that range tombstones cover entirely, which can be dropped unread. */
  #deletedRuns(): SortedRun[] {
    return whollyDeleted(this.#use.store.current.runs);
  }

  #pick(activity: Activity): CompactionPlan | undefined {
    const { store, clock, jobs } = this.#use;
    if (jobs.purgeRulesChanged()) this.#heldTombstones.clear();
    const { scaling, garbageRatio } = this.#options;
    return pickCompaction(store.runs, store.valueFiles, {
      scaling,
      garbageRatio,
      now: clock.now(),
      heldTombstones: this.#heldTombstones,
      rangeDeleted: this.estimates.rangeDeleted,
      hiddenBytes: this.estimates.overwrittenBytes,
      idle: activity !== 'busy',
      quiet: activity === 'quiet',
      freeBytes: store.current.valueFiles.size === 0 ? Infinity : this.#freeBytes(),
      maxIdleStepBytes: this.#maxIdleStepBytes,
      maxBytes: this.#maxBytes,
    });
  }

  #freeBytes(): number {
    try {
      return this.#use.freeBytes?.() ?? Infinity;
    } catch {
      // The next write reports a disk that is broken.
      return Infinity;
    }
  }

  async #compactWhileNeeded(initially: Activity): Promise<void> {
    const { store } = this.#use;
    const { flushedSequence } = store.position;
    // Wait one microtask, so that the caller stores this promise before it can settle.
    await Promise.resolve();
    while (!this.#stopped) {
      if (!(await this.#dropDeleted())) return;
      // After a flush during the update, the next plan goes with stale estimates, so that compactions keep up.
      if (this.#isEstimateDue()) await this.#estimate();
      if (this.#stopped) return;
      // Writes may have begun again. The reclaimer starts the rest of the idle work when they pause.
      const activity = store.position.flushedSequence === flushedSequence ? initially : 'busy';
      const plan = this.#pick(activity) ?? (activity === 'busy' ? undefined : await this.#planExpired());
      if (plan === undefined && this.#isEstimateDue()) continue;
      if (plan === undefined) return;
      if (!(await this.#attempt(plan)) && !(await this.#prepareRetry(plan))) return;
    }
  }

  /** Ignores damage, and leaves it to readers and compactions to report. */
  async #planExpired(): Promise<CompactionPlan | undefined> {
    const { store, clock, reader } = this.#use;
    const version = store.current;
    version.retain();
    try {
      const number = await this.#expiry.find(version.runs, clock.now(), reader);
      const at = store.runs.findIndex((run) => run.number === number);
      return at < 0 ? undefined : planOf(store.runs, at, at + 1, 'tombstones');
    } catch {
      return undefined;
    } finally {
      version.release();
    }
  }

  /**
   * True if a compaction failed on a full disk. Then this frees space, or else halves the size limit for the next one.
   */
  async #prepareRetry(plan: CompactionPlan): Promise<boolean> {
    if (this.#stopped || !isDiskFull(this.#failure)) return false;
    const bytes = outputBytes(plan, this.#use.store.runs);
    if (!(await this.#use.findRoom(bytes))) this.#maxBytes = bytes / 2;
    return true;
  }

  /** Returns false if compacting should stop because of a failure. */
  async #dropDeleted(): Promise<boolean> {
    const deleted = this.#deletedRuns();
    if (deleted.length === 0) return true;
    try {
      await this.#replace(deleted, undefined);
      return true;
    } catch (error) {
      this.#failure = error instanceof Error ? error : new Error(String(error));
      return isDiskFull(error) && (await this.#use.findRoom(0));
    }
  }

  /**
   * Returns false on failure. The store is then unchanged, unless a manifest edit failed halfway. A step that gave way
   * has changed nothing either, but does not count as a failure.
   */
  async #attempt(plan: CompactionPlan): Promise<boolean> {
    const { store, jobs } = this.#use;
    const inputs = store.current.runs.filter((run) => plan.inputs.includes(run.description.number));
    this.#plan = plan;
    if (plan.unhurried === true) this.#step = 'running';
    try {
      const job = jobs.planCompaction(plan, inputs);
      this.#listenerFailure = undefined;
      this.#report({
        stage: 'begun',
        reason: plan.reason,
        inputs: inputs.length,
        bytesRead: 0,
        bytesTotal: bytesToRead(job),
        bytesWritten: 0,
      });
      await this.#compact(plan, inputs, job);
      this.#failure = undefined;
      return true;
    } catch (error) {
      const gaveWay = this.#step === 'giving way' && error instanceof StorageError && error.code === 'CLOSED';
      if (gaveWay) this.#maxIdleStepBytes = outputBytes(plan, store.runs) / 2;
      else if (!this.#stopped) this.#failure = error instanceof Error ? error : new Error(String(error));
      if (this.#underWay !== undefined) this.#report({ ...this.#underWay, stage: 'failed' });
      return gaveWay;
    } finally {
      this.#plan = undefined;
      this.#step = undefined;
    }
  }

  async #compact(plan: CompactionPlan, inputs: readonly SortedRun[], job: CompactionJob): Promise<void> {
    const added = await this.#use.jobs.run(job, this);
    await this.#replace(inputs, added);
    if (plan.oldest && added !== undefined && isMostlyTombstones(added.run)) this.#heldTombstones.add(added.run.number);
    this.counts.compactions++;
    const bytesWritten = (added?.run.bytes ?? 0) + (added?.valueFile?.bytes ?? 0);
    this.counts.compactedBytes += bytesWritten;
    const { underWay } = this;
    if (underWay === undefined) return;
    this.#report({ ...underWay, stage: 'ended', bytesRead: underWay.bytesTotal, bytesWritten });
  }

  async #replace(removed: readonly SortedRun[], added: AddedRun | undefined): Promise<void> {
    const { store, commits } = this.#use;
    try {
      await store.compacted(removed, added);
    } catch (cause) {
      if (store.isBroken) commits().poisonWith(cause);
      throw cause;
    }
    for (const { description } of removed) this.#heldTombstones.delete(description.number);
    this.#use.done();
  }

  /** An exception from `onCompaction` must not fail the compaction. */
  #report(progress: CompactionProgress): void {
    this.#underWay = progress.stage === 'begun' || progress.stage === 'running' ? progress : undefined;
    try {
      this.#options.onCompaction?.(progress);
    } catch (cause) {
      this.#listenerFailure = new StorageError('INVALID_ARGUMENT', 'onCompaction must not throw, and did', { cause });
    }
  }
}

function closed(): StorageError {
  return new StorageError('CLOSED', 'the engine was closed before the compaction was done');
}

function bytesToRead({ inputs, relocated }: CompactionJob): number {
  const moving = new Set(relocated.map(({ number }) => number));
  let bytes = 0;
  for (const run of inputs) {
    bytes += run.bytes;
    for (const reference of run.references) if (moving.has(reference.file)) bytes += reference.bytes;
  }
  return bytes;
}
