/**
 * Plans compactions that move tombstones down to the oldest run, where they are dropped. Tier merges handle most
 * tombstones. This covers the rest: runs that are mostly tombstones, range tombstones over much older data, and expired
 * values in runs that no other merge touches.
 */

import { referencedBytes } from '../manifest/run-outline.ts';
import type { RunDescription } from '../ports/manifest.ts';
import { type CompactionPlan, type CompactionTerms, planOf } from './compaction-plan.ts';

/** A merge for tombstones is planned only if it rewrites at most this many entries for each tombstone. */
const ENTRIES_PER_TOMBSTONE = 8;

/** A merge for tombstones is planned only if it rewrites at most this many bytes for each byte that it frees. */
const BYTES_PER_DELETED = 8;
/** Deletions that free fewer bytes than this do not justify a merge of their own: ordinary tier merges handle them later. */
const MIN_DELETED_BYTES = 64 * 1024;

const DEADLINE_GRACE_MS = 24 * 60 * 60 * 1000;

/** True if a run is worth rewriting for its tombstones alone. */
export function isMostlyTombstones(run: RunDescription): boolean {
  return 2 * (run.tombstones + run.ranges) > run.entries + run.ranges;
}

type Fits = (plan: CompactionPlan | undefined) => CompactionPlan | undefined;

/** Returns the first plan that `fits` accepts. `runs` must be newest first. */
export function planTombstones(
  runs: readonly RunDescription[],
  terms: CompactionTerms,
  fits: Fits,
): CompactionPlan | undefined {
  return (
    fits(planOldest(runs, terms)) ??
    fits(planRangeDeleted(runs, terms)) ??
    fits(planMoveDown(runs)) ??
    fits(planExpired(runs, terms)) ??
    (terms.idle === true ? fits(planScattered(runs)) : undefined)
  );
}

/** Drops the tombstones of the oldest run, which hide nothing, unless the purge rules are known to retain them. */
function planOldest(runs: readonly RunDescription[], { heldTombstones }: CompactionTerms): CompactionPlan | undefined {
  const oldest = runs.at(-1);
  if (oldest === undefined || heldTombstones.has(oldest.number) || !isMostlyTombstones(oldest)) return undefined;
  return planOf(runs, runs.length - 1, runs.length, 'tombstones');
}

/**
 * Merges range tombstones with the first older run of which they delete enough. Unless the store is idle, the cost
 * includes the values of these runs, because their space is freed only when the remaining values are relocated.
 * Otherwise each of many small range deletions would rewrite all entries that point to large values.
 */
function planRangeDeleted(
  runs: readonly RunDescription[],
  { rangeDeleted = [], idle = false }: CompactionTerms,
): CompactionPlan | undefined {
  for (const [i, deleted] of rangeDeleted.entries()) {
    if (deleted === undefined || deleted.bytes < MIN_DELETED_BYTES) continue;
    const span = runs.slice(deleted.since, i + 1);
    const rewritten = span.reduce((bytes, run) => bytes + (idle ? run.bytes : storedBytes(run)), 0);
    if (BYTES_PER_DELETED * deleted.bytes >= rewritten) return planOf(runs, deleted.since, i + 1, 'tombstones');
  }
  return undefined;
}

/**
 * Merges adjacent runs that are mostly tombstones with the next older run that is not, or with the oldest run, once
 * they have enough tombstones to pay for rewriting it.
 */
function planMoveDown(runs: readonly RunDescription[]): CompactionPlan | undefined {
  let start = 0;
  let tombstones = 0;
  for (const [i, run] of runs.entries()) {
    const ends = i === runs.length - 1 || !isMostlyTombstones(run);
    if (ends && i > start && run.entries <= ENTRIES_PER_TOMBSTONE * tombstones) {
      return planOf(runs, start, i + 1, 'tombstones');
    }
    if (ends) [start, tombstones] = [i + 1, 0];
    else tombstones += run.tombstones + run.ranges;
  }
  return undefined;
}

/**
 * Plans a merge for tombstones that are scattered among many live entries. The merge must be justified by the number of
 * tombstones, or by the bytes that they free in an older run and its values.
 */
function planScattered(runs: readonly RunDescription[]): CompactionPlan | undefined {
  let start = runs.length;
  let entries = 0;
  let rewritten = 0;
  let tombstones = 0;
  for (const [i, run] of runs.entries()) {
    entries += run.entries;
    rewritten += run.bytes;
    const freed = bytesFreed(run, tombstones);
    const isWorthIt =
      entries <= ENTRIES_PER_TOMBSTONE * tombstones ||
      (freed >= MIN_DELETED_BYTES && rewritten <= BYTES_PER_DELETED * freed);
    if (i > start && isWorthIt) return planOf(runs, start, i + 1, 'tombstones');
    if (run.tombstones > 0 && i < start) [start, entries, rewritten] = [i, run.entries, run.bytes];
    tombstones += run.tombstones;
  }
  return undefined;
}

/** Estimates the bytes that this many tombstones free in an older run, assuming that it has all their keys. */
function bytesFreed(run: RunDescription, tombstones: number): number {
  return run.entries === 0 ? 0 : Math.min(1, tombstones / run.entries) * storedBytes(run);
}

/** The bytes of a run, and of the values that it points to. */
function storedBytes(run: RunDescription): number {
  return run.bytes + referencedBytes(run);
}

/** Rewrites the oldest run with long-expired entries, on its own. Expired entries become ordinary tombstones. */
function planExpired(
  runs: readonly RunDescription[],
  { now, deadlineGraceMs = DEADLINE_GRACE_MS }: CompactionTerms,
): CompactionPlan | undefined {
  const at = runs.findLastIndex(({ earliestDeadline: due }) => due !== 0 && due + deadlineGraceMs <= now);
  return at < 0 ? undefined : planOf(runs, at, at + 1, 'tombstones');
}
