/**
 * Picks the runs to merge. They are always adjacent in age. The first of these reasons that holds decides:
 *
 * - A tier has too many runs. All runs of the lowest such tier are merged.
 * - Disk space is short, and there is more garbage than the free space allows.
 * - The value files hold too much garbage.
 * - A run holds tombstones or expired entries that no other merge would reach.
 * - Range deletions have left garbage.
 *
 * The choice reads no file. Each plan reduces the runs, the garbage or the tombstones, so repeated calls terminate.
 */

import type { KeyRange } from '../entries/versioned-entry.ts';
import { ValueUsage } from '../manifest/value-usage.ts';
import type { RunDescription, ValueFileDescription } from '../ports/manifest.ts';
import {
  type CompactionPlan,
  type CompactionTerms,
  mayShrink,
  outputBytes,
  overlaps,
  planOf,
  relocatedBytes,
  relocationOf,
} from './compaction-plan.ts';
import { filesAbove, planGarbage, planLeftGarbage } from './plan-garbage.ts';
import { planReclaim } from './plan-reclaim.ts';
import { planTombstones } from './plan-tombstones.ts';
import { spaceNeeded } from './steps.ts';
import { tierShape, tiersOf } from './tiers.ts';

/** A full compaction relocates the live values of a file with more than this share of garbage. */
const WORTH_MOVING = 0.1;
/** A running relocation is stopped once the values that it still has to copy need more than this share of the free space. */
const MAX_REMAINING_SHARE = 2 / 3;

/**
 * `runs` must be newest first. Returns `undefined` if there is nothing to do.
 * @param files a plain list is counted anew, so a store passes the usage that it keeps
 */
export function pickCompaction(
  runs: readonly RunDescription[],
  files: ValueUsage | readonly ValueFileDescription[],
  terms: CompactionTerms,
): CompactionPlan | undefined {
  const values = files instanceof ValueUsage ? files : new ValueUsage(runs, files);
  const { idle = false, short = false, overdue = false } = terms;
  const fits = (plan: CompactionPlan | undefined): CompactionPlan | undefined => fitted(plan, runs, terms);
  return (
    fits(planTier(runs, terms.scaling)) ??
    (short ? fits(planReclaim(runs, values, terms)) : undefined) ??
    fits(planGarbage(runs, values, terms)) ??
    planTombstones(runs, terms, fits) ??
    (idle ? fits(planLeftGarbage(runs, values, terms)) : undefined) ??
    (!short && (idle || overdue) ? fits(planReclaim(runs, values, terms)) : undefined)
  );
}

/**
 * Reduces a merge that may not fit on the disk to its relocation, or to fewer runs. The smallest plan is tried even if it
 * exceeds the free space, because it may drop most of its input. Returns `undefined` if it exceeds `maxBytes`.
 */
export function fitted(
  plan: CompactionPlan | undefined,
  runs: readonly RunDescription[],
  limits: Pick<CompactionTerms, 'freeBytes' | 'maxBytes' | 'fragmentBytes'>,
): CompactionPlan | undefined {
  if (plan === undefined) return undefined;
  const { freeBytes = Infinity, maxBytes = Infinity, fragmentBytes = Infinity } = limits;
  const needed = spaceNeeded(plan, runs, fragmentBytes);
  if (needed > Math.min(freeBytes, maxBytes) && plan.files === undefined && fragmentBytes < Infinity) {
    if (plan.relocate.length > 0) return fitted({ ...plan, ...relocationOf(runs, plan.relocate) }, runs, limits);
    if (plan.inputs.length > 2) return fitted({ ...plan, ...withoutOneRun(plan, runs) }, runs, limits);
  }
  return needed > maxBytes ? undefined : plan;
}

/**
 * Removes the newest or the oldest run from a plan. A tier merge leaves out the larger of the two. Other merges leave
 * out the oldest, because their purpose is to merge the newest run's entries into older runs.
 */
function withoutOneRun({ inputs, reason }: CompactionPlan, runs: readonly RunDescription[]): CompactionPlan {
  const start = runs.findIndex(({ number }) => number === inputs[0]);
  const newer = planOf(runs, start, start + inputs.length - 1, reason);
  const older = planOf(runs, start + 1, start + inputs.length, reason);
  return reason === 'tier' && outputBytes(older, runs) < outputBytes(newer, runs) ? older : newer;
}

/**
 * Returns false if the rest of a running relocation no longer fits well into the free space. The caller then stops it,
 * and plans one with fewer files.
 */
export function isWorthFinishing(plan: CompactionPlan, runs: readonly RunDescription[], freeBytes: number): boolean {
  if (plan.reason !== 'garbage' || plan.relocate.length < 2) return true;
  return relocatedBytes(plan.relocate, runs) <= MAX_REMAINING_SHARE * freeBytes;
}

/**
 * Plans to merge all runs and reclaim the known garbage of the value files. Returns `undefined` if that would change
 * nothing. The merge itself creates garbage, which a second call reclaims.
 */
export function planFull(runs: readonly RunDescription[], values: ValueUsage): CompactionPlan | undefined {
  const relocate = filesAbove(WORTH_MOVING, values).map(({ file }) => file);
  return planSpan(runs, 0, runs.length, relocate);
}

/**
 * Plans to merge the runs that overlap a key range, and those between them in age. `undefined` if nothing would change.
 */
export function planRange(runs: readonly RunDescription[], range: KeyRange): CompactionPlan | undefined {
  const touches = (run: RunDescription): boolean => overlaps(run, range);
  return planSpan(runs, runs.findIndex(touches), runs.findLastIndex(touches) + 1);
}

/** Plans to merge the lowest tier that has too many runs. */
export function planTier(runs: readonly RunDescription[], scaling: number): CompactionPlan | undefined {
  const { growth, threshold } = tierShape(scaling);
  const tiers = tiersOf(runs, growth);
  for (let start = 0; start < runs.length;) {
    const above = tiers.findIndex((tier, i) => i > start && tier !== tiers[start]);
    const end = above < 0 ? runs.length : above;
    if (end - start >= threshold) return planOf(runs, start, end, 'tier');
    start = end;
  }
  return undefined;
}

/** Plans to merge the runs from `start` to before `end`. A single run is rewritten only if it has entries to drop or values to relocate. */
function planSpan(
  runs: readonly RunDescription[],
  start: number,
  end: number,
  relocate: readonly number[] = [],
): CompactionPlan | undefined {
  const [only, second] = runs.slice(start, end);
  if (only === undefined) return undefined;
  const mayDrop = mayShrink(only) || relocate.length > 0;
  return second === undefined && !mayDrop ? undefined : planOf(runs, start, end, 'manual', relocate);
}
