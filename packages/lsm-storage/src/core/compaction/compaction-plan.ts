/** The plan of a compaction, and the parameters for choosing one. */

import { compareBytes } from '../base/bytes.ts';
import type { KeyRange } from '../entries/versioned-entry.ts';
import { bytesOf, filesOf, type RunOutline } from '../manifest/run-outline.ts';
import type { CompactionReason } from '../options/compaction-progress.ts';
import type { RunDescription } from '../ports/manifest.ts';
import type { RunLoss } from '../ports/run-damage.ts';

export interface CompactionPlan {
  /** The numbers of the runs to merge, newest first. They are adjacent in age. */
  readonly inputs: readonly number[];
  /** If present, nothing is merged: only these files of the inputs are rewritten, each within its run. */
  readonly files?: readonly number[];
  /**
   * The value files whose live values move to a new file. No other run refers to them, unless the reason is `damage`.
   */
  readonly relocate: readonly number[];
  /** True if the inputs include the oldest run, so tombstones have nothing older to hide. */
  readonly oldest: boolean;
  readonly reason: CompactionReason;
  /** True for idle work, which is rate-limited even if other compactions are not. */
  readonly unhurried?: boolean;
  /** True if the plan only frees space, and so is postponed while a checkpoint or a reader keeps its inputs on disk. See `pinnedUpTo`. */
  readonly optional?: boolean;
  /** The damaged part to remove from the single input. */
  readonly cut?: RunLoss;
  /**
   * Sorted ranges that contain all entries and range tombstones of the newer inputs. A merge does not rewrite the files of the oldest input
   * outside them. By default, the merge uses the key bounds of the files.
   */
  readonly changed?: readonly KeyRange[];
  /** The new key range that the single fragment in `files` is responsible for. By default, a rewritten fragment keeps its key range. */
  readonly window?: KeyRange;
}

export interface RangeDeleted {
  /** The deleted bytes on disk, including those in value files. */
  readonly bytes: number;
  /** The index, counted from the newest run, of the first run with range tombstones. */
  readonly since: number;
}

export interface CompactionTerms {
  /**
   * The scaling parameter w, an integer. Above 0, tiered: 2 + w runs of a tier become one of the next; an entry is
   * written about once per tier, and a look-up may meet 1 + w runs of each. Below 0, leveled: two runs of a tier become
   * one, and tiers grow by 2 − w; an entry is written up to (2 − w) / 2 times per tier, and a look-up meets one run of
   * each. At 0 both are the same.
   */
  readonly scaling: number;
  /**
   * The share of garbage allowed in value files, above 0 and below 1. A smaller ratio g needs less space but copies
   * more: at most (1 − 0.8 g) / 0.8 g bytes for each byte reclaimed.
   */
  readonly garbageRatio: number;
  /** Milliseconds since 1970. */
  readonly now: number;
  /**
   * The runs whose tombstones the purge rules retained although nothing older was left. A merge with the oldest run
   * adds its output if that {@link isMostlyTombstones}. Rules that release more clear the set. Without this set, such a
   * run would be rewritten forever.
   */
  readonly heldTombstones: ReadonlySet<number>;
  /**
   * A run is rewritten this many milliseconds after its earliest deadline; default one day. A shorter time removes
   * expired values sooner, but rewrites runs more often: at most once in this time.
   */
  readonly deadlineGraceMs?: number;
  /** For each run, in order, the part that newer range tombstones delete. Default: nothing. */
  readonly rangeDeleted?: readonly (RangeDeleted | undefined)[];
  /** The bytes that range tombstones delete, by run file number: in total, and in the run file alone. */
  readonly deletedByFile?: ReadonlyMap<number, { readonly bytes: number; readonly runBytes: number }>;
  /** The garbage in value files that comes from range deletions. Default 0. */
  readonly droppedBytes?: number;
  /** True if a busy store should reclaim the garbage of range deletions, as an idle store does. Default false. */
  readonly overdue?: boolean;
  /** True if disk space is short. Default false. */
  readonly short?: boolean;
  /** The free space above the level at which writes are refused; negative below it. Used only if `short` is true. Default 0. */
  readonly spareBytes?: number;
  /** Optional plans skip the files up to this number: a checkpoint or a reader keeps them, so a rewrite would free nothing. Default 0. */
  readonly pinnedUpTo?: number;
  /** The size of a fragment. Default: runs are not divided. */
  readonly fragmentBytes?: number;
  /** The most value bytes that a plan may relocate for one run file, or twice the size of that file if that is more. Default: no limit. */
  readonly maxRelocatedPerFile?: number;
  /** The large run files that a rewrite would not make smaller. */
  readonly indivisible?: ReadonlySet<number>;
  /** True if the store is idle or the disk is full. Smaller amounts of garbage then justify a compaction. Default false. */
  readonly idle?: boolean;
  /** True if the store is idle and gets almost no writes, or the disk is full. Default false. */
  readonly quiet?: boolean;
  /** The estimated bytes of values to which a run still points, although a newer run overwrites them. Default 0. */
  readonly hiddenBytes?: number;
  /** The estimated bytes of the overwritten entries in the runs themselves. Default 0. */
  readonly hiddenRunBytes?: number;
  /** The free space of the disk. Default: plenty. */
  readonly freeBytes?: number;
  /** Limits the bytes that one plan of idle work relocates, unless a single file has more. Default: no limit. */
  readonly maxIdleBytes?: number;
  /** The most disk space that the plan may need. It is set after a larger compaction has filled the disk. Default: no limit. */
  readonly maxBytes?: number;
}

/** Returns an upper bound for the bytes that a compaction writes. */
export function outputBytes(plan: CompactionPlan, runs: readonly RunOutline[]): number {
  return bytesOf(inputFilesOf(plan, runs)) + plannedValueBytes(plan, runs);
}

/**
 * Returns the bytes of the values that a plan relocates. It uses whole runs where it can: they have far fewer references than their
 * fragments.
 */
export function plannedValueBytes(plan: CompactionPlan, runs: readonly RunOutline[]): number {
  if (plan.cut !== undefined) return relocatedBytes(plan.relocate, inputFilesOf(plan, runs));
  return relocatedBytes(
    plan.relocate,
    runs.filter(({ number }) => plan.inputs.includes(number)),
  );
}

export function inputFilesOf(plan: CompactionPlan, runs: readonly RunOutline[]): RunDescription[] {
  const files = runs.filter(({ number }) => plan.inputs.includes(number)).flatMap(filesOf);
  const chosen = plan.files && new Set(plan.files);
  return chosen === undefined ? files : files.filter(({ number }) => chosen.has(number));
}

/** The bytes that runs point to in the value files `relocate`. */
export function relocatedBytes(relocate: readonly number[], runs: readonly RunDescription[]): number {
  if (relocate.length === 0) return 0;
  const moving = new Set(relocate);
  return runs.reduce((sum, run) => sum + bytesOf(run.references.filter(({ file }) => moving.has(file))), 0);
}

/** True if the run has tombstones or entries with a deadline, so that rewriting it without a merge may make it smaller. */
export function mayShrink(run: RunDescription): boolean {
  return run.tombstones + run.ranges > 0 || run.earliestDeadline !== 0;
}

export function overlaps({ smallestKey, largestKey }: RunDescription, { from, to }: KeyRange): boolean {
  const beginsBefore = to === undefined || compareBytes(smallestKey, to) < 0;
  return beginsBefore && (largestKey === undefined || compareBytes(largestKey, from) >= 0);
}

/**
 * Plans to merge the runs from `start` to before `end`. It adds the newer runs that an interrupted merge has partly moved
 * into them, because a file must have all entries of its sequences and keys.
 */
export function planOf(
  runs: readonly RunDescription[],
  start: number,
  end: number,
  reason: CompactionReason,
  relocate: readonly number[] = [],
): CompactionPlan {
  const lastSequence = Math.max(...runs.slice(start, end).map((run) => run.lastSequence));
  const newer = runs[start - 1];
  if (newer !== undefined && newer.firstSequence <= lastSequence) return planOf(runs, start - 1, end, reason, relocate);
  const inputs = runs.slice(start, end).map((run) => run.number);
  return { inputs, relocate, oldest: end === runs.length, reason };
}

/** Plans to rewrite run files without merging them. */
export function rewriteOf(
  runs: readonly RunOutline[],
  files: readonly RunDescription[],
  reason: CompactionReason,
  relocate: readonly number[] = [],
): CompactionPlan {
  const numbers = new Set(files.map((file) => file.number));
  const inputs = runs.filter((run) => filesOf(run).some((file) => numbers.has(file.number))).map((run) => run.number);
  return { inputs, files: [...numbers], relocate, oldest: inputs.at(-1) === runs.at(-1)?.number, reason };
}

/** Plans to relocate value files by rewriting only the run files that point to them. */
export function relocationOf(runs: readonly RunOutline[], relocate: readonly number[]): CompactionPlan {
  const moving = new Set(relocate);
  const files = runs.flatMap(filesOf).filter(({ references }) => references.some(({ file }) => moving.has(file)));
  return rewriteOf(runs, files, 'garbage', relocate);
}
