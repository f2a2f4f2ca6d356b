/**
 * Plans garbage collection of value files. The live values of the emptiest files move to a new file, which reclaims the
 * most space for the least copying.
 */

import type { RunDescription, ValueFileDescription } from '../ports/manifest.ts';
import { type CompactionPlan, type CompactionTerms, planOf } from './compaction-plan.ts';

/** Collects down to this fraction of the ratio, so that a little new garbage does not trigger it again. */
const MARGIN = 0.8;

/** An idle store relocates the live values of a file with more than this share of garbage. */
const WORTH_MOVING_IDLY = 0.2;

/** The bytes relocated in one idle step, so that urgent work does not wait long. */
const IDLE_STEP_BYTES = 64 * 1024 * 1024;

/** The bytes of a value file that no run refers to. */
export interface FileGarbage {
  readonly file: number;
  readonly bytes: number;
  readonly garbage: number;
}

/** Returns the garbage of each referenced file, emptiest first. Unreferenced files are simply removed. */
export function garbageOf(runs: readonly RunDescription[], valueFiles: readonly ValueFileDescription[]): FileGarbage[] {
  const counted = new Map<number, { readonly values: number; readonly bytes: number }>();
  for (const { file, values, bytes } of runs.flatMap((run) => run.references)) {
    const sum = counted.get(file) ?? { values: 0, bytes: 0 };
    counted.set(file, { values: sum.values + values, bytes: sum.bytes + bytes });
  }
  const files = valueFiles.flatMap((file) => {
    const used = counted.get(file.number);
    if (used === undefined) return [];
    // If all values are live, the remaining bytes are header and footer, which relocation would not reclaim.
    const garbage = used.values >= file.values ? 0 : Math.max(0, file.bytes - used.bytes);
    return [{ file: file.number, bytes: file.bytes, garbage }];
  });
  return files.sort((left, right) => shareOf(right) - shareOf(left) || left.file - right.file);
}

export function shareOf({ bytes, garbage }: FileGarbage): number {
  return garbage / bytes;
}

/** `runs` must be newest first. Returns `undefined` unless the share of garbage exceeds `garbageRatio`. */
export function planGarbage(
  runs: readonly RunDescription[],
  valueFiles: readonly ValueFileDescription[],
  { garbageRatio, maxBytes = Infinity }: CompactionTerms,
): CompactionPlan | undefined {
  const files = garbageOf(runs, valueFiles);
  let bytes = 0;
  let garbage = 0;
  for (const file of files) {
    bytes += file.bytes;
    garbage += file.garbage;
  }
  if (garbage <= garbageRatio * bytes) return undefined;
  const emptiest: FileGarbage[] = [];
  for (const file of files) {
    if (garbage <= MARGIN * garbageRatio * bytes) break;
    emptiest.push(file);
    garbage -= file.garbage;
    bytes -= file.garbage;
  }
  return planMove(runs, upTo(maxBytes - runBytes(runs), emptiest));
}

/** Plans one step of garbage collection for an idle store or a full disk. */
export function planLeftGarbage(
  runs: readonly RunDescription[],
  valueFiles: readonly ValueFileDescription[],
  { maxBytes = Infinity }: CompactionTerms,
): CompactionPlan | undefined {
  const files = garbageOf(runs, valueFiles).filter((file) => shareOf(file) > WORTH_MOVING_IDLY);
  // Each step rewrites the runs too, so it should move at least as many bytes.
  const step = Math.max(IDLE_STEP_BYTES, runBytes(runs));
  const plan = planMove(runs, upTo(Math.min(step, maxBytes - runBytes(runs)), files));
  return plan && { ...plan, unhurried: true };
}

function planMove(runs: readonly RunDescription[], files: readonly FileGarbage[]): CompactionPlan | undefined {
  if (files.length === 0) return undefined;
  const relocate = files.map(({ file }) => file);
  const refers = (run: RunDescription): boolean => run.references.some(({ file }) => relocate.includes(file));
  return planOf(runs, runs.findIndex(refers), runs.findLastIndex(refers) + 1, 'garbage', relocate);
}

/** Takes files from the front until their live bytes would exceed `bytes`. Takes at least one. */
function upTo(bytes: number, files: readonly FileGarbage[]): readonly FileGarbage[] {
  let left = bytes;
  const end = files.findIndex((file, i) => (left -= file.bytes - file.garbage) < 0 && i > 0);
  return end < 0 ? files : files.slice(0, end);
}

function runBytes(runs: readonly RunDescription[]): number {
  return runs.reduce((bytes, run) => bytes + run.bytes, 0);
}
