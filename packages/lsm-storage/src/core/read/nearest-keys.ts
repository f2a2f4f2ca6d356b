/**
 * Finds the key at which a cursor over a range would begin, without opening one. It makes one search in each memtable and run, and copies
 * only a key that lies in the range.
 */

import { compareBytes } from '../base/bytes.ts';
import type { DiskReader } from '../io/read-queue.ts';
import type { EntryWalk } from '../memtable/entry-walk.ts';
import type { Memtable } from '../memtable/memtable.ts';
import type { Run } from '../sorted-run/run.ts';
import type { StoreVersion } from '../store/store-version.ts';

export interface BoundedRange {
  readonly gte: Uint8Array;
  readonly lt: Uint8Array;
}

/** `none`: the range has no key. `unknown`: only a cursor can tell, because a block must be loaded or the search ends between two blocks. */
type Nearest = Uint8Array | 'none' | 'unknown';

export class NearestKeys {
  readonly #memtables: readonly { readonly memtable: Memtable; readonly walk: EntryWalk }[];
  readonly #runs: readonly Run[];
  readonly #reverse: boolean;
  readonly #reader: DiskReader;

  constructor({ memtables, runs }: StoreVersion, reverse: boolean, reader: DiskReader) {
    this.#memtables = memtables
      .filter(({ size }) => size > 0)
      .map((memtable) => ({ memtable, walk: memtable.walk(reverse) }));
    this.#runs = runs;
    this.#reverse = reverse;
    this.#reader = reader;
  }

  /** The key may be deleted, or too new for the caller. But a cursor over the range returns no key before it. */
  in(range: BoundedRange): Nearest {
    let nearest: Uint8Array | 'none' = 'none';
    for (const run of this.#runs) {
      const key = this.#inRun(run, range);
      if (key === 'unknown') return key;
      nearest = this.#nearer(nearest, key);
    }
    for (const { memtable, walk } of this.#memtables)
      nearest = this.#nearer(nearest, this.#inMemtable(memtable, walk, range));
    return nearest;
  }

  #nearer(a: Uint8Array | 'none', b: Uint8Array | 'none'): Uint8Array | 'none' {
    if (a === 'none' || b === 'none') return a === 'none' ? b : a;
    return compareBytes(a, b) < 0 === this.#reverse ? b : a;
  }

  #inMemtable({ entries }: Memtable, walk: EntryWalk, { gte, lt }: BoundedRange): Uint8Array | 'none' {
    const reverse = this.#reverse;
    walk.goTo(reverse ? lt : gte, !reverse);
    const entry = walk.next();
    if (entry < 0) return 'none';
    return (reverse ? entries.compareKey(entry, gte) >= 0 : entries.compareKey(entry, lt) < 0)
      ? entries.key(entry)
      : 'none';
  }

  #inRun(run: Run, { gte, lt }: BoundedRange): Nearest {
    const reverse = this.#reverse;
    const start = reverse ? lt : gte;
    const { blocks } = run.fileFor(start);
    const index = blocks.pages === 0 ? undefined : blocks.cachedPage(blocks.pageFor(start))?.index;
    const block = index && blocks.block(index, index.blockFor(start), this.#reader);
    const at = block === undefined ? -1 : block.lowerBound(start) - (reverse ? 1 : 0);
    if (block !== undefined && at >= 0 && at < block.count)
      return (reverse ? block.compareKeyAt(at, gte) >= 0 : block.compareKeyAt(at, lt) < 0) ? block.keyAt(at) : 'none';
    const { smallestKey, largestKey } = run.description;
    const isOutside =
      compareBytes(smallestKey, lt) >= 0 || (largestKey !== undefined && compareBytes(largestKey, gte) < 0);
    return isOutside ? 'none' : 'unknown';
  }
}
