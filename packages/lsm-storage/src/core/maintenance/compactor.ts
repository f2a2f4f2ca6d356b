/** Schedules compactions, one at a time, when the number of runs, their garbage or their tombstones require it. */

import { CorruptionError, isDiskFull, StorageError } from '../base/errors.ts';
import {
  type CompactionPlan,
  type CompactionTerms,
  inputFilesOf,
  outputBytes,
  planOf,
} from '../compaction/compaction-plan.ts';
import { Expiry } from '../compaction/expiry.ts';
import { fitted, pickCompaction, planFull, planRange, planTier } from '../compaction/pick-compaction.ts';
import { MIN_RECLAIMED_BYTES, SHORT_SHARE } from '../compaction/plan-reclaim.ts';
import { isMostlyTombstones } from '../compaction/plan-tombstones.ts';
import { MAX_RELOCATED_PER_FILE, spaceNeeded } from '../compaction/steps.ts';
import { storeBytesOf } from '../compaction/working-space.ts';
import type { KeyRange } from '../entries/versioned-entry.ts';
import type { DiskReader } from '../io/read-queue.ts';
import { filesOf, largestBytesOf, type RunOutline } from '../manifest/run-outline.ts';
import type { ResolvedOptions } from '../options/options.ts';
import { monotonicMsOf, type StorageClock } from '../ports/clock.ts';
import type { Run } from '../sorted-run/run.ts';
import { DamagedRuns } from './damaged-runs.ts';
import { Estimates } from './estimates.ts';
import { type PlanControl, PlanRunner, type PlanRunnerDependencies } from './plan-runner.ts';

/** A store that is never idle still frees the space of range deletions at this interval. */
const OVERDUE_MS = 30_000;

/** `idle`: no flush for some seconds. `quiet`: also almost no writes. */
export type Activity = 'busy' | 'idle' | 'quiet';

export interface CompactorDependencies extends PlanRunnerDependencies {
  readonly clock: StorageClock;
  readonly reader: DiskReader;
  /** Tries to free this many bytes on a full disk. Returns true if the compaction may be retried. Never fails. */
  readonly findRoom: (bytes: number) => Promise<boolean>;
}

/** The callbacks of long background work, such as an erasure, that runs its own plans through {@link Compactor.inTurn}. */
export interface Guest extends Pick<PlanControl, 'cancelled' | 'progressed'> {
  /** While this returns true, compactions are not slowed down in favour of requests. */
  isHurried(): boolean;
  /** Returns the rate limit for this caller's plan. The limit applies only while no other work waits. */
  bytesPerSecond(): number;
  /** Waits for `work`, which belongs to other compactions. Throws if the caller no longer wants its turn. */
  until(work: Promise<unknown>): Promise<void>;
  /** Called between the steps of the plan. It may throw to end the plan. */
  betweenSteps(): void;
}

export class Compactor {
  readonly runner: PlanRunner;
  readonly estimates: Estimates;
  readonly #use: CompactorDependencies;
  readonly #options: ResolvedOptions;
  /** The running compaction work. This promise never rejects: errors go to `#failure`. */
  #running: Promise<void> | undefined;
  #failure: Error | undefined;
  #stopped = false;
  /** The number of calls that wait for compactions. */
  #waiting = 0;
  /** The number of calls of `exclusively` and `inTurn` that wait for their turn. */
  #waitingForTurn = 0;
  #guest: Guest | undefined;
  /** Limits the disk space of compactions after a larger one ran out of space. */
  #maxBytes = Infinity;
  /** Limits the size of idle plans after a larger plan was cancelled for slowing writes down. It is reset when the store is quiet. */
  #maxIdleBytes = Infinity;
  /** True if the running idle work is cancelled, because it would slow writes down. */
  #isGivingWay = false;
  /** The monotonic time of the last check that used the thresholds of an idle store and found nothing to compact. */
  #reclaimedAt: number;
  readonly #expiry: Expiry;
  readonly #damaged: DamagedRuns;
  /**
   * The numbers of oldest runs whose tombstones no purge rule allows to drop. The planner skips them, or it would
   * rewrite them for ever.
   */
  readonly #heldTombstones: Set<number> = new Set();

  constructor(dependencies: CompactorDependencies, options: ResolvedOptions) {
    this.#use = dependencies;
    this.#options = options;
    this.runner = new PlanRunner(dependencies, options);
    this.estimates = new Estimates(dependencies.store, dependencies.reader, () => dependencies.budget.isShort);
    this.#expiry = new Expiry(() => dependencies.budget.isShort);
    this.#damaged = new DamagedRuns(dependencies.store);
    this.#reclaimedAt = monotonicMsOf(dependencies.clock);
  }

  /**
   * The error of the last compaction, until one succeeds. Otherwise the error of `purge.rules` or `onCompaction`, if
   * any.
   */
  get failure(): Error | undefined {
    return this.#failure ?? this.#use.jobs.rulesFailure ?? this.runner.listenerFailure;
  }

  get running(): Promise<void> | undefined {
    return this.#running;
  }

  /**
   * The number of runs that compactions can merge now. Back-pressure ignores the runs that a failure blocks, because
   * only a write may fix that failure: a deletion on a full disk, or a replica's record of the keys that it is about to
   * cut out.
   */
  get mergeableRuns(): number {
    const { runs } = this.#use.store.current;
    const { upToSequence } = this.#damaged;
    const failsOnRun = upToSequence >= 0 && this.#failure instanceof CorruptionError;
    if (this.#failure !== undefined && !failsOnRun) return 0;
    return upToSequence < 0
      ? runs.length
      : runs.filter(({ description }) => description.firstSequence > upToSequence).length;
  }

  get isAwaited(): boolean {
    return this.#waiting > 0 || this.#guest?.isHurried() === true;
  }

  /** The time of the next check for expired entries, or `Infinity` if no entry has a deadline. */
  get expiresAt(): number {
    return this.#expiry.nextAt(this.#use.store.current.runs);
  }

  /** True if a change of the free space may create work, without any write. */
  get dependsOnDisk(): boolean {
    const { store, budget } = this.#use;
    return this.#failure === undefined && storeBytesOf(store) > MIN_RECLAIMED_BYTES && budget.usableBytes < Infinity;
  }

  /** Starts compacting if the runs require it. */
  keepUp(activity: Activity = 'busy'): void {
    if (this.runner.plan?.unhurried === true && this.#delaysWrites()) this.#isGivingWay = true;
    if (this.#stopped || this.#use.store.isBroken || this.#running !== undefined || this.#waitingForTurn > 0) return;
    this.#maxBytes = Infinity;
    if (activity === 'quiet') this.#maxIdleBytes = Infinity;
    const mayExpire = activity !== 'busy' && this.expiresAt <= this.#use.clock.now();
    const mayHaveWork = mayExpire || this.estimates.areStale || this.#hasDeletedFiles();
    if (mayHaveWork || this.#pick(activity) !== undefined) void this.#start(() => this.#compactWhileNeeded(activity));
  }

  /** Merges all runs into one, and relocates the live values of files with garbage. */
  async full(): Promise<void> {
    const planned = (): CompactionPlan | undefined => planFull(this.#use.store.runs, this.#use.store.values);
    await this.#manual(planned);
    // Plan a second time, because only the first merge shows which values were overwritten, and so which value files need relocation.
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
  async exclusively(planners: readonly (() => CompactionPlan)[]): Promise<void> {
    this.#waitingForTurn++;
    try {
      while (this.#running !== undefined) await this.#waitFor(this.#running);
    } finally {
      this.#waitingForTurn--;
    }
    if (this.#stopped) throw closed();
    // Call all planners first, so that an invalid plan fails before anything changes. Each is called again later, because a rewrite
    // renumbers its run.
    for (const planned of planners) planned();
    let done = 0;
    const running = this.#start(async () => {
      for (const planned of planners) {
        if (this.#stopped || !(await this.#attemptWithRoom(planned))) return;
        done++;
      }
    });
    await this.#waitFor(running);
    if (done === planners.length) return;
    throw this.#stopped || this.#failure === undefined ? closed() : this.#failure;
  }

  /**
   * Runs one plan of long background work. The compactions that are due go first. Calls must not overlap.
   * @param planned called while no compaction runs
   */
  async inTurn(planned: () => Promise<CompactionPlan | undefined>, guest: Guest): Promise<void> {
    this.#guest = guest;
    try {
      this.keepUp();
      if (this.#running !== undefined) await guest.until(Promise.race([this.#running, this.runner.nextEdit()]));
      this.#waitingForTurn++;
      try {
        while (this.#running !== undefined) await guest.until(this.#running);
      } finally {
        this.#waitingForTurn--;
      }
      if (this.#stopped) throw closed();
      const work = planned().then((plan) => plan && this.#run(plan, guest));
      // Damage is stored as the compactor's failure, so that the owner of the store learns of it.
      const noteDamage = (error: unknown): void => {
        if (error instanceof CorruptionError) this.#failure = error;
      };
      await this.#start(() => work.catch(noteDamage));
      await work;
    } finally {
      this.#guest = undefined;
      this.keepUp();
    }
  }

  /** Resolves when no compaction is needed any more, except those that wait for a checkpoint or a reader. */
  async settled(): Promise<void> {
    const { store } = this.#use;
    let runs: readonly Run[] | undefined;
    for (this.keepUp(); this.#running !== undefined; this.keepUp()) {
      await this.#waitFor(this.#running);
      if (this.#failure !== undefined) throw this.#failure;
      if (store.current.runs === runs) return;
      runs = store.current.runs;
    }
  }

  /** Cancels the running compaction and waits for it. */
  async stop(): Promise<void> {
    this.#stopped = true;
    while (this.#running !== undefined) await this.#running;
  }

  async #manual(planned: () => CompactionPlan | undefined): Promise<void> {
    // No `await` may come between this loop and the start, or another caller could start too.
    while (this.#running !== undefined) await this.#waitFor(this.#running);
    if (this.#stopped) throw closed();
    const plan = planned();
    if (plan === undefined) return;
    await this.#waitFor(this.#start(() => this.#attempt(plan)));
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Counts the caller as waiting. Returns `running` itself, because a derived promise would let another caller start first. */
  #waitFor(running: Promise<void>): Promise<void> {
    this.#waiting++;
    void running.then(() => this.#waiting--);
    return running;
  }

  #start(work: () => Promise<unknown>): Promise<void> {
    this.#running = work().then(() => {
      this.#running = undefined;
    });
    return this.#running;
  }

  /** True if a tier must be merged, and the disk is not known to be too full for that. */
  #isTierDue(): boolean {
    return this.#planTier() !== undefined;
  }

  /** Plans a tier merge among the runs that begin after a sequence. */
  #planTier(afterSequence = -1): CompactionPlan | undefined {
    const { runs } = this.#use.store;
    const newer = runs.filter((run) => run.firstSequence > afterSequence);
    const plan = planTier(newer, this.#options.scaling);
    return plan && fitted({ ...plan, oldest: plan.inputs.at(-1) === runs.at(-1)?.number }, runs, this.#limits());
  }

  /** Plans a tier merge of the runs that are newer than a damaged run. Otherwise they would pile up, and slow each lookup down. */
  #planBesideDamage(): CompactionPlan | undefined {
    const { upToSequence } = this.#damaged;
    return upToSequence < 0 ? undefined : this.#planTier(upToSequence);
  }

  #limits(): Pick<CompactionTerms, 'freeBytes' | 'maxBytes' | 'fragmentBytes'> {
    const { usableBytes, fragmentBytes } = this.#use.budget;
    return { freeBytes: usableBytes, maxBytes: this.#maxBytes, fragmentBytes };
  }

  /**
   * True if the estimates are stale and no tier merge is due. A tier merge goes first: it needs no estimate, and
   * replaces the runs that an update would read.
   */
  #isEstimateDue(): boolean {
    return this.estimates.areStale && !this.#isTierDue();
  }

  async #estimate(): Promise<void> {
    await this.estimates.update(() => this.#stopped || this.#delaysWrites());
    // The store may have become idle during the update, so idle work may be due now.
    if (!this.#stopped) this.#use.done();
  }

  /** True if the next flush slows writes down, unless a tier is merged first. */
  #delaysWrites(): boolean {
    return this.#use.store.current.runs.length >= this.#options.slowdownRuns && this.#isTierDue();
  }

  #hasDeletedFiles(): boolean {
    return this.estimates.deletedRunFiles.length > 0 || this.#deletedValueFiles().length > 0;
  }

  /**
   * Returns the fully deleted value files to remove now. Normally they are removed when their runs are rewritten, but
   * if space is short, that rewrite may need their space first.
   */
  #deletedValueFiles(): readonly number[] {
    return this.#use.budget.isShort ? this.estimates.deletedValueFiles : [];
  }

  #pick(activity: Activity, pinnedUpTo = 0): CompactionPlan | undefined {
    const { store, clock, jobs, budget, dropped } = this.#use;
    if (jobs.purgeRulesChanged()) this.#heldTombstones.clear();
    const { scaling, garbageRatio } = this.#options;
    const idle = activity !== 'busy';
    const overdue = monotonicMsOf(clock) - this.#reclaimedAt >= OVERDUE_MS;
    const plan = pickCompaction(store.runs, store.values, {
      ...this.estimates.terms,
      ...this.#limits(),
      scaling,
      garbageRatio,
      now: clock.now(),
      heldTombstones: this.#heldTombstones,
      indivisible: this.runner.indivisible,
      droppedBytes: dropped.bytes,
      idle,
      overdue,
      quiet: activity === 'quiet',
      short: budget.isShort,
      spareBytes: budget.spareBytes,
      pinnedUpTo,
      maxRelocatedPerFile: MAX_RELOCATED_PER_FILE,
      maxIdleBytes: this.#maxIdleBytes,
    });
    if (plan === undefined && (idle || overdue)) this.#reclaimedAt = monotonicMsOf(clock);
    return plan;
  }

  async #nextPlan(activity: Activity): Promise<CompactionPlan | undefined> {
    let plan = this.#pick(activity);
    if (plan?.optional === true) plan = this.#pick(activity, await this.#use.budget.pinnedUpTo());
    return plan ?? (activity === 'busy' ? undefined : this.#planExpired());
  }

  async #compactWhileNeeded(initially: Activity): Promise<void> {
    const { store } = this.#use;
    const { flushedSequence } = store.position;
    // Wait one microtask, so that the caller stores this promise before it can settle.
    await Promise.resolve();
    while (!this.#stopped && this.#waitingForTurn === 0) {
      if (!(await this.#dropDeleted())) return;
      // Update the estimates only once per plan, even if a flush makes them stale meanwhile. Otherwise frequent flushes could starve
      // compactions.
      if (this.#isEstimateDue()) await this.#estimate();
      if (this.#stopped) return;
      if (this.#hasDeletedFiles()) continue;
      // After a new flush the store counts as busy again. The reclaimer restarts the remaining idle work when the writes pause.
      const activity = store.position.flushedSequence === flushedSequence ? initially : 'busy';
      const { runs } = store.current;
      const besideDamage = this.#planBesideDamage();
      const plan = besideDamage ?? (await this.#nextPlan(activity));
      if (plan === undefined && (store.current.runs !== runs || this.#isEstimateDue())) continue;
      if (plan === undefined) return;
      const before = store.runs;
      if (await this.#attempt(plan, plan === besideDamage)) continue;
      const mayGoOn = this.#damaged.note(this.#failure) && this.#planBesideDamage() !== undefined;
      if (!mayGoOn && !(await this.#prepareRetry(plan, before))) return;
    }
  }

  /** Plans to rewrite a run with many expired entries. Ignores damage, which readers and compactions report. */
  async #planExpired(): Promise<CompactionPlan | undefined> {
    const { store, clock, reader, budget } = this.#use;
    if (this.expiresAt > clock.now()) return undefined;
    // Ignore a shortage of space while a checkpoint or a reader keeps the files on disk, because a rewrite would then free nothing.
    const spareBytes = budget.isShort && (await budget.pinnedUpTo()) === 0 ? budget.spareBytes : Infinity;
    const allowedShare = Math.max(SHORT_SHARE, spareBytes / storeBytesOf(store));
    const cancelled = (): boolean => this.#stopped || this.#delaysWrites();
    const version = store.current;
    version.retain();
    try {
      const number = await this.#expiry.find(version.runs, { now: clock.now(), allowedShare, reader, cancelled });
      const at = store.runs.findIndex((run) => run.number === number);
      return at < 0 ? undefined : planOf(store.runs, at, at + 1, 'tombstones');
    } catch {
      return undefined;
    } finally {
      version.release();
    }
  }

  /** If a compaction failed on a full disk, frees space or else halves the size limit of the next compaction, and returns true. */
  async #prepareRetry(plan: CompactionPlan, runs: readonly RunOutline[]): Promise<boolean> {
    if (this.#stopped || !isDiskFull(this.#failure)) return false;
    const { fragmentBytes } = this.#use.budget;
    const neededBytes = spaceNeeded(plan, runs, fragmentBytes);
    // For a plan with several steps, `neededBytes` is too high. So release the reserve if it is as large as the largest input file.
    const bytes = largestBytesOf(inputFilesOf(plan, runs));
    if (!(await this.#use.findRoom(bytes))) this.#maxBytes = neededBytes / 2;
    return true;
  }

  /** Removes the files that range tombstones have deleted entirely. Returns false if compacting should stop because of a failure. */
  async #dropDeleted(): Promise<boolean> {
    if (!this.#hasDeletedFiles()) return true;
    try {
      const runFiles = this.estimates.deletedRunFiles.map((file) => file.description);
      await this.runner.drop(runFiles, this.#deletedValueFiles());
      return true;
    } catch (error) {
      this.#failure = error instanceof Error ? error : new Error(String(error));
      return isDiskFull(error) && (await this.#use.findRoom(0));
    }
  }

  /** Runs a plan, and retries it after a full disk if space can be freed. Returns false on failure. */
  async #attemptWithRoom(planned: () => CompactionPlan): Promise<boolean> {
    const plan = planned();
    const runs = this.#use.store.runs;
    if (await this.#attempt(plan)) return true;
    const files = inputFilesOf(plan, runs);
    const isUnchanged = this.#use.store.runs.flatMap(filesOf).some(({ number }) => number === files[0]?.number);
    if (this.#stopped || !isDiskFull(this.#failure) || !isUnchanged) return false;
    return (await this.#use.findRoom(largestBytesOf(files))) && this.#attemptWithRoom(planned);
  }

  /** Runs a plan, and returns false on failure. Idle work that was cancelled for slowing writes down does not count as a failure. */
  async #attempt(plan: CompactionPlan, isBesideDamage = false): Promise<boolean> {
    const { store, done } = this.#use;
    const bytes = outputBytes(plan, store.runs);
    const oldestSequence = store.runs.at(-1)?.firstSequence;
    try {
      const isComplete = await this.#run(plan);
      if (isComplete && plan.oldest && plan.files === undefined) this.#noteHeldTombstones(oldestSequence);
      // A merge of newer runs does not remove the damage, so the CorruptionError stays for callers to see.
      if (!isBesideDamage || !(this.#failure instanceof CorruptionError)) this.#failure = undefined;
      done();
      return true;
    } catch (error) {
      const gaveWay = this.#isGivingWay && error instanceof StorageError && error.code === 'CLOSED';
      if (gaveWay) this.#maxIdleBytes = bytes / 2;
      else if (!this.#stopped) this.#failure = error instanceof Error ? error : new Error(String(error));
      return gaveWay;
    } finally {
      this.#isGivingWay = false;
    }
  }

  /** Runs a plan. Between its steps, the tiers of newer runs are merged, so that a long plan does not hold up flushes. */
  #run(plan: CompactionPlan, guest?: Guest): Promise<boolean> {
    const inputs = this.#use.store.runs.filter(({ number }) => plan.inputs.includes(number));
    const lastSequence = Math.max(...inputs.map((run) => run.lastSequence));
    const cancelled = (): boolean => this.#stopped || this.#isGivingWay || guest?.cancelled() === true;
    const betweenSteps = async (): Promise<void> => {
      while (!cancelled()) {
        const tier = this.#planTier(lastSequence);
        if (tier === undefined) return guest?.betweenSteps();
        await this.#run(tier);
      }
    };
    const bytesPerSecond = (): number => {
      const isAlone = !this.isAwaited && !this.#use.budget.isShort && this.#planTier(lastSequence) === undefined;
      return guest !== undefined && isAlone ? guest.bytesPerSecond() : Infinity;
    };
    return this.runner.run(plan, {
      cancelled,
      betweenSteps,
      ...(guest && { bytesPerSecond, progressed: guest.progressed, isErasure: true }),
    });
  }

  #noteHeldTombstones(mergedSequence: number | undefined): void {
    const oldest = this.#use.store.runs.at(-1);
    this.#heldTombstones.clear();
    if (oldest === undefined || oldest.firstSequence !== mergedSequence) return;
    if (isMostlyTombstones(oldest)) this.#heldTombstones.add(oldest.number);
  }
}

function closed(): StorageError {
  return new StorageError('CLOSED', 'the engine was closed before the compaction was done');
}
