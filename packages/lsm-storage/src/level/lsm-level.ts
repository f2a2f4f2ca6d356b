/**
 * An `abstract-level` database over the engine. Snapshots, seeks, batches and bounds map directly to the engine's own;
 * this module only converts calls and formats.
 */

import { resolve } from 'node:path';
import {
  type AbstractChainedBatch,
  type AbstractDatabaseOptions,
  AbstractIterator,
  type AbstractIteratorOptions,
  AbstractKeyIterator,
  AbstractLevel,
  type AbstractOpenOptions,
  AbstractValueIterator,
  type Transcoder,
} from 'abstract-level';
import { checkPath } from '../core/base/check-arguments.ts';
import type { BatchOperation, KeyedEntry, MaybePromise, StorageEngine, StoreReads } from '../core/index.ts';
import type { Compression } from '../node/compression.ts';
import { openStorage, type OpenStorageOptions } from '../node/open-storage.ts';
import { ChainedBatch, type Operation } from './chained-batch.ts';
import { bytesOf, type Data, type DataFormat, dataOf, keyRangeOf } from './data.ts';
import { ItemReader, type ReaderOptions, readingFrom } from './item-reader.ts';
import { LevelError, levelError, throwLevelError } from './level-error.ts';
import { checkClearOptions, storageOptionsOf } from './level-options.ts';
import { LevelSnapshot, type SnapshotOwner } from './level-snapshot.ts';
import { ReadPacer } from './read-pacer.ts';

/** Level's options together with the engine's. */
export interface LsmLevelOptions<K, V>
  extends AbstractDatabaseOptions<K, V>,
    Omit<OpenStorageOptions, 'createIfMissing' | 'errorIfExists' | 'compression'> {
  /** The engine's option, or a boolean as in `classic-level`: true for zstd, false for none. */
  readonly compression?: Compression | boolean;
}

/** The additional options of iterators, including those over keys or values. */
export interface LsmIteratorOptions<K, V> extends AbstractIteratorOptions<K, V> {
  /** `nextv` stops once keys and values reach this many bytes; default 256 KiB. */
  readonly highWaterMarkBytes?: number;
}

export interface RangeSizeOptions<K> {
  /** The encoding of the bounds. Default: the database's key encoding. */
  readonly keyEncoding?: string | Transcoder.PartialEncoder<K>;
}

/** The read options that `abstract-level` passes to its implementations. */
interface ReadOptions {
  readonly valueEncoding: DataFormat;
  readonly snapshot?: LevelSnapshot | undefined;
}

type OpenOptions = AbstractOpenOptions &
  Omit<OpenStorageOptions, 'compression'> &
  Pick<LsmLevelOptions<unknown, unknown>, 'compression'>;

/** The options of all three kinds of iterators. Bounds are encoded, and each encoding is the name of a format. */
interface IteratorOptions extends ReaderOptions {
  readonly keyEncoding: DataFormat;
  readonly valueEncoding: DataFormat;
  readonly keys?: boolean;
  readonly values?: boolean;
}

interface ClearOptions extends ReaderOptions {
  /** Negative for no limit. */
  readonly limit: number;
}

const MANIFEST = {
  encodings: { buffer: true, utf8: true, view: true },
  has: true,
  getSync: true,
  createIfMissing: true,
  errorIfExists: true,
  implicitSnapshots: true,
  explicitSnapshots: true,
  permanence: true,
  seek: true,
  additionalMethods: { approximateSize: true, compactRange: true },
  signals: { iterators: true },
};

const NO_BYTES: Uint8Array = new Uint8Array(0);

/** The number of keys per batch when `clear` has a limit or a snapshot. */
const KEYS_PER_BATCH = 10_000;

export class LsmLevel<KDefault = string, VDefault = string> extends AbstractLevel<Data, KDefault, VDefault> {
  readonly #location: string;
  /** The location as an absolute path. It is resolved once, because the working directory may change before the database is reopened. */
  readonly #directory: string;
  readonly #pacer = new ReadPacer();
  /** Running calls that `close` waits for, because closing the engine would cancel them. */
  readonly #longCalls = new Set<Promise<void>>();
  #engine: StorageEngine | undefined;

  /** Starts opening the database without a call of `open`, as Level's databases do. `location` is the directory of the store. */
  constructor(location: string, options?: LsmLevelOptions<KDefault, VDefault>) {
    // Check the location before `super`, which schedules an open that would run even if this constructor throws.
    attempt(() => checkPath('the location', location));
    super(MANIFEST, options);
    this.#location = location;
    this.#directory = resolve(location);
  }

  get location(): string {
    return this.#location;
  }

  /**
   * The underlying engine, for features that Level lacks. Throws `LEVEL_DATABASE_NOT_OPEN` unless the database is open.
   */
  get engine(): StorageEngine {
    if (this.#engine === undefined) throw new LevelError('LEVEL_DATABASE_NOT_OPEN', 'Database is not open');
    return this.#engine;
  }

  /** Estimates the bytes on disk of the entries from `start` up to `end`. Unflushed writes are not counted. */
  async approximateSize<K = KDefault>(start: K, end: K, options?: RangeSizeOptions<K>): Promise<number> {
    if (this.status === 'opening') return this.deferAsync(() => this.approximateSize(start, end, options));
    const { engine } = this;
    const range = keyRangeOf({ gte: this.#bound(start, options), lt: this.#bound(end, options) });
    return this.#paced(range === undefined ? 0 : attempt(() => engine.approximateBytes(range.from, range.to)));
  }

  /** Compacts the entries from `start` to `end`, which frees the space of deleted and overwritten ones. */
  async compactRange<K = KDefault>(start: K, end: K, options?: RangeSizeOptions<K>): Promise<void> {
    if (this.status === 'opening') return this.deferAsync(() => this.compactRange(start, end, options));
    const { engine } = this;
    const range = keyRangeOf({ gte: this.#bound(start, options), lte: this.#bound(end, options) });
    if (range !== undefined)
      await this.#beforeClosing(engine.compactRange(range.from, range.to).catch(throwLevelError));
  }

  protected async _open(options: OpenOptions): Promise<void> {
    const hasHook = Reflect.get(this.hooks.postopen, 'noop') === false;
    const others = attempt(() => storageOptionsOf(options, hasHook));
    const { compression = true } = options;
    const named = typeof compression !== 'boolean' ? compression : compression ? 'zstd' : 'none';
    this.#engine = await openStorage(this.#directory, { ...others, compression: named }).catch(throwLevelError);
  }

  protected async _close(): Promise<void> {
    await Promise.allSettled([...this.#longCalls, this.#pacer.turn]);
    const engine = this.#engine;
    this.#engine = undefined;
    await engine?.close().catch(throwLevelError);
  }

  protected _get(key: Data, options: ReadOptions): MaybePromise<Data | undefined> {
    const value = attempt(() => this.#readsOf(options).get(bytesOf(key)));
    if (value instanceof Promise) return value.then((read) => found(read, options), throwLevelError);
    return this.#paced(found(value, options), 1, value?.length);
  }

  protected _getSync(key: Data, options: ReadOptions): Data | undefined {
    return found(
      attempt(() => this.#readsOf(options).getSync(bytesOf(key))),
      options,
    );
  }

  protected _getMany(keys: readonly Data[], options: ReadOptions): MaybePromise<(Data | undefined)[]> {
    const values = attempt(() => this.#readsOf(options).getMany(keys.map(bytesOf)));
    const all = (read: Awaited<typeof values>): (Data | undefined)[] => read.map((value) => found(value, options));
    if (values instanceof Promise) return values.then(all, throwLevelError);
    return this.#paced(
      all(values),
      keys.length,
      values.reduce((bytes, value) => bytes + (value?.length ?? 0), 0),
    );
  }

  protected _has(key: Data, options: ReadOptions): MaybePromise<boolean> {
    const there = attempt(() => this.#readsOf(options).has(bytesOf(key)));
    return there instanceof Promise ? there.catch(throwLevelError) : this.#paced(there);
  }

  protected _hasMany(keys: readonly Data[], options: ReadOptions): Promise<boolean[]> {
    return Promise.all(keys.map(async (key) => this._has(key, options)));
  }

  protected _put(key: Data, value: Data): Promise<void> {
    return this.engine.put(bytesOf(key), bytesOf(value)).catch(throwLevelError);
  }

  protected _del(key: Data): Promise<void> {
    return this.engine.delete(bytesOf(key)).catch(throwLevelError);
  }

  protected _batch(operations: readonly Operation[], _options?: object): Promise<void> {
    return this.engine.batch(operations.map(writeOf)).catch(throwLevelError);
  }

  protected _chainedBatch(): AbstractChainedBatch<this, KDefault, VDefault> {
    return new ChainedBatch(this, (operations, options) => this._batch(operations, options));
  }

  /** Writes one range tombstone. With a limit or a snapshot, deletes in batches instead. */
  protected async _clear(options: ClearOptions): Promise<void> {
    attempt(() => checkClearOptions(options));
    if (options.limit >= 0 || options.snapshot !== undefined) return this.#beforeClosing(this.#clearOneByOne(options));
    const range = keyRangeOf(options);
    if (range !== undefined) await this.engine.deleteRange(range.from, range.to).catch(throwLevelError);
  }

  protected _snapshot(options: SnapshotOwner): LevelSnapshot {
    return new LevelSnapshot(this.engine.snapshot(), options);
  }

  protected _iterator(options: IteratorOptions): AbstractIterator<this, Data, Data> {
    const { keys, values, keyEncoding, valueEncoding } = options;
    const itemOf = ({ key, value }: KeyedEntry): [Data | undefined, Data | undefined] => [
      keys === false ? undefined : dataOf(key, keyEncoding),
      values === false ? undefined : dataOf(value ?? NO_BYTES, valueEncoding),
    ];
    const iterator = new AbstractIterator<this, Data, Data>(this, options as object);
    return readingFrom(new ItemReader(this.engine, this.#pacer, options, values !== false, itemOf), iterator);
  }

  protected _keys(options: IteratorOptions): AbstractKeyIterator<this, Data> {
    const itemOf = ({ key }: KeyedEntry): Data => dataOf(key, options.keyEncoding);
    const iterator = new AbstractKeyIterator<this, Data>(this, options as object);
    return readingFrom(new ItemReader(this.engine, this.#pacer, options, false, itemOf), iterator);
  }

  protected _values(options: IteratorOptions): AbstractValueIterator<this, Data, Data> {
    const itemOf = ({ value }: KeyedEntry): Data => dataOf(value ?? NO_BYTES, options.valueEncoding);
    const iterator = new AbstractValueIterator<this, Data, Data>(this, options as object);
    return readingFrom(new ItemReader(this.engine, this.#pacer, options, true, itemOf), iterator);
  }

  async #clearOneByOne(options: ClearOptions): Promise<void> {
    const { engine } = this;
    const reader = new ItemReader(engine, this.#pacer, options, false, ({ key }) => key);
    try {
      for (let left = options.limit < 0 ? Infinity : options.limit; left > 0;) {
        const keys = await reader.nextv(Math.min(left, KEYS_PER_BATCH));
        if (keys.length === 0) break;
        await engine.batch(keys.map((key) => ({ type: 'delete', key }))).catch(throwLevelError);
        left -= keys.length;
      }
    } finally {
      reader.close();
    }
  }

  /** Makes `close` wait for the call. */
  async #beforeClosing(call: Promise<void>): Promise<void> {
    this.#longCalls.add(call);
    try {
      await call;
    } finally {
      this.#longCalls.delete(call);
    }
  }

  #paced<T>(result: T, lookups = 1, bytes = 0): MaybePromise<T> {
    this.#pacer.count(lookups, bytes);
    return this.#pacer.deliver(result);
  }

  #readsOf({ snapshot }: { readonly snapshot?: LevelSnapshot | undefined }): StoreReads {
    return snapshot === undefined ? this.engine : snapshot.reads;
  }

  #bound<K>(key: K, options: RangeSizeOptions<K> | undefined): Data {
    if (key === undefined || key === null) throw new LevelError('LEVEL_INVALID_KEY', 'Key cannot be null or undefined');
    const { keyEncoding } = options ?? {};
    if (keyEncoding === undefined) return this.keyEncoding().encode(key as never);
    return this.keyEncoding(keyEncoding as Transcoder.MixedEncoding<K, Data, K>).encode(key);
  }
}

function attempt<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw levelError(error);
  }
}

function found(value: Uint8Array | undefined, { valueEncoding }: ReadOptions): Data | undefined {
  return value === undefined ? undefined : dataOf(value, valueEncoding);
}

function writeOf(operation: Operation): BatchOperation {
  const key = bytesOf(operation.key);
  return operation.type === 'put' ? { type: 'put', key, value: bytesOf(operation.value) } : { type: 'delete', key };
}
