/**
 * Plans the work that is too costly for ordinary overwrites: it reclaims the garbage of range deletions, and the
 * garbage that a disk with little free space cannot afford. The best yield comes first, and no plan begins with a file
 * that the disk has no space for.
 */

import { bytesOf, filesOf, largestBytesOf, largestFileBytesOf, type RunOutline } from '../manifest/run-outline.ts';
import type { FileGarbage, ValueUsage } from '../manifest/value-usage.ts';
import type { RunDescription } from '../ports/manifest.ts';
import { type CompactionPlan, type CompactionTerms, planOf, relocationOf, rewriteOf } from './compaction-plan.ts';
import { passBytes, upTo } from './plan-garbage.ts';

/**
 * The tolerated garbage, as a share of the live data: `AMPLE_SHARE` for range deletions while space is ample,
 * `SHORT_SHARE` when it is short.
 */
const AMPLE_SHARE = 0.05;
export const SHORT_SHARE = 0.01;
/** There are three kinds of garbage: range-deleted, overwritten, and unreferenced in value files. Each gets an equal part of the share. */
const KINDS = 3;
/**
 * A relocation is costly because it rewrites many keys. So it reduces the garbage to this fraction of the limit, which
 * delays the next relocation.
 */
const MARGIN = 1 / 2;
/** Overwrites keep creating garbage, so it is collected in smaller portions: the longer a file waits, the less live data must be copied. */
const OVERWRITES_MARGIN = 3 / 4;
/**
 * Runs are merged for their overwritten data once it exceeds both this share of the allowed garbage and the size of the
 * runs, or exceeds the known garbage.
 */
const WORTH_REVEALING = 1 / 8;
/** Less garbage than this does not justify a compaction of its own: other compactions remove it later. */
export const MIN_RECLAIMED_BYTES: number = 256 * 1024;
/** A file of this many times the fragment size is oversized: flushes and compaction steps never write one. */
const OVERSIZED_FRAGMENTS = 4;

/** Returns the most urgent plan that frees disk space or splits an oversized file, if any. `runs` must be newest first. */
export function planReclaim(
  runs: readonly RunOutline[],
  values: ValueUsage,
  terms: CompactionTerms,
): CompactionPlan | undefined {
  const { short = false, droppedBytes = 0, hiddenBytes = 0, hiddenRunBytes = 0, rangeDeleted = [] } = terms;
  const { bytes: valueBytes, garbageBytes: garbage } = values;
  const deleted = bytesOf(rangeDeleted.flatMap((part) => part ?? []));
  const overwritten = hiddenBytes + hiddenRunBytes;
  const live = bytesOf(runs) + valueBytes - garbage - deleted - overwritten;
  const limit = Math.max(MIN_RECLAIMED_BYTES, ((short ? SHORT_SHARE : AMPLE_SHARE) * live) / KINDS);
  const dropped = Math.min(garbage, droppedBytes);
  const minAllowed = Math.max(MIN_RECLAIMED_BYTES, ((KINDS - 1) / KINDS) * SHORT_SHARE * live);
  const plan =
    (deleted > limit ? planDeleted(runs, terms) : undefined) ??
    (dropped > limit ? planRelocation(runs, values, dropped - MARGIN * limit, terms) : undefined) ??
    (short ? planExcess(runs, values, { garbage, overwritten, minAllowed }, terms) : undefined) ??
    planSplit(runs, terms);
  return plan && { ...plan, optional: true, unhurried: !short };
}

interface Garbage {
  /** The bytes in value files that no run refers to. */
  readonly garbage: number;
  readonly overwritten: number;
  /** The total of `garbage` and `overwritten` that is tolerated even on a full disk. */
  readonly minAllowed: number;
}

/**
 * Garbage may take half of the space that would be spare without it. So the cost of an overwrite rises steadily as the
 * disk fills, and nearly all garbage is gone before writes are refused.
 */
function planExcess(
  runs: readonly RunOutline[],
  values: ValueUsage,
  { garbage, overwritten, minAllowed }: Garbage,
  terms: CompactionTerms,
): CompactionPlan | undefined {
  const total = garbage + overwritten;
  const allowed = Math.max(minAllowed, ((terms.spareBytes ?? 0) + total) / 2);
  if (total <= allowed) return undefined;
  const reveals = overwritten > Math.min(garbage, Math.max(bytesOf(runs), WORTH_REVEALING * allowed));
  const merge = reveals ? planOverwritten(runs, terms) : undefined;
  // Do not relocate if most of the garbage is overwritten data that only a merge can free: relocations would copy nearly full files again
  // and again.
  if (merge !== undefined || garbage <= allowed / 2) return merge;
  return planRelocation(runs, values, Math.min(total - OVERWRITES_MARGIN * allowed, garbage - allowed / 4), terms);
}

/** Plans to rewrite the run file with the most range-deleted bytes relative to its size. */
function planDeleted(runs: readonly RunOutline[], terms: CompactionTerms): CompactionPlan | undefined {
  const { deletedByFile, pinnedUpTo = 0 } = terms;
  let best: RunDescription | undefined;
  let bestYield = 0;
  for (const file of runs.flatMap(filesOf)) {
    const deleted = deletedByFile?.get(file.number);
    if (deleted === undefined || file.number <= pinnedUpTo || deleted.bytes / file.bytes <= bestYield) continue;
    if (file.bytes - deleted.runBytes > usableBytes(terms)) continue;
    best = file;
    bestYield = deleted.bytes / file.bytes;
  }
  return best && rewriteOf(runs, [best], 'tombstones');
}

function planOverwritten(runs: readonly RunOutline[], terms: CompactionTerms): CompactionPlan | undefined {
  const blocked = runs.findIndex((run) => !filesOf(run).every((file) => isRewritable(file, terms)));
  const end = blocked < 0 ? runs.length : blocked;
  // The merge must cover most of the runs' bytes. Otherwise garbage in a run that cannot be merged would cause a merge after each flush.
  const reachesMost = 2 * bytesOf(runs.slice(0, end)) > bytesOf(runs);
  return end > 1 && reachesMost ? planOf(runs, 0, end, 'garbage') : undefined;
}

/** Plans to relocate the value files with the highest share of garbage, as many as are needed to free `wantedBytes`. */
function planRelocation(
  runs: readonly RunOutline[],
  values: ValueUsage,
  wantedBytes: number,
  terms: CompactionTerms,
): CompactionPlan | undefined {
  const { pinnedUpTo = 0, maxIdleBytes = Infinity, short = false } = terms;
  const referring = runs.flatMap(filesOf).filter((file) => file.references.length > 0);
  const blocking = referring.filter((file) => !isRewritable(file, terms));
  const blocked = new Set(blocking.flatMap(({ references }) => references.map(({ file }) => file)));
  const space = usableBytes(terms) - largestBytesOf(referring.filter((file) => isRewritable(file, terms)));
  const emptiest: FileGarbage[] = [];
  let missing = wantedBytes;
  for (const file of values.emptiestFirst) {
    if (missing <= 0) break;
    // Subtract the garbage even of a file that cannot be relocated yet. Otherwise files with less garbage would be copied in its place.
    missing -= file.garbage;
    if (file.file > pinnedUpTo && !blocked.has(file.file) && file.bytes - file.garbage <= space) emptiest.push(file);
  }
  const maxBytes = Math.min(space, passBytes(runs, values, terms), short ? Infinity : maxIdleBytes);
  const moved = upTo(maxBytes, ofOneRun(runs, emptiest), runs, terms);
  const relocate = moved.map(({ file }) => file);
  return relocate.length === 0 ? undefined : relocationOf(runs, relocate);
}

/** Selects the value files that the same run points to as the first file, so that fewer runs must be rewritten. */
function ofOneRun(runs: readonly RunOutline[], files: readonly FileGarbage[]): FileGarbage[] {
  const run = runs.findLast(({ references }) => references.some(({ file }) => file === files[0]?.file));
  const referenced = new Set(run?.references.map(({ file }) => file));
  return files.filter(({ file }) => referenced.has(file));
}

/**
 * Splits a file that was written without fragments, or when the store was much larger. That takes one long step, so it
 * waits for an idle store, unless the disk will soon be too full for it.
 */
function planSplit(runs: readonly RunOutline[], terms: CompactionTerms): CompactionPlan | undefined {
  const { fragmentBytes = Infinity, indivisible, idle = false } = terms;
  const minBytes = Math.max(MIN_RECLAIMED_BYTES, OVERSIZED_FRAGMENTS * fragmentBytes);
  if (largestFileBytesOf(runs) < minBytes) return undefined;
  const oversized = runs.flatMap(filesOf).find((file) => {
    if (file.bytes < minBytes) return false;
    const isDue = idle || usableBytes(terms) < 2 * file.bytes;
    return isDue && file.entries > 1 && indivisible?.has(file.number) !== true && isRewritable(file, terms);
  });
  return oversized && rewriteOf(runs, [oversized], 'tier');
}

function isRewritable(file: RunDescription, terms: CompactionTerms): boolean {
  return file.number > (terms.pinnedUpTo ?? 0) && file.bytes <= usableBytes(terms);
}

function usableBytes({ freeBytes = Infinity, maxBytes = Infinity }: CompactionTerms): number {
  return Math.min(freeBytes, maxBytes);
}
