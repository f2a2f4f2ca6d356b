/** Builds flush and compaction jobs from the options, and runs them through the `Jobs` port. */

import { copyBytes, equalBytes } from '../base/bytes.ts';
import { isIoError, StorageError } from '../base/errors.ts';
import type { CompactionPlan } from '../compaction/compaction-plan.ts';
import type { KeyRange } from '../entries/versioned-entry.ts';
import { runFileName, valueFileName } from '../io/file-names.ts';
import { pacer } from '../io/pacer.ts';
import type { JobPorts } from '../jobs/flush.ts';
import { runJob } from '../jobs/run-job.ts';
import type { Memtable } from '../memtable/memtable.ts';
import type { ResolvedOptions } from '../options/options.ts';
import type { CompactionJob, Disposal, FlushJob, Job, PurgeRule, RunPlan } from '../ports/job.ts';
import type { JobControl } from '../ports/jobs.ts';
import type { AddedRun } from '../ports/manifest.ts';
import type { StoragePorts } from '../ports/storage-ports.ts';
import type { SortedRun } from '../sorted-run/sorted-run.ts';
import type { Store } from '../store/store.ts';

export interface JobRunnerDependencies extends Omit<StoragePorts, 'manifest'> {
  readonly store: Store;
}

/** The rate limit of idle compactions, for reads and writes together. */
const UNHURRIED_BYTES_PER_SECOND = 64 * 1024 * 1024;

const WHOLE: KeyRange = { from: new Uint8Array(0), to: undefined };

export class JobRunner {
  readonly #use: JobRunnerDependencies;
  readonly #options: ResolvedOptions;
  #knownRules: readonly PurgeRule[] = [];
  #rulesFailure: Error | undefined;

  constructor(dependencies: JobRunnerDependencies, options: ResolvedOptions) {
    this.#use = dependencies;
    this.#options = options;
  }

  /** `memtables` must be non-empty, adjacent in age, and newest first. */
  planFlush(memtables: readonly Memtable[]): FlushJob {
    const [newest, oldest] = [memtables[0] as Memtable, memtables.at(-1) as Memtable];
    return {
      kind: 'flush',
      segments: memtables.toReversed().flatMap((memtable) => memtable.segments),
      plan: this.#planRun(oldest.firstSequence, newest.lastSequence),
      disposal: this.#disposal(this.#use.store.current.runs.length === 0),
    };
  }

  /** `inputs` are the runs of the plan, newest first. */
  planCompaction(plan: CompactionPlan, inputs: readonly SortedRun[]): CompactionJob {
    const descriptions = inputs.map((run) => run.description);
    const [only] = inputs;
    return {
      kind: 'compaction',
      inputs: descriptions,
      relocated: this.#use.store.valueFiles.filter(({ number }) => plan.relocate.includes(number)),
      plan: this.#planRun(
        Math.min(...descriptions.map((run) => run.firstSequence)),
        Math.max(...descriptions.map((run) => run.lastSequence)),
      ),
      disposal: this.#disposal(plan.oldest),
      bytesPerSecond: this.#rateOf(plan),
      ...(plan.cut !== undefined &&
        only !== undefined && { cut: { ...plan.cut, footer: only.footer, tombstones: only.ranges } }),
    };
  }

  /** Returns 0 for no limit. */
  #rateOf({ unhurried = false }: CompactionPlan): number {
    const { compactionBytesPerSecond: max } = this.#options;
    if (!unhurried) return max;
    return max === 0 ? UNHURRIED_BYTES_PER_SECOND : Math.min(max, UNHURRIED_BYTES_PER_SECOND);
  }

  async run(job: Job, control: JobControl): Promise<AddedRun | undefined> {
    const bytesPerSecond = job.kind === 'compaction' ? job.bytesPerSecond : 0;
    const here = () => runJob(job, this.portsFor(control, bytesPerSecond));
    const { fileSystem } = this.#use;
    // A worker thread has no lock, so it would not notice that the directory was replaced.
    if (fileSystem.assertLocked !== undefined) await fileSystem.assertLocked();
    try {
      return (await this.#use.jobs.run(job, control, here)).added;
    } catch (error) {
      // A failed job removes its own files, but a crashed thread cannot. If the job failed because a name was taken,
      // which is not an `IO_ERROR`, the file is not the job's.
      const files = isIoError(error) ? [runFileName(job.plan.run), valueFileName(job.plan.valueFile)] : [];
      for (const file of files) await fileSystem.remove(file).catch(() => undefined);
      throw error;
    }
  }

  portsFor(control: JobControl, bytesPerSecond = 0): JobPorts {
    const { fileSystem, codec, clock } = this.#use;
    return { fileSystem, codec, control, pace: pacer(bytesPerSecond, clock) };
  }

  /** The error from the last call of `purge.rules`, if it threw. */
  get rulesFailure(): Error | undefined {
    return this.#rulesFailure;
  }

  /** True if the purge rules changed since the last call. */
  purgeRulesChanged(): boolean {
    const rules = this.#rules();
    const known = this.#knownRules;
    this.#knownRules = rules;
    return rules.length !== known.length || rules.some((rule, i) => !isSameRule(rule, known[i] as PurgeRule));
  }

  #planRun(firstSequence: number, lastSequence: number): RunPlan {
    const { blockBytes, separateBytes } = this.#options;
    const { store } = this.#use;
    return {
      run: store.takeFileNumber(),
      valueFile: store.takeFileNumber(),
      blockBytes,
      separateBytes,
      firstSequence,
      lastSequence,
    };
  }

  #disposal(oldest: boolean): Disposal {
    const versionAt = this.#options.purge?.versionAt ?? { offset: 0, length: 0 };
    return { oldest, now: this.#use.clock.now(), purge: { versionAt, rules: this.#rules() } };
  }

  /** An exception from the caller's code must not fail a flush. Using no rules is safe: more tombstones stay. */
  #rules(): readonly PurgeRule[] {
    this.#rulesFailure = undefined;
    try {
      return (this.#options.purge?.rules(WHOLE) ?? []).map(copyRule);
    } catch (cause) {
      const message = 'purge.rules failed; tombstones with meta stay until it gives rules again';
      this.#rulesFailure = new StorageError('INVALID_ARGUMENT', message, { cause });
      return [];
    }
  }
}

/** Copies a rule, so that the caller cannot change it later. */
function copyRule({ from, to, upTo }: PurgeRule): PurgeRule {
  return { from: copyBytes(from), to: to === undefined ? undefined : copyBytes(to), upTo: copyBytes(upTo) };
}

function isSameRule(left: PurgeRule, right: PurgeRule): boolean {
  const isSameEnd =
    left.to === undefined || right.to === undefined ? left.to === right.to : equalBytes(left.to, right.to);
  return isSameEnd && equalBytes(left.from, right.from) && equalBytes(left.upTo, right.upTo);
}
