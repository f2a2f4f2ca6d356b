/**
 * Chooses which of the run files in a directory form the store. Live runs never overlap in their sequences, and a
 * compaction replaces several runs by one. So overlapping runs are the inputs and the output of a compaction. The
 * output has all their data, whether or not the manifest ever listed it.
 */

import type { RunDescription } from '../ports/manifest.ts';

export interface FoundRun {
  readonly run: RunDescription;
  /** True if all value files that it points to exist. */
  readonly complete: boolean;
}

export interface ChosenRuns {
  readonly live: readonly FoundRun[];
  /** Runs whose data is all in other runs. */
  readonly superseded: readonly FoundRun[];
  /** Runs that overlap live ones in a way that the engine never produces. */
  readonly misfits: readonly FoundRun[];
}

export function chooseRuns(found: readonly FoundRun[]): ChosenRuns {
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
