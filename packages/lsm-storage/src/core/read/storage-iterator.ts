/**
 * Iterates over a key range, forward or backward, as the store was when the iterator was created. It pins the data that
 * it reads, so it must be closed. Reading it to the end closes it too.
 *
 * `next` and `nextv` read synchronously. `take` and `takeMany` return data in memory at once, and read the rest off the
 * calling thread. The two styles may be mixed. Neither fills the cache.
 *
 * A failed step may have consumed entries. The next step continues after them; only `seek` goes back.
 */

import { compareBytes, copyBytes } from '../base/bytes.ts';
import { checkBytes, checkCallback, checkedNumber } from '../base/check-arguments.ts';
import { StorageError } from '../base/errors.ts';
import type { MaybePromise } from '../base/maybe-promise.ts';
import { BlockWindows } from '../block-file/block-window.ts';
import type { KeyedEntry } from '../entries/entry.ts';
import type { CursorStart, FoundEntry } from '../entries/versioned-entry.ts';
import type { DiskReader, ReadOptions } from '../io/read-queue.ts';
import type { ReadsUnderWay } from '../io/reads-under-way.ts';
import type { StoreVersion } from '../store/store-version.ts';
import { EntryBatch, ownedEntry } from './entry-batch.ts';
import { checkInterleaving, InterleavedCursor, type Interleaving } from './interleaved-cursor.ts';
import { MergeCursor } from './merge-cursor.ts';
import { isTombstone, readValue } from './read-value.ts';
import { boundsOf, isRunBeyond, type PrefixedRange } from './scan-range.ts';
import { SkipTracker } from './skip-tracker.ts';

export interface IteratorOptions extends PrefixedRange, ReadOptions {
  /** If false, values are not read, and every entry's value is empty. Default true. */
  readonly values?: boolean;
  /** If true, tombstones with a meta are returned too. Default false. */
  readonly tombstones?: boolean;
  /**
   * Without `tombstones`: after skipping this many consecutive tombstones, the iterator returns the next one that has a
   * meta. That ends the batch of `takeMany`, so a caller with much to skip can yield to others. It also returns entries
   * whose value was dropped although their deadline is after `now`. Default: it returns neither.
   */
  readonly landmarks?: number;
  /** Skips the entries for which this returns true. It must not keep its arguments. */
  readonly passes?: (key: Uint8Array, meta: Uint8Array) => boolean;
  /** The time, in milliseconds since 1970, that deadlines are compared with. Default: the creation of the iterator. */
  readonly now?: number;
  /** Merges these ranges into one scan, ordered by the key bytes after `headBytes`. Give no other bounds, and do not `seek`. */
  readonly interleave?: Interleaving;
}

/** The version and sequence that an iterator reads, with its dependencies. */
export interface IteratorSource {
  readonly version: StoreVersion;
  readonly upTo: number;
  readonly now: number;
  readonly underWay: ReadsUnderWay;
  readonly reader: DiskReader;
  /** Throws once the engine or snapshot is closed. */
  readonly assertOpen: () => void;
}

const NO_BYTES: Uint8Array = new Uint8Array(0);

/** Returned in place of an entry when a block must be loaded first. */
const NEEDS_DATA = Symbol('needs data');

/** The batch size of `for await`. */
const BATCH_ENTRIES = 256;
const BATCH_BYTES = 256 * 1024;

export class StorageIterator implements IterableIterator<KeyedEntry>, AsyncIterable<KeyedEntry>, Disposable {
  readonly #source: IteratorSource;
  readonly #values: boolean;
  readonly #tombstones: boolean;
  readonly #landmarks: number;
  readonly #passes: IteratorOptions['passes'];
  /**
   * True if the cursor may reuse key buffers, so that keys that `passes` skips need no new memory. This requires `tombstones`, because the
   * skip tracker keeps keys.
   */
  readonly #lends: boolean;
  readonly #interleave: Interleaving | undefined;
  readonly #start: CursorStart;
  readonly #isBeyond: (key: Uint8Array) => boolean;
  /** Tracks the skipped dead entries. It is `undefined` with the option `tombstones`, because that scan must see every tombstone. */
  readonly #skips: SkipTracker | undefined;
  readonly #windows: BlockWindows = new BlockWindows();
  #cursor: MergeCursor | InterleavedCursor | undefined;
  #left: number;
  #tombstonesSeen = 0;
  #closed = false;
  #stepping = false;

  /** Retains the version until the iterator is closed, so that compactions do not remove its files. */
  constructor(source: IteratorSource, options: IteratorOptions) {
    const { start, isBeyond } = boundsOf(options);
    checkCallback('passes', options.passes);
    if (options.interleave !== undefined) checkInterleaving(options.interleave);
    this.#source = source;
    this.#values = Boolean(options.values ?? true);
    this.#tombstones = Boolean(options.tombstones);
    this.#landmarks = checkedNumber('landmarks', options.landmarks ?? Infinity);
    this.#passes = options.passes;
    this.#lends = options.passes !== undefined && this.#tombstones;
    this.#interleave = options.interleave;
    this.#start = start;
    this.#isBeyond = isBeyond;
    this.#left = options.limit ?? Infinity;
    // Do not use empty stretches for interleaved ranges: consecutive entries are not adjacent in the store, so live keys may lie
    // between them.
    const stretches = this.#interleave === undefined ? source.version.emptyStretches : undefined;
    if (!this.#tombstones) this.#skips = new SkipTracker(stretches, source, this.#start.reverse);
    source.version.retain();
  }

  /**
   * The number of deleted and expired entries read so far, returned or not. Stretches that are known to be empty are
   * not read.
   */
  get tombstonesSeen(): number {
    return this.#tombstonesSeen;
  }

  /** Implements the iterator protocol. Throws `CLOSED` or the error of a read. */
  next(): IteratorResult<KeyedEntry, undefined> {
    const value = this.#take();
    return value === undefined ? { done: true, value } : { done: false, value };
  }

  /**
   * Returns up to `count` entries, and stops early once keys and values reach `bytes`. An empty array marks the end.
   */
  nextv(count: number, bytes: number = Infinity): KeyedEntry[] {
    checkBatchSize(count, bytes);
    const entries: KeyedEntry[] = [];
    for (let taken = 0; entries.length < count && (taken < bytes || entries.length === 0);) {
      const entry = this.#take();
      if (entry === undefined) break;
      taken += entry.key.length + (entry.value?.length ?? 0);
      entries.push(entry);
    }
    return entries;
  }

  /**
   * Returns the next entry, or `undefined` at the end. If the entry is not in memory, returns a promise, which must
   * settle before the next step. Fails like `next`.
   */
  take(): MaybePromise<KeyedEntry | undefined> {
    const taken = this.takeMany(1);
    return taken instanceof Promise ? taken.then(([entry]) => entry) : taken[0];
  }

  /** Like `nextv`, but returns a promise if some data must be read from disk, as `take` does. */
  takeMany(count: number, bytes: number = Infinity): MaybePromise<KeyedEntry[]> {
    if (this.#closed) return [];
    this.#assertReady();
    checkBatchSize(count, bytes);
    const batch = new EntryBatch(count, bytes, this.#values);
    if (this.#fill(batch) && batch.isWhole) return this.#done(batch);
    return this.#source.underWay.during(() => this.#complete(batch));
  }

  /** Moves to the first key at or beyond this one in the iterator's direction. The bounds and the limit still apply. */
  seek(key: Uint8Array): void {
    this.#assertReady();
    checkBytes('key', key);
    if (this.#interleave !== undefined)
      throw new StorageError('INVALID_ARGUMENT', 'seek() is not supported on an iterator over interleaved ranges');
    const { key: start, inclusive, reverse } = this.#start;
    const order = start === undefined ? 1 : compareBytes(key, start) * (reverse ? -1 : 1);
    const from = order < 0 ? this.#start : { key: copyBytes(key), inclusive: order > 0 || inclusive, reverse };
    this.#cursor = this.#cursorFrom(from);
  }

  /** Closes the iterator. A step in progress fails with `CLOSED`. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#cursor = undefined;
    this.#source.version.release();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  return(): IteratorResult<KeyedEntry, undefined> {
    this.close();
    return { done: true, value: undefined };
  }

  [Symbol.iterator](): this {
    return this;
  }

  /** Iterates with `takeMany`. Leaving the loop closes the iterator. */
  async *[Symbol.asyncIterator](): AsyncGenerator<KeyedEntry, undefined, undefined> {
    try {
      for (;;) {
        const entries = await this.takeMany(BATCH_ENTRIES, BATCH_BYTES);
        if (entries.length === 0) return undefined;
        yield* entries;
      }
    } finally {
      this.close();
    }
  }

  #take(): KeyedEntry | undefined {
    if (this.#closed) return undefined;
    this.#assertReady();
    const entry = this.#nextSync();
    if (entry === undefined) {
      this.close();
      return undefined;
    }
    const { version, now } = this.#source;
    if (isTombstone(entry, now)) return ownedEntry(entry, undefined);
    return ownedEntry(entry, this.#values ? readValue(entry.value, version, this.#windows) : NO_BYTES);
  }

  #nextSync(): FoundEntry | undefined {
    for (;;) {
      const entry = this.#step();
      if (entry !== NEEDS_DATA) return entry;
      this.#cursor?.supplySync();
    }
  }

  /** Takes the next visible entry. Returns `undefined` at the end. */
  #step(): FoundEntry | typeof NEEDS_DATA | undefined {
    if (this.#left <= 0) return undefined;
    const { now } = this.#source;
    let cursor = (this.#cursor ??= this.#cursorFrom(this.#start));
    for (;;) {
      if (cursor.needsData) return NEEDS_DATA;
      const entry = cursor.next();
      const shown = entry === undefined || this.#isBeyond(entry.key) ? undefined : entry;
      const isDead = shown !== undefined && isTombstone(shown, now);
      if (isDead) this.#tombstonesSeen++;
      if (!isDead || this.#showsDead(shown)) {
        this.#skips?.end();
        if (shown !== undefined && this.#passes?.(shown.key, shown.meta) === true) continue;
        if (shown === undefined) return undefined;
        this.#left--;
        return this.#lends ? { ...shown, key: copyBytes(shown.key) } : shown;
      }
      const further = this.#skips?.pass(shown.key);
      if (further !== undefined) cursor = this.#cursor = this.#cursorAt(further);
    }
  }

  #showsDead({ meta, deadline, value }: FoundEntry): boolean {
    if (meta.length === 0) return false;
    if (this.#skips === undefined) return true;
    if (this.#landmarks === Infinity) return false;
    return this.#skips.looked >= this.#landmarks || (value === undefined && deadline > this.#source.now);
  }

  /** Adds entries until the batch is full or the range ends. Returns false if a block must be loaded first. */
  #fill(batch: EntryBatch): boolean {
    const { version, now } = this.#source;
    while (!batch.isFull) {
      const entry = this.#step();
      if (entry === NEEDS_DATA) return false;
      if (entry === undefined) {
        batch.end();
        break;
      }
      const dead = isTombstone(entry, now);
      batch.add(entry, dead, version);
      if (dead && !this.#tombstones) break;
    }
    return true;
  }

  /** Finishes a batch with asynchronous reads. Retains the version meanwhile, so its files stay open even if the iterator is closed. */
  async #complete(batch: EntryBatch): Promise<KeyedEntry[]> {
    const { version, reader } = this.#source;
    this.#stepping = true;
    version.retain();
    try {
      while (!this.#fill(batch)) {
        await this.#cursor?.supply(reader);
        this.#assertOpen();
      }
      await batch.readMissing(reader);
      this.#assertOpen();
      return this.#done(batch);
    } finally {
      this.#stepping = false;
      version.release();
    }
  }

  #done(batch: EntryBatch): KeyedEntry[] {
    if (batch.isLast) this.close();
    return batch.entries;
  }

  #cursorFrom(start: CursorStart): MergeCursor | InterleavedCursor {
    return this.#cursorAt(this.#skips?.begin(start) ?? start);
  }

  #cursorAt(start: CursorStart): MergeCursor | InterleavedCursor {
    const { version, upTo, reader } = this.#source;
    if (this.#interleave !== undefined)
      return new InterleavedCursor(version, upTo, this.#interleave, start.reverse, reader);
    const from = this.#lends ? { ...start, lends: true } : start;
    return new MergeCursor(version, from, upTo, (run) => isRunBeyond(run, this.#isBeyond, start.reverse));
  }

  #assertReady(): void {
    this.#assertOpen();
    if (!this.#stepping) return;
    throw new StorageError('INVALID_ARGUMENT', 'await the last call of this iterator before you make another');
  }

  #assertOpen(): void {
    if (this.#closed) throw new StorageError('CLOSED', 'the iterator was closed');
    this.#source.assertOpen();
  }
}

/** Validates a batch size. A count that is not a number would give an empty batch, which callers take for the end. */
function checkBatchSize(count: number, bytes: number): void {
  checkedNumber('count', count);
  checkedNumber('bytes', bytes ?? 0);
}
