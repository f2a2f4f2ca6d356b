/**
 * Finds the key at which a cursor over each of many ranges would begin, without opening one. A range takes one search in each memtable
 * and run, and only a key that lies in it is copied.
 */

import { compareBytes } from '../base/bytes.ts';
import type { DiskReader } from '../io/read-queue.ts';
import type { Memtable } from '../memtable/memtable.ts';
import type { Run } from '../sorted-run/run.ts';
import type { StoreVersion } from '../store/store-version.ts';

export interface BoundedRange {
  readonly gte: Uint8Array;
  readonly lt: Uint8Array;
}

/** `none`: the range has no key. `unknown`: only a cursor can tell, because a block must be loaded or the search leaves its page. */
type Nearest = Uint8Array | 'none' | 'unknown';

/** Returns the nearest key of each range. It may be deleted, or too new for the caller. But a cursor returns no key before it. */
export function nearestKeys(
  { memtables, runs }: StoreVersion,
  ranges: readonly BoundedRange[],
  reverse: boolean,
  reader: DiskReader,
): Nearest[] {
  const nearest = ranges.map((): Nearest => 'none');
  for (const run of runs) {
    for (let i = 0; i < ranges.length; i++) {
      if (nearest[i] === 'unknown') continue;
      nearest[i] = nearer(nearest[i] as Nearest, inRun(run, ranges[i] as BoundedRange, reverse, reader), reverse);
    }
  }
  const starts = ranges.map(({ gte, lt }) => (reverse ? lt : gte));
  for (const memtable of memtables) {
    const found = memtable.nearestTo(starts, reverse);
    for (let i = 0; i < ranges.length; i++) {
      const key = keyWithin(memtable, found[i] as number, ranges[i] as BoundedRange, reverse);
      nearest[i] = nearer(nearest[i] as Nearest, key, reverse);
    }
  }
  return nearest;
}

function nearer(a: Nearest, b: Nearest, reverse: boolean): Nearest {
  if (a === 'unknown' || b === 'unknown') return 'unknown';
  if (a === 'none' || b === 'none') return a === 'none' ? b : a;
  return compareBytes(a, b) < 0 === reverse ? b : a;
}

function keyWithin({ entries }: Memtable, entry: number, { gte, lt }: BoundedRange, reverse: boolean): Nearest {
  if (entry < 0) return 'none';
  const isWithin = reverse ? entries.compareKey(entry, gte) >= 0 : entries.compareKey(entry, lt) < 0;
  return isWithin ? entries.key(entry) : 'none';
}

function inRun(run: Run, { gte, lt }: BoundedRange, reverse: boolean, reader: DiskReader): Nearest {
  const start = reverse ? lt : gte;
  const { blocks } = run.fileFor(start);
  const index = blocks.pages === 0 ? undefined : blocks.cachedPage(blocks.pageFor(start))?.index;
  if (index !== undefined) {
    // If the start lies beyond the keys of its block, the nearest key is at the edge of the next one.
    for (let number = index.blockFor(start); number >= 0 && number < index.blocks; number += reverse ? -1 : 1) {
      const block = blocks.block(index, number, reader);
      if (block === undefined) break;
      const at = block.lowerBound(start) - (reverse ? 1 : 0);
      if (at < 0 || at === block.count) continue;
      const isWithin = reverse ? block.compareKeyAt(at, gte) >= 0 : block.compareKeyAt(at, lt) < 0;
      return isWithin ? block.keyAt(at) : 'none';
    }
  }
  const { smallestKey, largestKey } = run.description;
  const isOutside =
    compareBytes(smallestKey, lt) >= 0 || (largestKey !== undefined && compareBytes(largestKey, gte) < 0);
  return isOutside ? 'none' : 'unknown';
}
