/**
 * The shared part of Level's three kinds of iterators. It reads a range of a snapshot in batches, and supports a seek
 * even after the end.
 */

import { copyBytes } from '../core/base/bytes.ts';
import { coversKey } from '../core/entries/key-ranges.ts';
import type {
  IteratorOptions,
  KeyedEntry,
  MaybePromise,
  Snapshot,
  StorageEngine,
  StorageIterator,
} from '../core/index.ts';
import { type Bounds, bytesOf, type Data, keyRangeOf, scanRangeOf } from './data.ts';
import { LevelError, levelError, throwLevelError } from './level-error.ts';
import type { LevelSnapshot } from './level-snapshot.ts';
import type { ReadPacer } from './read-pacer.ts';

/** Options of an iterator as `abstract-level` hands them to its implementations. */
export interface ReaderOptions extends Bounds {
  readonly reverse: boolean;
  readonly snapshot?: LevelSnapshot | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly highWaterMarkBytes?: number | undefined;
}

const HIGH_WATER_MARK_BYTES = 256 * 1024;

/** The read pacer charges this many lookups for creating an iterator or for a seek, which takes about as long. */
const LOOKUPS_PER_SEEK = 4;

/** The number of entries that `all` reads in one batch. */
const ENTRIES_PER_PIECE = 1000;

export class ItemReader<T> {
  readonly #pacer: ReadPacer;
  readonly #snapshot: Snapshot;
  /** True if this reader created the snapshot and must release it. */
  readonly #owned: boolean;
  readonly #range: IteratorOptions;
  readonly #signal: AbortSignal | undefined;
  readonly #highWaterMarkBytes: number;
  readonly #itemOf: (entry: KeyedEntry) => T;
  /** The engine's iterator. It is created by the first read, so that a closed snapshot fails that read and not the constructor. */
  #iterator: StorageIterator | undefined;
  /** The target of a pending seek. */
  #target: Uint8Array | undefined;

  /** Reads the snapshot of the options, or the engine as it is now. `values` is true if `itemOf` needs the values. */
  constructor(
    engine: StorageEngine,
    pacer: ReadPacer,
    options: ReaderOptions,
    values: boolean,
    itemOf: (entry: KeyedEntry) => T,
  ) {
    this.#pacer = pacer;
    pacer.count(LOOKUPS_PER_SEEK);
    this.#owned = options.snapshot === undefined;
    this.#snapshot = options.snapshot?.reads ?? engine.snapshot();
    this.#range = { ...scanRangeOf(options), reverse: options.reverse, values };
    this.#signal = options.signal;
    this.#highWaterMarkBytes = options.highWaterMarkBytes ?? HIGH_WATER_MARK_BYTES;
    this.#itemOf = itemOf;
  }

  next(): MaybePromise<T | undefined> {
    return this.#signal === undefined ? this.#readOne() : this.#unlessAborted(() => this.#readOne());
  }

  /** Returns up to `size` items, and stops early at the high water mark. An empty array marks the end. */
  nextv(size: number): MaybePromise<T[]> {
    return this.#signal === undefined ? this.#read(size) : this.#unlessAborted(() => this.#read(size));
  }

  /** Returns up to `size` items, regardless of their bytes. */
  async all(size: number): Promise<T[]> {
    const items: T[] = [];
    while (items.length < size) {
      const read = await this.nextv(Math.min(size - items.length, ENTRIES_PER_PIECE));
      if (read.length === 0) break;
      for (const item of read) items.push(item);
    }
    return items;
  }

  /** Continues at `target`, even after the end was reached. A target outside the bounds yields nothing. */
  seek(target: Data): void {
    this.#pacer.count(LOOKUPS_PER_SEEK);
    this.#target = copyBytes(bytesOf(target));
  }

  close(): void {
    this.#iterator?.close();
    if (this.#owned) this.#snapshot.release();
  }

  #readOne(): MaybePromise<T | undefined> {
    return converted(
      () => this.#positioned().take(),
      (entry) => this.#pacer.deliver(entry === undefined ? undefined : this.#item(entry)),
    );
  }

  #read(size: number): MaybePromise<T[]> {
    return converted(
      () => this.#positioned().takeMany(size, this.#highWaterMarkBytes),
      (entries) => this.#pacer.deliver(entries.map((entry) => this.#item(entry))),
    );
  }

  #item(entry: KeyedEntry): T {
    this.#pacer.count(1, entry.key.length + (entry.value?.length ?? 0));
    return this.#itemOf(entry);
  }

  /** Returns the iterator to read from. A seek creates a new one, because the engine closes an iterator that has reached its end. */
  #positioned(): StorageIterator {
    if (this.#target !== undefined) {
      this.#iterator?.close();
      this.#iterator = this.#snapshot.iterator(this.#range);
      const range = keyRangeOf(this.#range);
      // Level expects no entries after a seek outside the bounds, but the engine would continue at the nearest key. So close the
      // iterator.
      if (range !== undefined && coversKey([range], this.#target)) this.#iterator.seek(this.#target);
      else this.#iterator.close();
      this.#target = undefined;
    }
    return (this.#iterator ??= this.#snapshot.iterator(this.#range));
  }

  /** Delays the read by one microtask, so that the caller can still abort it right after the call. */
  async #unlessAborted<R>(read: () => MaybePromise<R>): Promise<R> {
    await Promise.resolve();
    if (this.#signal?.aborted === true) {
      throw new LevelError('LEVEL_ABORTED', 'the operation was aborted', { cause: this.#signal.reason });
    }
    return read();
  }
}

/** Gives an iterator the methods that `abstract-level` leaves to its implementations. */
export function readingFrom<T extends { readonly limit: number; readonly count: number }>(
  reader: ItemReader<unknown>,
  iterator: T,
): T {
  return Object.assign(iterator, {
    _next: () => reader.next(),
    _nextv: (size: number) => reader.nextv(size),
    _all: () => reader.all(iterator.limit - iterator.count),
    _seek: (target: Data) => reader.seek(target),
    _close: async () => reader.close(),
  });
}

/** Converts the engine's result and errors for Level. */
function converted<A, B>(read: () => MaybePromise<A>, convert: (answer: A) => MaybePromise<B>): MaybePromise<B> {
  try {
    const answer = read();
    return answer instanceof Promise ? answer.then(convert, throwLevelError) : convert(answer);
  } catch (error) {
    throw levelError(error);
  }
}
