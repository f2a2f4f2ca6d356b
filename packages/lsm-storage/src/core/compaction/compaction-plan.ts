/** The plan of a compaction, and the parameters for choosing one. */

import type { CompactionReason } from '../options/compaction-progress.ts';
import type { RunDescription } from '../ports/manifest.ts';
import type { RunLoss } from '../ports/run-damage.ts';
import type { RangeDeleted } from './range-deleted.ts';

export interface CompactionPlan {
  /** The numbers of the runs to merge, newest first. They are adjacent in age. */
  readonly inputs: readonly number[];
  /**
   * The value files whose live values move to a new file. No other run refers to them, unless the reason is `damage`.
   */
  readonly relocate: readonly number[];
  /** True if the inputs include the oldest run, so tombstones have nothing older to hide. */
  readonly oldest: boolean;
  readonly reason: CompactionReason;
  /** True for idle work, which is rate-limited even if other compactions are not. */
  readonly unhurried?: boolean;
  /** The damaged part to remove from the single input. */
  readonly cut?: RunLoss;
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
  /** True if the store is idle or the disk is full, which lowers the thresholds. Default false. */
  readonly idle?: boolean;
  /** True if the store is idle and gets almost no writes, or the disk is full. Default false. */
  readonly quiet?: boolean;
  /** The estimated bytes of values to which a run still points, although a newer run overwrites them. Default 0. */
  readonly hiddenBytes?: number;
  /** The free space of the disk. Default: plenty. */
  readonly freeBytes?: number;
  /** Limits the bytes that one step of idle work relocates, unless a single file has more. Default: no limit. */
  readonly maxIdleStepBytes?: number;
  /** Limits the output of the compaction when disk space is short. Default: no limit. */
  readonly maxBytes?: number;
}

/** Returns an upper bound for the bytes that a compaction writes. */
export function outputBytes({ inputs, relocate }: CompactionPlan, runs: readonly RunDescription[]): number {
  let bytes = 0;
  for (const run of runs) {
    if (!inputs.includes(run.number)) continue;
    bytes += run.bytes;
    for (const reference of run.references) if (relocate.includes(reference.file)) bytes += reference.bytes;
  }
  return bytes;
}

/** The bytes of the values that a run points to. */
export function referencedBytes({ references }: RunDescription): number {
  return references.reduce((sum, reference) => sum + reference.bytes, 0);
}

/** A plan for the runs from `start` to before `end`. */
export function planOf(
  runs: readonly RunDescription[],
  start: number,
  end: number,
  reason: CompactionReason,
  relocate: readonly number[] = [],
): CompactionPlan {
  const inputs = runs.slice(start, end).map((run) => run.number);
  return { inputs, relocate, oldest: end === runs.length, reason };
}
