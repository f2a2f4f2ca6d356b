/**
 * Divides a compaction into steps, from the smallest key to the largest. Each step is one job and one manifest edit, and
 * leaves a valid store. So a compaction needs disk space for a few fragments only, and can end after any step.
 *
 * A step of a merge moves the entries of a key range, its window, into the oldest input run, the base. It replaces whole
 * files of the base. A file of a newer run may reach beyond the window. It stays until a later step has passed it, and
 * meanwhile hides only copies of its own entries.
 */

import { compareBytes } from '../base/bytes.ts';
import { firstIndexWhere } from '../base/search.ts';
import { ALL_KEYS, clipRanges, earlierEnd, endsAfter } from '../entries/key-ranges.ts';
import type { KeyRange } from '../entries/versioned-entry.ts';
import { bytesOf, filesOf, largestBytesOf, type RunOutline } from '../manifest/run-outline.ts';
import type { RunDescription } from '../ports/manifest.ts';
import {
  type CompactionPlan,
  inputFilesOf,
  mayShrink,
  overlaps,
  plannedValueBytes,
  relocatedBytes,
} from './compaction-plan.ts';

/** The key range of a step ends early once it contains this many fragments for each newer run, which bounds the size of the step. */
const FRAGMENTS_PER_NEWER_RUN = 3;
const SAMPLED_WINDOWS = 16;
/** Keeps steps short: a plan relocates no more values than this for one run file. */
export const MAX_RELOCATED_PER_FILE: number = 2 * 1024 * 1024 * 1024;

/** Returns the cost of rewriting a file, as a fraction of the work that one step should do. */
type WorkOf = (file: RunDescription) => number;

export interface Step {
  /** The files to read: the newest run first, and each run in key order. */
  readonly inputs: readonly RunDescription[];
  /** The files that the output replaces. */
  readonly removed: readonly RunDescription[];
  readonly window: KeyRange;
  /** The range of sequence numbers that the output files cover. */
  readonly firstSequence: number;
  readonly lastSequence: number;
  /** True if the output belongs to the oldest run. */
  readonly oldest: boolean;
}

/**
 * Yields the steps of a plan. The caller carries out each step before it takes the next, and changes the input runs in
 * no other way. With a `fragmentBytes` of `Infinity`, a merge has one step.
 * @param currentRuns returns all runs, newest first
 */
export function stepsOf(
  plan: CompactionPlan,
  currentRuns: () => readonly RunOutline[],
  fragmentBytes: number,
): Iterable<Step> {
  const workOf: WorkOf = (file) => {
    if (fragmentBytes === Infinity) return 0;
    return file.bytes / fragmentBytes + (2 * relocatedBytes(plan.relocate, [file])) / MAX_RELOCATED_PER_FILE;
  };
  if (plan.files === undefined) return mergeSteps(plan, currentRuns, workOf);
  return rewriteSteps(new Set(plan.files), currentRuns(), workOf);
}

/** Estimates the most disk space that a plan needs at any time. */
export function spaceNeeded(plan: CompactionPlan, runs: readonly RunOutline[], fragmentBytes: number): number {
  const files = inputFilesOf(plan, runs);
  const largest = largestBytesOf(files);
  const newer = plan.files === undefined ? runs.filter(({ number }) => plan.inputs.includes(number)).slice(0, -1) : [];
  const stepBytes = maxStepBytes(newer.length, fragmentBytes, largest) + peakCopiedBytes(newer);
  return Math.min(bytesOf(files), stepBytes) + plannedValueBytes(plan, runs);
}

/** The most bytes that one step writes: its files of the oldest run, and the files of newer runs that begin in its key range. */
export function maxStepBytes(newerRuns: number, fragmentBytes: number, largestFileBytes: number): number {
  // A step takes whole files, so it may exceed its limit by one file of the oldest input and by one file of the newer runs.
  const base = fragmentBytes + largestFileBytes;
  return newerRuns === 0 ? base : base + newerRuns * FRAGMENTS_PER_NEWER_RUN * fragmentBytes + largestFileBytes;
}

/** Estimates the peak size of the files that a merge has begun to copy, but cannot remove yet. */
function peakCopiedBytes(newer: readonly RunOutline[]): number {
  const files = inKeyOrder(newer.flatMap(filesOf));
  const stride = Math.ceil(files.length / SAMPLED_WINDOWS);
  let peak = 0;
  for (let count = files.length; count > 0; count -= stride) {
    const begun = files.slice(0, count);
    peak = Math.max(peak, bytesOf(begun) - bytesOf(passedFiles(newer, begun.at(-1)?.smallestKey)));
  }
  return peak;
}

function inKeyOrder(files: readonly RunDescription[]): RunDescription[] {
  return files.toSorted((left, right) => compareBytes(left.smallestKey, right.smallestKey));
}

function* mergeSteps(plan: CompactionPlan, currentRuns: () => readonly RunOutline[], workOf: WorkOf): Generator<Step> {
  const merged = currentRuns().filter(({ number }) => plan.inputs.includes(number));
  const firstSequence = Math.min(...merged.map((run) => run.firstSequence));
  const lastSequence = Math.max(...merged.map((run) => run.lastSequence));
  for (let from: Uint8Array | undefined = ALL_KEYS.from; from !== undefined;) {
    const runs = currentRuns();
    const newer = runs.filter((run) => run.firstSequence > firstSequence && run.firstSequence <= lastSequence);
    const baseAhead = filesFrom(runs.filter((run) => run.firstSequence === firstSequence).flatMap(filesOf), from);
    const window = windowFrom(from, baseAhead, newer, workOf);
    const base = baseAhead.filter((file) => overlaps(file, window));
    const above = newer.flatMap(filesOf).filter((file) => overlaps(file, window));
    const passed = passedFiles(newer, window.to);
    const hasWork =
      plan.changed === undefined
        ? above.length > 0 || base.some(mayShrink) || relocatedBytes(plan.relocate, base) > 0
        : above.length > 0 && (passed.length > 0 || clipRanges(plan.changed, window).length > 0);
    if (hasWork) {
      const removed = [...passed, ...base];
      yield { inputs: [...above, ...base], removed, window, firstSequence, lastSequence, oldest: plan.oldest };
    }
    from = window.to;
  }
}

/** Returns the files of a run that may have keys from `from` on. */
function filesFrom(files: readonly RunDescription[], from: Uint8Array): RunDescription[] {
  const first = files.findLastIndex((file) => compareBytes(file.smallestKey, from) <= 0);
  return files.slice(Math.max(0, first)).filter((file) => overlaps(file, { from, to: undefined }));
}

/** A window ends between two files of the base, or earlier if the newer runs have too much data before that point. */
function windowFrom(
  from: Uint8Array,
  base: readonly RunDescription[],
  newer: readonly RunOutline[],
  workOf: WorkOf,
): KeyRange {
  const ahead = newer.flatMap(filesOf).filter((file) => compareBytes(file.smallestKey, from) > 0);
  const endOfNewer = keyAfterWork(inKeyOrder(ahead), FRAGMENTS_PER_NEWER_RUN * newer.length, workOf);
  return { from, to: earlierEnd(keyAfterWork(base, 1, workOf), endOfNewer) };
}

/** Adds up the cost of the files in order, and returns the smallest key of the first file after the sum has reached `work`. */
function keyAfterWork(files: readonly RunDescription[], work: number, workOf: WorkOf): Uint8Array | undefined {
  let before = 0;
  for (const file of files) {
    if (before >= work) return file.smallestKey;
    before += workOf(file);
  }
  return undefined;
}

/**
 * Returns the files that a merge up to `to` has made obsolete. A file stays while it overlaps one that stays in a run
 * between it and the base. Otherwise reads would find the older entries of that one.
 */
function passedFiles(newer: readonly RunOutline[], to: Uint8Array | undefined): RunDescription[] {
  if (to === undefined) return newer.flatMap(filesOf);
  const passed: RunDescription[] = [];
  let bound: Uint8Array | undefined = to;
  for (const files of newer.toReversed().map(filesOf)) {
    const ended = files.slice(
      0,
      firstIndexWhere(files, (file) => !endsAfter(bound, file.largestKey)),
    );
    passed.push(...ended);
    bound = earlierEnd(bound, files[ended.length]?.smallestKey);
  }
  return passed;
}

/** Each step rewrites one file, or joins small neighbours that have the same sequences. */
function* rewriteSteps(numbers: ReadonlySet<number>, runs: readonly RunOutline[], workOf: WorkOf): Generator<Step> {
  for (const run of runs) {
    const files = filesOf(run);
    let inputs: RunDescription[] = [];
    let work = 0;
    for (const [i, file] of files.entries()) {
      if (!numbers.has(file.number)) continue;
      inputs.push(file);
      work += workOf(file);
      const { firstSequence, lastSequence } = file;
      const next = files[i + 1];
      if (next?.lastSequence === lastSequence && numbers.has(next.number) && work < 1) continue;
      const window = { from: (inputs[0] as RunDescription).smallestKey, to: next?.smallestKey };
      yield { inputs, removed: inputs, window, firstSequence, lastSequence, oldest: run === runs.at(-1) };
      inputs = [];
      work = 0;
    }
  }
}
