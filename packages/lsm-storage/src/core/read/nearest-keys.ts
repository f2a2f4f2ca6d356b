/**
 * Finds the key at which a cursor over each of many ranges would begin, without opening one. A range takes one search in each memtable
 * and run, and only a key that lies in it is copied.
 */

import { compareBytes } from '../base/bytes.ts';
import type { BoundedRange } from '../entries/versioned-entry.ts';
import type { DiskReader } from '../io/read-queue.ts';
import type { Run } from '../sorted-run/run.ts';
import type { MergedSources } from './merge-cursor.ts';

/** `none`: the range has no key. `unknown`: only a cursor can tell, because a block must be loaded or the search leaves its page. */
type Nearest = Uint8Array | 'none' | 'unknown';

export class NearestKeys {
  /** The nearest key of each range. It may be deleted, or too new for the caller. But a cursor returns no key before it. */
  readonly keys: Nearest[];
  readonly #sources: MergedSources;
  /** Is 1 where a source has no key in a range. It has one row for each run, and then one for each memtable. */
  readonly #lacks: Uint8Array;

  constructor(sources: MergedSources, ranges: readonly BoundedRange[], reverse: boolean, reader: DiskReader) {
    const { memtables, runs } = sources;
    const keys = ranges.map((): Nearest => 'none');
    const lacks = new Uint8Array((runs.length + memtables.length) * ranges.length);
    let row = 0;
    for (const run of runs) {
      for (let i = 0; i < ranges.length; i++) {
        if (keys[i] === 'unknown') continue;
        const key = inRun(run, ranges[i] as BoundedRange, reverse, reader);
        if (key === 'none') lacks[row + i] = 1;
        else keys[i] = nearer(keys[i] as Nearest, key, reverse);
      }
      row += ranges.length;
    }
    for (const memtable of memtables) {
      const found = memtable.nearestIn(ranges, reverse);
      for (let i = 0; i < ranges.length; i++) {
        const entry = found[i] as number;
        if (entry < 0) lacks[row + i] = 1;
        else keys[i] = nearer(keys[i] as Nearest, memtable.entries.key(entry), reverse);
      }
      row += ranges.length;
    }
    this.keys = keys;
    this.#sources = sources;
    this.#lacks = lacks;
  }

  /** Returns the sources that a cursor over the range at `index` must merge: those that may have a key in it, or may delete one. */
  sourcesOf(index: number): MergedSources {
    const { memtables, runs } = this.#sources;
    const mayHave = (row: number): boolean => this.#lacks[row * this.keys.length + index] === 0;
    return {
      runs: runs.filter(({ ranges }, row) => mayHave(row) || ranges.length > 0),
      memtables: memtables.filter(({ ranges }, row) => mayHave(runs.length + row) || !ranges.isEmpty),
    };
  }
}

function nearer(a: Nearest, b: Nearest, reverse: boolean): Nearest {
  if (a === 'unknown' || b === 'unknown') return 'unknown';
  if (a === 'none' || b === 'none') return a === 'none' ? b : a;
  return compareBytes(a, b) < 0 === reverse ? b : a;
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
