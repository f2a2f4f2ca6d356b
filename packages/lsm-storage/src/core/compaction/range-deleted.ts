/** How much of each run the range tombstones of newer runs delete. */

import { compareBytes } from '../base/bytes.ts';
import type { MaybePromise } from '../base/maybe-promise.ts';
import { mergeRanges, rangeCovering } from '../entries/key-ranges.ts';
import type { KeyRange } from '../entries/versioned-entry.ts';
import type { DiskReader } from '../io/read-queue.ts';
import type { RunDescription } from '../ports/manifest.ts';

export interface RangeDeleted {
  /** About how many bytes on disk are deleted, values kept apart included. */
  readonly bytes: number;
  /** Position, newest first, of the newest run whose range tombstones count. */
  readonly since: number;
}

/** What is asked of a run. */
export interface RangedRun {
  readonly description: RunDescription;
  readonly ranges: readonly KeyRange[];
  approximateBytes(range: KeyRange, reader: DiskReader): MaybePromise<number>;
}

/** Of more ranges, so many are asked about, and stand for the rest: a run may read two blocks for each. */
const MOST_ASKED = 16;

/** `runs`: newest first. The outcome has one for each of them; `undefined`: no newer run has range tombstones. */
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

/** The runs of which newer range tombstones leave nothing: they can go unread. `runs`: newest first. */
export function whollyDeleted<Run extends RangedRun>(runs: readonly Run[]): Run[] {
  const newer = newerRanges(runs);
  return runs.filter(({ description: { smallestKey, largestKey } }, i) => {
    const covering = rangeCovering(newer[i] ?? [], smallestKey);
    if (covering === undefined) return false;
    return covering.to === undefined || (largestKey !== undefined && compareBytes(covering.to, largestKey) > 0);
  });
}

/**
 * About how many bytes on disk a run has in ranges that do not overlap. Damage that is met here is for readers and
 * compactions to report: then it is none.
 */
export async function bytesWithin(run: RangedRun, ranges: readonly KeyRange[], reader: DiskReader): Promise<number> {
  const step = Math.max(1, ranges.length / MOST_ASKED);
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
