/**
 * Groups runs of similar size into tiers. One parameter moves between tiered and leveled compaction, as in Cassandra's
 * UnifiedCompactionStrategy (CEP-26, "Unified Compaction Strategy").
 */

import type { RunDescription } from '../ports/manifest.ts';

/** Runs smaller than this size times the growth factor share the lowest tier. */
const BASE_BYTES = 64 * 1024;
/**
 * A merge also rewrites a row of the manifest for each value file that a run points to. With few values in each file, that
 * costs more than the entries, so a run counts as at least this many bytes for each reference.
 */
const REFERENCE_BYTES = 1024;

export interface TierShape {
  /** The size ratio between adjacent tiers. */
  readonly growth: number;
  /** A tier is merged once it has this many runs. */
  readonly threshold: number;
}

/** `scaling` is the parameter w of the strategy. */
export function tierShape(scaling: number): TierShape {
  if (scaling < 0) return { growth: 2 - scaling, threshold: 2 };
  return { growth: 2 + scaling, threshold: 2 + scaling };
}

/** Returns the tier of each run, newest first. A tier follows from the run's size, but is never below the tier of a newer run. */
export function tiersOf(runs: readonly RunDescription[], growth: number): number[] {
  let highest = 0;
  return runs.map((run) => {
    highest = Math.max(highest, tierOf(Math.max(run.bytes, REFERENCE_BYTES * run.references.length), growth));
    return highest;
  });
}

/** Uses repeated division, because a logarithm may round differently on another machine. */
function tierOf(bytes: number, growth: number): number {
  let tier = 0;
  for (let rest = bytes / BASE_BYTES; rest >= growth; rest /= growth) tier++;
  return tier;
}
