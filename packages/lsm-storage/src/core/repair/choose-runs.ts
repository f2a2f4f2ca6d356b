/**
 * Chooses which of the run files in a directory form the store. If the sequences of one file cover those of another,
 * they are an output and an input of a compaction. The output has all data of the input, whether or not the manifest
 * ever listed it. If the output is a fragment, that holds only within its window.
 */

import { ALL_KEYS, clipRanges, mergeRanges, subtractRanges } from '../entries/key-ranges.ts';
import type { KeyRange } from '../entries/versioned-entry.ts';
import type { RunDescription } from '../ports/manifest.ts';

export interface FoundRun {
  readonly run: RunDescription;
  /** True if all value files that it points to exist. */
  readonly complete: boolean;
  /** The smallest key range that contains all entries and range tombstones of the file. */
  readonly keys: KeyRange;
  /** The key range that a fragment covers, which includes `keys`. Absent if the file is a whole run. */
  readonly window?: KeyRange | undefined;
}

export interface LiveRun extends FoundRun {
  /** The key ranges in which no compaction output has replaced this file. Absent if no part of the file is replaced. */
  readonly remaining?: readonly KeyRange[];
}

export interface ChosenRuns {
  readonly live: readonly LiveRun[];
  /** Runs whose data is all in other runs. */
  readonly superseded: readonly FoundRun[];
  /** Runs that overlap live ones in a way that the engine never produces. */
  readonly misfits: readonly FoundRun[];
}

export function chooseRuns(found: readonly FoundRun[]): ChosenRuns {
  const whole = chooseWholeRuns(found.filter((file) => file.window === undefined));
  const candidates = [...whole.live, ...found.filter((file) => file.window !== undefined)];
  const live: LiveRun[] = [];
  const superseded = [...whole.superseded];
  for (const candidate of candidates) {
    const outputs = candidates.filter((other) => replaces(other.run, candidate.run));
    const hasKeysIn = (range: KeyRange): boolean => clipRanges([range], candidate.keys).length > 0;
    const replaced = outputs.map((other) => other.window ?? ALL_KEYS).filter(hasKeysIn);
    const remaining = subtractRanges([candidate.window ?? ALL_KEYS], mergeRanges([replaced])).filter(hasKeysIn);
    if (remaining.length === 0) superseded.push(candidate);
    else live.push(replaced.length === 0 ? candidate : { ...candidate, remaining });
  }
  return { live, superseded, misfits: whole.misfits };
}

function replaces(output: RunDescription, input: RunDescription): boolean {
  return covers(output, input) && (lengthOf(output) > lengthOf(input) || output.number > input.number);
}

function chooseWholeRuns(found: readonly FoundRun[]): ChosenRuns {
  const live: FoundRun[] = [];
  const superseded: FoundRun[] = [];
  const misfits: FoundRun[] = [];
  for (const candidate of found.toSorted(byPreference)) {
    const met = live.filter((other) => overlap(candidate.run, other.run));
    if (met.some((other) => covers(other.run, candidate.run))) superseded.push(candidate);
    else if (met.length > 0) misfits.push(candidate);
    else if (!candidate.complete && isMadeUp(candidate.run, found)) superseded.push(candidate);
    else live.push(candidate);
  }
  return { live, superseded, misfits };
}

/** Orders by widest sequence range, then complete runs first, then newest first. */
function byPreference(left: FoundRun, right: FoundRun): number {
  const wider = lengthOf(right.run) - lengthOf(left.run);
  if (wider !== 0) return wider;
  return Number(right.complete) - Number(left.complete) || right.run.number - left.run.number;
}

/** True if consecutive complete runs cover this run's whole sequence range. */
function isMadeUp({ firstSequence, lastSequence }: RunDescription, found: readonly FoundRun[]): boolean {
  let next = firstSequence;
  while (next <= lastSequence) {
    const pieces = found.filter(({ run, complete }) => {
      return complete && run.firstSequence === next && run.lastSequence <= lastSequence;
    });
    if (pieces.length === 0) return false;
    next = Math.max(...pieces.map(({ run }) => run.lastSequence)) + 1;
  }
  return true;
}

function lengthOf(run: RunDescription): number {
  return run.lastSequence - run.firstSequence;
}

function overlap(left: RunDescription, right: RunDescription): boolean {
  return left.firstSequence <= right.lastSequence && right.firstSequence <= left.lastSequence;
}

function covers(outer: RunDescription, inner: RunDescription): boolean {
  return outer.firstSequence <= inner.firstSequence && inner.lastSequence <= outer.lastSequence;
}
