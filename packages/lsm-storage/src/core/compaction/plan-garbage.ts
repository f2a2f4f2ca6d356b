/**
 * Plans garbage collection of value files. The live values of the emptiest files move to a new file, which reclaims the
 * most space for the least copying.
 *
 * An overwritten value is hidden garbage while an older run still points to it. A merge of both runs reveals it.
 */

import { firstIndexWhere } from '../base/search.ts';
import { bytesOf, filesOf, largestFileBytesOf } from '../manifest/run-outline.ts';
import { type FileGarbage, shareOf, type ValueUsage } from '../manifest/value-usage.ts';
import type { RunDescription, ValueReference } from '../ports/manifest.ts';
import { type CompactionPlan, type CompactionTerms, planOf } from './compaction-plan.ts';
import { spaceNeeded } from './steps.ts';

/** Garbage is collected down to this fraction of `garbageRatio`, so that a little new garbage does not trigger another collection. */
const MARGIN = 0.8;

/** An idle store relocates the live values of a file with more than this share of garbage. */
const WORTH_MOVING_IDLY = 0.2;

/** Fewer bytes of overwritten values than this do not justify a merge of their own: ordinary tier merges remove them later. */
export const MIN_HIDDEN_BYTES: number = 64 * 1024;
/**
 * A store with almost no writes merges its runs once this share of the value files consists of overwritten values that
 * runs still point to.
 */
const WORTH_REVEALING = 0.05;
/** Such a merge is planned only if it rewrites at most this many bytes of runs for each byte of overwritten values. */
const BYTES_PER_REVEALED = 8;

/**
 * One pass relocates at most this share of the live values, within the bounds below. A pass may rewrite all entries, so
 * passes must be few. But it frees its value files only at its end.
 */
const PASS_SHARE = 1 / 4;
const MIN_PASS_BYTES = 16 * 1024 * 1024;
export const MAX_PASS_BYTES: number = 4 * 1024 * 1024 * 1024;
/** The upper bound of a pass grows with the size of the runs, so that the entries rewritten for each relocated byte stay bounded. */
const MAX_PASS_PER_RUN_BYTE = 16;
/** Relocated values may fill this share of the free space. The rest is for the merged run, and for new writes. */
const FREE_SHARE = 1 / 3;

/** Returns the files with more than this share of garbage, emptiest first. */
export function filesAbove(share: number, { emptiestFirst }: ValueUsage): readonly FileGarbage[] {
  return emptiestFirst.slice(
    0,
    firstIndexWhere(emptiestFirst, (file) => shareOf(file) <= share),
  );
}

/**
 * `runs` must be newest first. Returns `undefined` unless the share of garbage exceeds `garbageRatio`. Hidden garbage
 * counts too, once it is larger than the runs that must be merged to reveal it.
 */
export function planGarbage(
  runs: readonly RunDescription[],
  values: ValueUsage,
  terms: CompactionTerms,
): CompactionPlan | undefined {
  const { garbageRatio, hiddenBytes = 0 } = terms;
  const reveals = hiddenBytes >= Math.max(MIN_HIDDEN_BYTES, bytesOf(downToValues(runs)));
  let { bytes, garbageBytes: garbage } = values;
  if (reveals) garbage += hiddenBytes;
  if (garbage <= garbageRatio * bytes) return undefined;
  const goal = MARGIN * garbageRatio;
  const emptiest: FileGarbage[] = [];
  for (const file of filesAbove(goal, values)) {
    if (garbage <= goal * bytes) break;
    emptiest.push(file);
    garbage -= file.garbage;
    bytes -= file.garbage;
  }
  const moved = upTo(passBytes(runs, values, terms), emptiest, runs, terms);
  return (reveals ? planReveal(runs, moved, terms) : undefined) ?? planMove(runs, moved);
}

/**
 * Plans one pass of garbage collection for an idle store or a full disk. Hidden garbage waits until the store is quiet:
 * under steady overwrites, collecting it so early would double the writes.
 */
export function planLeftGarbage(
  runs: readonly RunDescription[],
  values: ValueUsage,
  terms: CompactionTerms,
): CompactionPlan | undefined {
  const { quiet = false, hiddenBytes = 0, maxIdleBytes = Infinity } = terms;
  const worthMoving = filesAbove(WORTH_MOVING_IDLY, values);
  const moved = upTo(Math.min(maxIdleBytes, passBytes(runs, values, terms)), worthMoving, runs, terms);
  const reveals =
    quiet &&
    hiddenBytes >= Math.max(MIN_HIDDEN_BYTES, WORTH_REVEALING * values.bytes) &&
    BYTES_PER_REVEALED * hiddenBytes >= bytesOf(downToValues(runs));
  const plan = (reveals ? planReveal(runs, moved, terms) : undefined) ?? planMove(runs, moved);
  return plan && { ...plan, unhurried: true };
}

/** Returns the live bytes that one pass may relocate. */
export function passBytes(
  runs: readonly RunDescription[],
  { bytes, garbageBytes }: ValueUsage,
  { maxBytes = Infinity, freeBytes = Infinity, fragmentBytes = Infinity }: Partial<CompactionTerms> = {},
): number {
  const upperBound = Math.max(MAX_PASS_BYTES, MAX_PASS_PER_RUN_BYTE * bytesOf(runs));
  const forRuns = Math.min(bytesOf(runs), fragmentBytes + largestFileBytesOf(runs));
  const wanted = Math.max(MIN_PASS_BYTES, bytesOf(runs), Math.min(upperBound, PASS_SHARE * (bytes - garbageBytes)));
  return Math.min(wanted, FREE_SHARE * freeBytes, maxBytes - forRuns);
}

/**
 * Plans the merge that reveals hidden garbage, so that the next plan knows which files have it. The same merge relocates
 * `files` if there is room. Returns `undefined` if even the merge alone is too large.
 */
function planReveal(
  runs: readonly RunDescription[],
  files: readonly FileGarbage[],
  { maxBytes = Infinity, fragmentBytes = Infinity }: CompactionTerms,
): CompactionPlan | undefined {
  const merge = planOf(runs, 0, downToValues(runs).length, 'garbage');
  const relocate = files.map(({ file }) => file);
  return [{ ...merge, relocate }, merge].find((plan) => spaceNeeded(plan, runs, fragmentBytes) <= maxBytes);
}

/** Returns the runs from the newest to the oldest one that points to a value file. */
function downToValues(runs: readonly RunDescription[]): readonly RunDescription[] {
  return runs.slice(0, runs.findLastIndex((run) => run.references.length > 0) + 1);
}

function planMove(runs: readonly RunDescription[], files: readonly FileGarbage[]): CompactionPlan | undefined {
  if (files.length === 0) return undefined;
  const relocate = files.map(({ file }) => file);
  const moving = new Set(relocate);
  const refers = (run: RunDescription): boolean => run.references.some(({ file }) => moving.has(file));
  return planOf(runs, runs.findIndex(refers), runs.findLastIndex(refers) + 1, 'garbage', relocate);
}

/**
 * Returns the first files whose live values fit into `bytes`, but at least one file. Skips a file if relocating it
 * would exceed `maxRelocatedPerFile` for a run file.
 */
export function upTo(
  bytes: number,
  files: readonly FileGarbage[],
  runs: readonly RunDescription[],
  { maxRelocatedPerFile = Infinity }: CompactionTerms,
): readonly FileGarbage[] {
  let left = bytes;
  const end = files.findIndex((file, i) => (left -= file.bytes - file.garbage) < 0 && i > 0);
  const taken = end < 0 ? files : files.slice(0, end);
  if (taken.length < 2 || bytes <= maxRelocatedPerFile) return taken;
  const ranks = new Map(taken.map(({ file }, rank) => [file, rank]));
  const rankOf = ({ file }: ValueReference): number => ranks.get(file) as number;
  for (const run of runs.flatMap(filesOf)) {
    const moved = run.references.filter(({ file }) => ranks.has(file)).sort((a, b) => rankOf(a) - rankOf(b));
    let allowed = Math.max(maxRelocatedPerFile, 2 * run.bytes);
    for (const reference of moved) {
      allowed -= reference.bytes;
      if (allowed < 0 && rankOf(reference) > 0) ranks.delete(reference.file);
    }
  }
  return taken.filter(({ file }) => ranks.has(file));
}
