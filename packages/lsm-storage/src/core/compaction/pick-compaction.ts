/**
 * Picks the runs to merge. They are always adjacent in age. The first of these reasons that holds decides:
 *
 * - A tier has too many runs. All runs of the lowest such tier are merged.
 * - The value files hold too much garbage.
 * - A run holds tombstones or expired entries that no other merge would reach.
 *
 * The choice reads no file. Each plan reduces the runs, the garbage or the tombstones, so repeated calls terminate.
 */

import { compareBytes } from '../base/bytes.ts';
import type { KeyRange } from '../entries/versioned-entry.ts';
import type { RunDescription, ValueFileDescription } from '../ports/manifest.ts';
import { type CompactionPlan, type CompactionTerms, outputBytes, planOf } from './compaction-plan.ts';
import { garbageOf, planGarbage, planLeftGarbage, shareOf } from './plan-garbage.ts';
import { planTombstones } from './plan-tombstones.ts';
import { tierShape, tiersOf } from './tiers.ts';

/** A full compaction relocates the live values of a file with more than this share of garbage. */
const WORTH_MOVING = 0.1;

/** `runs` must be newest first. Returns `undefined` if there is nothing to do. */
export function pickCompaction(
  runs: readonly RunDescription[],
  valueFiles: readonly ValueFileDescription[],
  terms: CompactionTerms,
): CompactionPlan | undefined {
  const { maxBytes = Infinity, idle = false } = terms;
  const fits = (plan: CompactionPlan | undefined): CompactionPlan | undefined => {
    return plan === undefined || outputBytes(plan, runs) > maxBytes ? undefined : plan;
  };
  const plan =
    fits(planTier(runs, terms.scaling)) ??
    fits(planGarbage(runs, valueFiles, terms)) ??
    planTombstones(runs, terms, fits);
  return plan ?? (idle ? fits(planLeftGarbage(runs, valueFiles, terms)) : undefined);
}

/**
 * Plans to merge all runs and reclaim the known garbage of the value files. Returns `undefined` if that would change
 * nothing. The merge itself creates garbage, which a second call reclaims.
 */
export function planFull(
  runs: readonly RunDescription[],
  valueFiles: readonly ValueFileDescription[],
): CompactionPlan | undefined {
  const worthMoving = garbageOf(runs, valueFiles).filter((file) => shareOf(file) > WORTH_MOVING);
  const relocate = worthMoving.map(({ file }) => file);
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
  for (let start = 0; start < runs.length; ) {
    const above = tiers.findIndex((tier, i) => i > start && tier !== tiers[start]);
    const end = above < 0 ? runs.length : above;
    if (end - start >= threshold) return planOf(runs, start, end, 'tier');
    start = end;
  }
  return undefined;
}

/** A single run is rewritten only if it has entries to drop or values to relocate. */
function planSpan(
  runs: readonly RunDescription[],
  start: number,
  end: number,
  relocate: readonly number[] = [],
): CompactionPlan | undefined {
  const [only, second] = runs.slice(start, end);
  if (only === undefined) return undefined;
  const mayDrop = only.tombstones + only.ranges > 0 || only.earliestDeadline !== 0 || relocate.length > 0;
  return second === undefined && !mayDrop ? undefined : planOf(runs, start, end, 'manual', relocate);
}

function overlaps({ smallestKey, largestKey }: RunDescription, { from, to }: KeyRange): boolean {
  const beginsBefore = to === undefined || compareBytes(smallestKey, to) < 0;
  return beginsBefore && (largestKey === undefined || compareBytes(largestKey, from) >= 0);
}
