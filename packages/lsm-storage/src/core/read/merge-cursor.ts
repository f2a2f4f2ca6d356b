/**
 * The merging iterator over the memtables and runs of a version. It yields each key once, with the entry of its newest
 * source, unless a range tombstone of a newer source covers it. There are few sources, so a linear search finds the
 * next key.
 */

import { compareBytes } from '../base/bytes.ts';
import { rangeCovering } from '../entries/key-ranges.ts';
import type { CursorStart, FoundEntry, KeyRange } from '../entries/versioned-entry.ts';
import type { DiskReader } from '../io/read-queue.ts';
import { MemtableCursor } from '../memtable/memtable-cursor.ts';
import type { RunDescription } from '../ports/manifest.ts';
import type { FragmentsCursor } from '../sorted-run/fragments-cursor.ts';
import type { RunCursor } from '../sorted-run/run-cursor.ts';
import type { StoreVersion } from '../store/store-version.ts';

/** Returns the range tombstone of a source that covers the key, or `undefined`. */
type Covers = ((key: Uint8Array) => KeyRange | undefined) | undefined;

export type MergedSources = Pick<StoreVersion, 'memtables' | 'runs'>;

type Source = MemtableCursor | RunCursor | FragmentsCursor;

export class MergeCursor {
  /** One cursor for each source, newest first. All cursors move in the same direction. */
  readonly #cursors: readonly Source[];
  readonly #runs: readonly (RunCursor | FragmentsCursor)[];
  readonly #covers: readonly Covers[];
  readonly #hasRanges: boolean;
  readonly #direction: 1 | -1;

  /** Ignores entries with a sequence above `upTo`. Skips the runs for which `isBeyond` is true: they lie past the end of the scan. */
  constructor(
    version: MergedSources,
    start: CursorStart,
    upTo: number,
    isBeyond: (run: RunDescription) => boolean = () => false,
  ) {
    const runs = version.runs.filter(({ description }) => !isBeyond(description));
    const memtables = version.memtables.filter((memtable) => memtable.size > 0);
    this.#runs = runs.map((run) => run.cursor(start));
    this.#cursors = [...memtables.map((memtable) => new MemtableCursor(memtable, start, upTo)), ...this.#runs];
    this.#covers = [
      ...memtables.map(({ ranges }): Covers => {
        return ranges.isEmpty ? undefined : (key) => ranges.fragmentAt(key, upTo);
      }),
      ...runs.map((run): Covers => (run.ranges.length === 0 ? undefined : (key) => rangeCovering(run.ranges, key))),
    ];
    this.#hasRanges = this.#covers.some((covers) => covers !== undefined);
    this.#direction = start.reverse ? -1 : 1;
  }

  /** True if blocks must be loaded before the next entry is known. */
  get needsData(): boolean {
    for (const cursor of this.#runs) if (cursor.needsData) return true;
    return false;
  }

  supplySync(): void {
    for (const cursor of this.#runs) cursor.supplySync();
  }

  /** Loads the needed blocks concurrently. Do not use the cursor until this resolves. */
  async supply(reader: DiskReader): Promise<void> {
    const pending = this.#runs.filter((cursor) => cursor.needsData);
    const outcomes = await Promise.allSettled(pending.map((cursor) => cursor.supply(reader)));
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
  }

  /**
   * Returns the next entry, even a tombstone, or `undefined` at the end. The cursor must not need data. The key is a
   * copy, unless the start `lends` it; meta and value are valid only until the next call.
   */
  next(): FoundEntry | undefined {
    const first = this.#first();
    if (first === undefined) return undefined;
    const source = this.#cursors[first] as Source;
    const entry = source.current as FoundEntry;
    source.advance();
    // Advance the older sources that have the same key too, so that their outdated entries are not returned.
    for (let i = first + 1; i < this.#cursors.length; i++) {
      const cursor = this.#cursors[i] as Source;
      const { key } = cursor;
      if (key !== undefined && compareBytes(key, entry.key) === 0) cursor.advance();
    }
    return this.#hasRanges && this.#isCovered(entry.key, first)
      ? { ...entry, meta: NO_BYTES, deadline: 0, value: undefined }
      : entry;
  }

  /** Returns the index of the source with the next key. If several sources have that key, the newest wins. */
  #first(): number | undefined {
    let found: number | undefined;
    let key: Uint8Array | undefined;
    for (let i = 0; i < this.#cursors.length; i++) {
      const candidate = (this.#cursors[i] as Source).key;
      if (candidate === undefined) continue;
      if (key !== undefined && compareBytes(candidate, key) * this.#direction >= 0) continue;
      found = i;
      key = candidate;
    }
    return found;
  }

  /** True if a range tombstone of a newer source covers the key. In that case it also moves the older sources past the whole range. */
  #isCovered(key: Uint8Array, source: number): boolean {
    for (let i = 0; i < source; i++) {
      const range = this.#covers[i]?.(key);
      if (range === undefined) continue;
      const edge = this.#direction < 0 ? range.from : range.to;
      for (let older = i + 1; older < this.#cursors.length; older++) this.#cursors[older]?.seek(edge);
      return true;
    }
    return false;
  }
}

const NO_BYTES: Uint8Array = new Uint8Array(0);
