/** Estimates how much of each run the range tombstones of newer runs delete. */

import { compareBytes } from '../base/bytes.ts';
import type { MaybePromise } from '../base/maybe-promise.ts';
import { mergeRanges, rangeCovering } from '../entries/key-ranges.ts';
import type { KeyRange } from '../entries/versioned-entry.ts';
import type { DiskReader } from '../io/read-queue.ts';
import type { RunDescription } from '../ports/manifest.ts';

export interface RangeDeleted {
  /** The estimated deleted bytes on disk, including those in value files. */
  readonly bytes: number;
  /** The index, counted from the newest run, of the first run with range tombstones. */
  readonly since: number;
}

/** The part of a run that the estimates need. */
export interface RangedRun {
  readonly description: RunDescription;
  readonly ranges: readonly KeyRange[];
  approximateBytes(range: KeyRange, reader: DiskReader): MaybePromise<number>;
}

/** An estimate samples at most this many ranges, because each may cost two block reads. */
const MAX_SAMPLED_RANGES = 16;

/**
 * Returns an estimate for each run, or `undefined` if no newer run has range tombstones. `runs` must be newest first.
 */
export async function rangeDeletedOf(
  runs: readonly RangedRun[],
  reader: DiskReader,
): Promise<(RangeDeleted | undefined)[]> {
  const since = runs.findIndex((run) => run.ranges.length > 0);
  const newer = newerRanges(runs);
  return Promise.all(
    runs.map(async (run, i) =>
      since < 0 || i <= since ? undefined : { bytes: await bytesWithin(run, newer[i] ?? [], reader), since },
    ),
  );
}

/**
 * Returns the runs that newer range tombstones cover entirely, which can be dropped unread. `runs` must be newest
 * first.
 */
export function whollyDeleted<Run extends RangedRun>(runs: readonly Run[]): Run[] {
  const newer = newerRanges(runs);
  return runs.filter(({ description: { smallestKey, largestKey } }, i) => {
    const covering = rangeCovering(newer[i] ?? [], smallestKey);
    if (covering === undefined) return false;
    return covering.to === undefined || (largestKey !== undefined && compareBytes(covering.to, largestKey) > 0);
  });
}

/**
 * Estimates the bytes on disk that a run has in disjoint ranges. Returns 0 on damage, and leaves it to readers and
 * compactions to report.
 */
export async function bytesWithin(run: RangedRun, ranges: readonly KeyRange[], reader: DiskReader): Promise<number> {
  const step = Math.max(1, ranges.length / MAX_SAMPLED_RANGES);
  let bytes = 0;
  try {
    for (let at = 0; at < ranges.length; at += step) {
      bytes += await run.approximateBytes(ranges[Math.floor(at)] as KeyRange, reader);
    }
  } catch {
    return 0;
  }
  return bytes * step;
}

/** For each run, the range tombstones of all newer runs. */
function newerRanges(runs: readonly RangedRun[]): (readonly KeyRange[])[] {
  let ranges: readonly KeyRange[] = [];
  return runs.map((run) => {
    const newer = ranges;
    if (run.ranges.length > 0) ranges = mergeRanges([ranges, run.ranges]);
    return newer;
  });
}
