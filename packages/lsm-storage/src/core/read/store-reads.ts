/**
 * All ways of reading, as of one sequence of one version: what the engine and its snapshots have in common. A read asks
 * the memtables, then the runs from the newest to the oldest; what is in memory is answered inside the call.
 */

import { copyBytes } from '../base/bytes.ts';
import type { MaybePromise } from '../base/maybe-promise.ts';
import type { Entry, EntryMeta, KeyedEntry, KeyedMeta } from '../entries/entry.ts';
import { hashKey } from '../entries/key-hash.ts';
import type { FoundEntry } from '../entries/versioned-entry.ts';
import type { ReadFrom, ReadOptions, ReadQueue } from '../io/read-queue.ts';
import type { ReadsUnderWay } from '../io/reads-under-way.ts';
import type { StorageClock } from '../ports/clock.ts';
import type { StoreVersion } from '../store/store-version.ts';
import { ASK_RUNS, findEntry, findInMemtables } from './find-entry.ts';
import { isTombstone, readValue } from './read-value.ts';
import { type IteratorOptions, StorageIterator } from './storage-iterator.ts';

export interface LookupOptions extends ReadOptions {
  /** Default false: a lookup that waits for the disk answers as of its call. True: as of its end, with all writes acknowledged by then. */
  readonly latest?: boolean | undefined;
}

/** Makes the answer of a lookup from the entry that it found. */
type Answer<T> = (
  entry: FoundEntry | undefined,
  isLive: boolean,
  version: StoreVersion,
  from: ReadFrom,
) => MaybePromise<T>;

export abstract class StoreReads {
  /** Throws `CLOSED` once nothing may be read any more. */
  protected abstract assertOpen(): void;
  protected abstract get version(): StoreVersion;
  /** The sequence of the newest entry that is seen. */
  protected abstract get upTo(): number;
  protected abstract get clock(): StorageClock;
  /** Has those that have begun; what they read is not closed before they end. */
  protected abstract get underWay(): ReadsUnderWay;
  protected abstract get readQueue(): ReadQueue;

  /**
   * The value of a key in memory of its own; `undefined` if there is none. Reads from disk within the call if it must.
   * `now`: milliseconds since 1970 that deadlines are held against; default: the engine's clock.
   */
  getSync(key: Uint8Array, now?: number): Uint8Array | undefined {
    return this.#lookUpSync(valueOf, key, now);
  }

  /**
   * As `getSync`, but what is not in memory is read off the calling thread, and comes as a promise: of the value as of
   * the call, whatever is written meanwhile.
   */
  get(key: Uint8Array, now?: number, options?: LookupOptions): MaybePromise<Uint8Array | undefined> {
    return this.#lookUp(valueOf, key, now, this.readQueue.reader(options), options?.latest);
  }

  /** What the store knows of a key, tombstones that carry meta included. */
  getEntrySync(key: Uint8Array, now?: number): Entry | undefined {
    return this.#lookUpSync(entryOf, key, now);
  }

  /** As `getEntrySync`, but as `get` reads. */
  getEntry(key: Uint8Array, now?: number, options?: LookupOptions): MaybePromise<Entry | undefined> {
    return this.#lookUp(entryOf, key, now, this.readQueue.reader(options), options?.latest);
  }

  /** As `getEntrySync`, without reading the value. */
  getMeta(key: Uint8Array, now?: number): EntryMeta | undefined {
    return this.#lookUpSync(metaOf, key, now);
  }

  /** As `getMeta`, but as `get` reads. */
  readMeta(key: Uint8Array, now?: number, options?: LookupOptions): MaybePromise<EntryMeta | undefined> {
    return this.#lookUp(metaOf, key, now, this.readQueue.reader(options), options?.latest);
  }

  /** Whether a key has a value. Reads no value. */
  hasSync(key: Uint8Array, now?: number): boolean {
    return this.#lookUpSync(isThere, key, now);
  }

  /** As `hasSync`, but as `get` reads. */
  has(key: Uint8Array, now?: number, options?: LookupOptions): MaybePromise<boolean> {
    return this.#lookUp(isThere, key, now, this.readQueue.reader(options), options?.latest);
  }

  /** The values of keys, in their order, all as of the call. */
  getMany(
    keys: readonly Uint8Array[],
    now?: number,
    options?: LookupOptions,
  ): MaybePromise<(Uint8Array | undefined)[]> {
    const values: (Uint8Array | undefined)[] = [];
    const waiting: Promise<void>[] = [];
    try {
      for (const [i, key] of keys.entries()) {
        const value = this.get(key, now, options);
        if (value instanceof Promise) waiting.push(value.then((read) => void (values[i] = read)));
        else values[i] = value;
      }
    } catch (error) {
      // What the others come to is of no interest any more, but must not be an unhandled rejection.
      void Promise.allSettled(waiting);
      throw error;
    }
    return waiting.length === 0 ? values : Promise.all(waiting).then(() => values);
  }

  /** See {@link StorageIterator}; it must be closed. `for await` reads what is not in memory off the calling thread. */
  iterator(options: IteratorOptions = {}): StorageIterator {
    this.assertOpen();
    const { version, upTo, underWay } = this;
    const now = options.now ?? this.clock.now();
    const reader = this.readQueue.reader(options);
    return new StorageIterator({ version, upTo, now, underWay, reader, assertOpen: () => this.assertOpen() }, options);
  }

  /**
   * Iterates in byte order over the entries as of the first step, reading within the call. To be read to its end, or left
   * by `break`.
   */
  *scan(options: IteratorOptions = {}): IterableIterator<KeyedEntry> {
    const iterator = this.iterator(options);
    try {
      yield* iterator;
    } finally {
      // A loop does not close an iterator that failed, and no other code has this one.
      iterator.close();
    }
  }

  /** As `scan`, without reading values. */
  *scanMeta(options: IteratorOptions = {}): IterableIterator<KeyedMeta> {
    const iterator = this.iterator({ ...options, values: false });
    try {
      for (const { key, meta, deadline, value } of iterator) {
        yield { key, meta, deadline, tombstone: value === undefined };
      }
    } finally {
      iterator.close();
    }
  }

  #lookUpSync<T>(answer: Answer<T>, key: Uint8Array, now: number | undefined): T {
    return this.#lookUp(answer, key, now, 'disk') as T;
  }

  #lookUp<T>(
    answer: Answer<T>,
    key: Uint8Array,
    now: number | undefined,
    from: ReadFrom,
    latest = false,
  ): MaybePromise<T> {
    this.assertOpen();
    const { version } = this;
    const entry = findEntry(version, key, this.upTo, from);
    const found =
      entry instanceof Promise
        ? this.#answerLater(answer, entry, now, version, from)
        : answer(entry, this.#isLive(entry, now), version, from);
    if (!(found instanceof Promise)) return found;
    const reading = this.underWay.during(() => version.heldDuring(found));
    return latest ? this.#latest(reading, version, answer, copyBytes(key), now, from) : reading;
  }

  /** Looks again if the key may have been written while `version` was read. */
  async #latest<T>(
    reading: Promise<T>,
    { runs }: StoreVersion,
    answer: Answer<T>,
    key: Uint8Array,
    now: number | undefined,
    from: ReadFrom,
  ): Promise<T> {
    const read = await reading;
    this.assertOpen();
    const { version, upTo } = this;
    const isLatest = version.runs === runs && findInMemtables(version, key, hashKey(key), upTo) === ASK_RUNS;
    return isLatest ? read : this.#lookUp(answer, key, now, from, true);
  }

  async #answerLater<T>(
    answer: Answer<T>,
    finding: Promise<FoundEntry | undefined>,
    now: number | undefined,
    version: StoreVersion,
    from: ReadFrom,
  ): Promise<T> {
    const entry = await finding;
    return answer(entry, this.#isLive(entry, now), version, from);
  }

  #isLive(entry: FoundEntry | undefined, now: number | undefined): boolean {
    return entry?.value !== undefined && (entry.deadline === 0 || !isTombstone(entry, now ?? this.clock.now()));
  }
}

const isThere: Answer<boolean> = (_, isLive) => isLive;

const valueOf: Answer<Uint8Array | undefined> = (entry, isLive, version, from) =>
  isLive ? readValue(entry?.value, version, from) : undefined;

const metaOf: Answer<EntryMeta | undefined> = (entry, isLive) => {
  if (entry === undefined || (!isLive && entry.meta.length === 0)) return undefined;
  return { meta: copyBytes(entry.meta), deadline: entry.deadline, tombstone: !isLive };
};

const entryOf: Answer<Entry | undefined> = (entry, isLive, version, from) => {
  if (entry === undefined || (!isLive && entry.meta.length === 0)) return undefined;
  // First, since to read the value may take the memory of the entry.
  const meta = copyBytes(entry.meta);
  const { deadline } = entry;
  const value = isLive ? readValue(entry.value, version, from) : undefined;
  return value instanceof Promise ? value.then((read) => ({ meta, deadline, value: read })) : { meta, deadline, value };
};
