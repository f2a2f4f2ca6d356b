/**
 * Brings tombstones to where they end. Merges by tier do it for most; what is left are runs that are mostly tombstones,
 * range tombstones over much that is older, and values past their deadline in runs that nothing else touches.
 */

import type { RunDescription } from '../ports/manifest.ts';
import { planOf, type CompactionPlan, type CompactionTerms } from './compaction-plan.ts';

/** Entries that a merge may rewrite for each tombstone it brings along. */
const ENTRIES_PER_TOMBSTONE = 8;

/** Bytes that a merge may rewrite for each byte that range tombstones delete. */
const BYTES_PER_DELETED = 8;
/** Less than that is left to merges by tier. */
const LEAST_DELETED_BYTES = 64 * 1024;

const DEADLINE_GRACE_MS = 24 * 60 * 60 * 1000;

/** Whether a run is one to be rewritten for its tombstones alone. */
export function isMostlyTombstones(run: RunDescription): boolean {
  return 2 * (run.tombstones + run.ranges) > run.entries + run.ranges;
}

type Fits = (plan: CompactionPlan | undefined) => CompactionPlan | undefined;

/** `runs`: newest first. The first plan that `fits` lets pass. */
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

/** Below the oldest run there is nothing to hide: its tombstones go, unless they are known to be held. */
function planOldest(runs: readonly RunDescription[], { heldTombstones }: CompactionTerms): CompactionPlan | undefined {
  const oldest = runs.at(-1);
  if (oldest === undefined || heldTombstones.has(oldest.number) || !isMostlyTombstones(oldest)) return undefined;
  return planOf(runs, runs.length - 1, runs.length, 'tombstones');
}

/**
 * Merges range tombstones with the first older run of which they delete enough for that. Unless the store is idle, the values of
 * these runs count as rewritten too: their space is free only when the rest of them has moved. Otherwise each of many small range
 * deletions would rewrite all entries that point to large values.
 */
function planRangeDeleted(
  runs: readonly RunDescription[],
  { rangeDeleted = [], idle = false }: CompactionTerms,
): CompactionPlan | undefined {
  for (const [i, deleted] of rangeDeleted.entries()) {
    if (deleted === undefined || deleted.bytes < LEAST_DELETED_BYTES) continue;
    const span = runs.slice(deleted.since, i + 1);
    const rewritten = span.reduce((bytes, run) => bytes + (idle ? run.bytes : storedBytes(run)), 0);
    if (BYTES_PER_DELETED * deleted.bytes >= rewritten) return planOf(runs, deleted.since, i + 1, 'tombstones');
  }
  return undefined;
}

/**
 * Merges neighbours that are mostly tombstones with the next older run that is not, or with the oldest, once they are
 * worth its rewriting.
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
 * Merges runs as soon as the tombstones of the newer ones are worth it, however many other entries they have: by their
 * number, or by what they free where entries only point to their values.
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
      (freed >= LEAST_DELETED_BYTES && rewritten <= BYTES_PER_DELETED * freed);
    if (i > start && isWorthIt) return planOf(runs, start, i + 1, 'tombstones');
    if (run.tombstones > 0 && i < start) [start, entries, rewritten] = [i, run.entries, run.bytes];
    tombstones += run.tombstones;
  }
  return undefined;
}

/** What so many tombstones free in an older run, if it has all of their keys. */
function bytesFreed(run: RunDescription, tombstones: number): number {
  return run.entries === 0 ? 0 : Math.min(1, tombstones / run.entries) * storedBytes(run);
}

/** The bytes of a run, and of the values that it points to. */
function storedBytes({ bytes, references }: RunDescription): number {
  return references.reduce((sum, reference) => sum + reference.bytes, bytes);
}

/** A run by itself, the oldest first: values past their deadline go, and what is then a tombstone is as any other. */
function planExpired(
  runs: readonly RunDescription[],
  { now, deadlineGraceMs = DEADLINE_GRACE_MS }: CompactionTerms,
): CompactionPlan | undefined {
  const at = runs.findLastIndex(({ earliestDeadline: due }) => due !== 0 && due + deadlineGraceMs <= now);
  return at < 0 ? undefined : planOf(runs, at, at + 1, 'tombstones');
}
