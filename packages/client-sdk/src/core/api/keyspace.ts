/** A keyspace as a map from keys to values of one type. */
import { type LockOptions, Locks } from '../locks/acquire.ts';
import type { Lock } from '../locks/held-lock.ts';
import {
  type BatchOperation,
  type BatchOptions,
  type BatchResult,
  calledNow,
  checkedOperation,
  checkedPair,
  type CopiedWrite,
  isAsync,
  type Many,
  orderOf,
  resultsOf,
  settleAll,
  writeAll,
} from '../operations/batch.ts';
import { type Change, type ChangesOptions, changesOf } from '../operations/prefix-watch.ts';
import { type Entry, EntryReader, valueIn, type WatchedEntry } from '../operations/entry-reader.ts';
import { fetchedPage } from '../operations/fetched-page.ts';
import { type IncrementOptions, toIncrement } from '../operations/increment.ts';
import type { Run } from '../operations/keyspace-call.ts';
import { type FetchedPage, ScanWalk } from '../operations/scan-walk.ts';
import {
  type PageOptions,
  type ScanEntry,
  scanMessage,
  type ScanOptions,
  type ScanPage,
  withCursorAdvice,
} from '../operations/scan.ts';
import { stoppable } from '../operations/stoppable.ts';
import { touch, type TouchOptions } from '../operations/touch.ts';
import type { CurrentValue, UpdateResult } from '../operations/update.ts';
import type { SiblingsAnswer, VersionedValue } from '../operations/verdict.ts';
import type { WatchOptions } from '../operations/watch.ts';
import { asKvError, atCaller, KvError, type Outcome } from '../values/errors.ts';
import { withoutDate } from '../values/expiry.ts';
import { encodeKey, type Key, ownKey } from '../values/key.ts';
import { KeyspaceValues, type MaybePromise, type StoredValue, type Updated } from '../values/keyspace-values.ts';
import { checkFunction, checkOptions, optionNames, refuseBuiltIn } from '../values/option-names.ts';
import { type DeleteOptions, oneOfMany, type ReadOptions, type SetOptions } from '../values/options.ts';
import type { WriteResult } from '../values/receipt.ts';
import type { Remove } from '../values/remove.ts';
import type { SiblingsEntry } from '../values/siblings.ts';
import type { EncodedValue } from '../values/value.ts';
import { AtomicChange } from './atomic-change.ts';
import { getAtomically, type GetManyOptions } from './atomic-read.ts';
import { asOneOfMany, asStep, atOnceIn, maxPagedReads, stepsOfKeyspace } from './call-steps.ts';
import { type ClusterView, PreparedCalls, viewForLocks } from './calls.ts';
import type { KeyspaceOptions, UpdateOptions } from './keyspace-options.ts';

/** An option of `has` for the adapters, which are bundled with another copy of this class. */
export const onFound: unique symbol = Symbol.for('kv.onFound');
export interface HasOptions extends ReadOptions {
  /** Gets the version and the content type of the key's newest value. */
  readonly [onFound]?: (newest: Pick<VersionedValue, 'version' | 'contentType'>) => void;
}

/** The property of a keyspace that opens it again without its options. */
export const withoutSchema: symbol = Symbol.for('kv.withoutSchema');

/** @typeParam ListedKey the type of the keys that `scan`, `scanPage` and `changes` return: `string` if all keys are text */
export class Keyspace<Value = unknown, Input = Value, ListedKey extends Key = Key> {
  readonly name: string;
  readonly #cluster: ClusterView;
  readonly #calls: PreparedCalls;
  readonly #values: KeyspaceValues<Value>;
  readonly #reader: EntryReader<Value>;

  constructor(cluster: ClusterView, name: string, options: KeyspaceOptions<Value> = {}) {
    checkOptions(options, optionNames.keyspace);
    this.#cluster = cluster;
    this.#calls = new PreparedCalls(cluster, name);
    Object.defineProperty(this, stepsOfKeyspace, { value: this.#calls });
    Object.defineProperty(this, withoutSchema, { value: () => new Keyspace(cluster, name) });
    this.name = name;
    this.#values = new KeyspaceValues(options);
    this.#reader = new EntryReader(this.#values, options.resolve, cluster.dateOffsetMs);
  }

  /**
   * Returns the value, or undefined if the key has no value.
   * @throws KvError `SIBLINGS` if there are several and the keyspace has no `resolve`, `RESOLVE` if that function threw
   */
  async get(key: Key, options: ReadOptions = {}): Promise<Value | undefined> {
    return valueIn(await this.#toGet(key, options)());
  }

  /**
   * Returns the value with its version and the answer of each replica. A value that was resolved from siblings has the
   * version and content type of the newest.
   * @throws KvError as `get`
   */
  async getEntry(key: Key, options: ReadOptions = {}): Promise<Entry<Value>> {
    return await this.#toGet(key, options)();
  }

  /**
   * In a keyspace with siblings: returns all values of the key that no later write has replaced.
   * @throws KvError `NOT_SUPPORTED` in any other keyspace
   */
  async getSiblings(key: Key, options: ReadOptions = {}): Promise<SiblingsEntry<Value>> {
    return await this.#calls.read('getSiblings', { key, options }, () => {
      const bytes = encodeKey(key);
      return async (call) => {
        if (call.conflict !== 'siblings') {
          throw new KvError('NOT_SUPPORTED', `keyspace ${this.name} has no siblings: the last write wins`);
        }
        const { version: _, ...entry } = await this.#reader.siblingsOf(key, await call.readSiblings(bytes, options));
        return entry;
      };
    })();
  }

  /** Returns true if the key has a value. It fetches the value only in a keyspace with siblings. */
  async has(key: Key, options: ReadOptions = {}): Promise<boolean> {
    return await this.#calls.read('has', { key, options }, () => {
      const bytes = encodeKey(key);
      return async (call) => {
        const newest = await (call.conflict === 'siblings'
          ? call.readSiblings(bytes, options).then(({ siblings }) => siblings.at(-1))
          : call.read(bytes, options, 'version').then((answer) => answer.found && answer));
        if (newest) (options as HasOptions)[onFound]?.(newest);
        return !!newest;
      };
    })();
  }

  /**
   * Writes a value, in a strong keyspace also under a condition. In a keyspace with siblings it replaces the values that were read with
   * `context`, and keeps all others.
   * @throws KvError `WRITE_UNKNOWN` when it may have been stored nevertheless, `CONFLICT` when the condition does not hold
   */
  async set(key: Key, value: Input, options: SetOptions = {}): Promise<WriteResult> {
    return await this.#toSet(key, (contentType) => this.#values.encode(value, contentType), options)();
  }

  /**
   * Removes the value, if there is one. In a strong keyspace the deletion may have a condition.
   * @throws KvError `WRITE_UNKNOWN` when it may have been removed nevertheless, `CONFLICT` when the condition does not hold
   */
  async delete(key: Key, options: DeleteOptions = {}): Promise<WriteResult> {
    return await this.#toDelete(key, options)();
  }

  /**
   * Gives the value a new time to live, counted from now, and a new version. Returns true if there is a value. A
   * concurrent write wins over the touch. In a strong keyspace it takes a condition, as `set` does.
   * @throws KvError as `set`; `NOT_SUPPORTED` in a keyspace with siblings, `INVALID_TTL` if the value would lose its deadline
   *   without `ttlMs: 0`
   */
  async touch(key: Key, options: TouchOptions = {}): Promise<boolean> {
    return await this.#calls.write('touch', { key, options }, (bytes) => {
      const own = { ...withoutDate(options) };
      return (call) => touch(call, bytes, own);
    })();
  }

  /**
   * Reads the value, calls `change` with it, and writes the result. If the key has no value, the argument is `undefined`, and
   * that result changes nothing. The result `remove` deletes the key. If `change` throws, nothing is changed.
   *
   * In a strong keyspace, a concurrent write makes it call `change` again with the new value. With a condition it
   * throws `CONFLICT` instead. In a keyspace with siblings, it resolves them first, and the result replaces them all.
   * Concurrent writes become siblings of the result.
   * @throws KvError `NOT_SUPPORTED` in any other keyspace, `TIMEOUT` if other writers won until the deadline,
   *   `SIBLINGS` and `RESOLVE` as `get`, `WRITE_UNKNOWN` if the last write may have been made, `SCHEMA` if a change reads back altered,
   *   `INVALID_VALUE` if `change` returns `undefined` for a key with a value
   */
  async update(
    key: Key,
    change: (current: Value | undefined) => Input | Remove | undefined | Promise<Input | Remove | undefined>,
    options: UpdateOptions = {},
  ): Promise<UpdateResult<Value>> {
    let thrown: unknown;
    const noted = async (current: Value | undefined): Promise<unknown> => {
      try {
        return await change(current);
      } catch (error) {
        thrown = error;
        throw error;
      }
    };
    try {
      checkFunction('the second argument', change);
      return await this.#update(key, noted, options);
    } catch (error) {
      throw error === thrown ? error : atCaller(error, 'rejected');
    }
  }

  /**
   * In a strong keyspace: adds to the key's number, exactly once. A key without a value counts as 0.
   * Returns the sum that this call made, even after a retry. It needs no read, unless a schema must check the sum.
   * @throws KvError `NOT_SUPPORTED` in any other keyspace, `CONFLICT` if the value is not a number or the sum is out of
   *   bounds, `WRITE_UNKNOWN` if it may have been added, `SUM_UNKNOWN` if it was added but the sum is unknown,
   *   `SCHEMA` if the schema refuses the sum
   */
  async increment(key: Key, by = 1, options: IncrementOptions = {}): Promise<number> {
    const take = (bytes: Uint8Array) => toIncrement(bytes, by, options, this.#values);
    return await this.#calls.write('increment', { key, options }, take)();
  }

  /** In a strong keyspace: begins a change of several keys, all or none. Nothing is sent before its `commit`. */
  atomic(): AtomicChange<Input> {
    return new AtomicChange(this.#calls, this.#values);
  }

  /**
   * Reads many keys at once, and returns an outcome for each, in their order. Unless `atomic` is set, the reads are
   * independent: one failure does not affect the others, and there is no snapshot. With `values: true` it returns the
   * values themselves, and undefined for keys without one.
   * @throws KvError `SOME_FAILED` with `values: true`; as `get` with `atomic: true`
   */
  getMany(keys: readonly Key[], options: GetManyOptions & { readonly values: true }): Promise<(Value | undefined)[]>;
  getMany(
    keys: readonly Key[],
    options?: GetManyOptions & { readonly values?: false | undefined },
  ): Promise<Outcome<Entry<Value>>[]>;
  async getMany(
    keys: readonly Key[],
    given?: GetManyOptions & { readonly values?: boolean | undefined },
  ): Promise<Outcome<Entry<Value>>[] | (Value | undefined)[]> {
    refuseBuiltIn(given);
    const { values = false, atomic = false, ...options } = given ?? {};
    const ofEach = asOneOfMany(options);
    const outcomes = await (atomic
      ? getAtomically(this.#calls, this.#reader, keys, options)
      : settleAll(keys, (key) => this.#toGet(key, ofEach), atOnceIn(this, maxPagedReads)));
    return values ? resultsOf(outcomes, keys, false).map(valueIn) : outcomes;
  }

  /**
   * Stores many values, from `[key, value]` pairs or a Map. The writes are independent, not a transaction. An async
   * iterable is read only as fast as its values are written. If it throws, the call throws the same error, with a
   * `writeError` if writes failed too. It keeps a result for each pair, so use `bulkLoad` for millions.
   * @throws KvError `SOME_FAILED` once all writes have ended, with their `outcomes`; it is safe to retry them all
   */
  async setMany(entries: Many<readonly [Key, Input]>, options: SetOptions = {}): Promise<WriteResult[]> {
    return await this.#writeAll(entries, options, (entry, each) => {
      const [given, value] = checkedPair(entry);
      const key = ownKey(given);
      const encode = calledNow(() => this.#values.encode(value, each.contentType));
      return { key, take: () => this.#toSet(key, encode, each) };
    });
  }

  /** Removes many values. @throws KvError as `setMany` */
  async deleteMany(keys: Many<Key>, options: DeleteOptions = {}): Promise<WriteResult[]> {
    // Refuse a string, which TypeScript accepts as an iterable of one-character keys.
    if (typeof keys === 'string') throw new KvError('KEY_INVALID', 'the keys of deleteMany must be a list, got text');
    return await this.#writeAll(keys, options, (given, each) => {
      const key = ownKey(given);
      return { key, take: () => this.#toDelete(key, each) };
    });
  }

  /**
   * Runs many operations at once, and returns an outcome for each, in their order. It is not a transaction: some may
   * succeed and others fail. The operations of one key run in their order, also after one of them has failed.
   */
  async batch(
    operations: readonly BatchOperation<Input>[],
    options: BatchOptions = {},
  ): Promise<Outcome<BatchResult<Value>>[]> {
    checkOptions(options);
    return await settleAll(
      operations,
      (operation) => this.#toRun(operation, options),
      atOnceIn(this, maxPagedReads),
      orderOf(operations),
    );
  }

  /**
   * Iterates over keys and their values, in the given `order` or else partition by partition. A key that exists
   * throughout the scan appears exactly once. There is no snapshot, so keys that are written meanwhile may or may not
   * appear.
   * @throws KvError during the iteration
   */
  scan(
    options: ScanOptions & { readonly values: false },
  ): AsyncGenerator<ScanEntry<undefined, ListedKey>, void, undefined>;
  scan(options?: ScanOptions): AsyncGenerator<ScanEntry<Value, ListedKey>, void, undefined>;
  scan(options?: ScanOptions): AsyncGenerator<ScanEntry<Value | undefined>, void, undefined> {
    const { limit, pageSize, cursor: given, ...rest } = options ?? {};
    const fetch = (pageLimit: number, cursor = given): Promise<FetchedPage<Value | undefined>> => {
      refuseBuiltIn(options);
      return this.#fetchPage({ ...rest, limit: pageLimit, cursor });
    };
    return new ScanWalk(fetch, { limit, pageSize });
  }

  /**
   * Iterates over the states of a key: the present entry, and then newer ones, deletion and expiry included. States may be skipped,
   * but the newest arrives, and never an older one after a newer one. While the cluster is unavailable, the watch waits.
   * If a value cannot be decoded, reading the `value` of its entry throws, and the watch goes on.
   * @throws KvError during the iteration: `ABORTED`, `CLOSED`, and as `get` if no retry can help
   */
  watch(key: Key, options: WatchOptions = {}): AsyncGenerator<WatchedEntry<Value>, void, undefined> {
    return stoppable((follow) => {
      checkOptions(options, optionNames.watch);
      const states = this.#cluster
        .watchesIn(this.name)
        .states(encodeKey(key), { ...options, signal: follow(options.signal) });
      return this.#reader.watchedEntries(key, states, options.onUnreadable);
    });
  }

  /**
   * Iterates over the changes of all keys with a prefix, in a keyspace with `changesKeptMs`. Without a cursor it lists the present keys
   * first, and then says `synced`. For each key it promises what `watch` does, but a state may be repeated. If changes may be missing, it
   * says `reset` and lists the keys again.
   * @throws KvError during the iteration: `CHANGES_NOT_KEPT`, `INVALID_CURSOR`, and as `watch`
   */
  changes(
    options: ChangesOptions & { readonly values: false },
  ): AsyncGenerator<Change<undefined, ListedKey>, void, undefined>;
  changes(options?: ChangesOptions): AsyncGenerator<Change<Value, ListedKey>, void, undefined>;
  changes(options: ChangesOptions = {}): AsyncGenerator<Change<Value | undefined>, void, undefined> {
    return stoppable((follow) => {
      checkOptions(options, optionNames.changes);
      return changesOf(this.#cluster.watching, this.name, this.#reader, { ...options, signal: follow(options.signal) });
    });
  }

  /**
   * Returns one page of a scan, and a cursor from which any client can continue.
   * @throws KvError
   */
  scanPage(options: PageOptions & { readonly values: false }): Promise<ScanPage<undefined, ListedKey>>;
  scanPage(options?: PageOptions): Promise<ScanPage<Value, ListedKey>>;
  async scanPage(options: PageOptions = {}): Promise<ScanPage<Value | undefined>> {
    const page = await this.#fetchPage(options);
    return { entries: await page.entries(0, page.count), cursor: page.cursor };
  }

  /**
   * In a strong keyspace: waits until the key has no value, and holds it as a lock that renews itself. It is not reentrant.
   * @throws KvError `ABORTED`, `TIMEOUT`, `CLOSED`, `NOT_SUPPORTED`, and as `set` if no retry can help
   */
  async lock(name: Key, options: LockOptions = {}): Promise<Lock> {
    return (await this.#locks().acquire(name, options, true)) as Lock;
  }

  /** Like {@link lock}, but returns undefined if somebody holds the lock. */
  async tryLock(name: Key, options: LockOptions = {}): Promise<Lock | undefined> {
    return await this.#locks().acquire(name, options, false);
  }

  /** The writes of a list are all in flight from the start. Those of a stream begin later, as steps. */
  #writeAll<Item>(
    items: Many<Item>,
    options: SetOptions,
    copy: (item: Item, options: SetOptions) => CopiedWrite,
  ): Promise<WriteResult[]> {
    const ofEach = isAsync(items) ? asStep(options) : asOneOfMany(options);
    const write = (): Promise<WriteResult[]> => writeAll(items, (item) => copy(item, ofEach), atOnceIn(this));
    return isAsync(items) ? this.#calls.asOneCall(write) : write();
  }

  #locks(): Locks {
    return new Locks(
      new Keyspace<Uint8Array>(viewForLocks(this.#cluster), this.name, { raw: true }),
      this.#cluster.locking,
    );
  }

  async #fetchPage(options: PageOptions): Promise<FetchedPage<Value | undefined>> {
    const answer = await this.#calls.read('scan', { options }, () => {
      const message = scanMessage(options);
      return async (call) => {
        const hasSiblings = call.conflict === 'siblings';
        return { reply: await call.scan(message, options).catch(withCursorAdvice), hasSiblings };
      };
    })();
    return fetchedPage(answer, options, this.#reader, this.#cluster);
  }

  #toGet(key: Key, options: ReadOptions): () => Promise<Entry<Value>> {
    return this.#calls.read('get', { key, options }, () => {
      const bytes = encodeKey(key);
      return (call) => {
        const { conflict, mode } = call.rules;
        return conflict === 'siblings'
          ? call.readSiblings(bytes, options).then((answer) => this.#reader.resolvedOf(key, answer))
          : call.readDecoded(bytes, options, (answer) => this.#reader.entryOf(key, answer, mode));
      };
    });
  }

  #toSet(
    key: Key,
    encode: (contentType: string | undefined) => MaybePromise<EncodedValue>,
    options: SetOptions,
  ): () => Promise<WriteResult> {
    return this.#calls.write('set', { key, options }, (bytes) => {
      const own = withoutDate(options);
      const taken = encode(options.contentType);
      return taken instanceof Promise
        ? taken.then((encoded) => writing(bytes, encoded, own))
        : writing(bytes, taken, own);
    });
  }

  #toDelete(key: Key, options: DeleteOptions): () => Promise<WriteResult> {
    return this.#calls.write('delete', { key, options }, (bytes) => writing(bytes, undefined, options));
  }

  #toRun(operation: BatchOperation<Input>, shared: BatchOptions): () => Promise<BatchResult<Value>> {
    const { type, key, ...rest } = checkedOperation(operation);
    const { value, ...own } = { value: undefined, ...rest };
    const options = { ...shared, ...own, [oneOfMany]: true };
    if (type === 'get') {
      const get = this.#toGet(key, options);
      return async () => ({ type, entry: await get() });
    }
    const write =
      type === 'delete'
        ? this.#toDelete(key, options)
        : this.#toSet(key, (contentType) => this.#values.encode(value, contentType), options);
    return async () => {
      try {
        return { type, ...(await write()) };
      } catch (error) {
        throw asKvError(error, 'unknown');
      }
    };
  }

  async #update(
    key: Key,
    change: (current: Value | undefined) => Promise<unknown>,
    options: UpdateOptions,
  ): Promise<UpdateResult<Value>> {
    let updated: Updated<Value> = {};
    const changed = async (read: () => MaybePromise<Value | undefined>, from: readonly StoredValue[]) => {
      updated = await this.#values.update(change, read, from, options.contentType);
      return updated.encoded;
    };
    const ofValue = (current: CurrentValue): Promise<EncodedValue | undefined> =>
      changed(() => current && this.#values.decode(key, current), current ? [current] : []);
    const ofSiblings = (read: SiblingsAnswer): Promise<EncodedValue | undefined> =>
      changed(async () => valueIn(await this.#reader.resolvedOf(key, read)), read.siblings);
    const result = await this.#calls.write('update', { key, options }, (bytes) => {
      const job = { key: bytes, options: withoutDate(options) };
      return (call) =>
        call.conflict === 'siblings'
          ? call.updateSiblings({ ...job, next: ofSiblings })
          : call.update({ ...job, next: ofValue });
    })();
    return withValue(result, updated);
  }
}

/**
 * Adds `value` to the result of an update. The property is not enumerable, because programs log the result, send it as JSON and compare it
 * in tests, and a value may be secret or contain a bigint. A program that assigns its own value gets an ordinary property.
 */
function withValue<Value>(result: Omit<UpdateResult, 'value'>, { value, parse }: Updated<Value>): UpdateResult<Value> {
  return Object.defineProperty(result, 'value', {
    get: () => (parse ? (value ??= parse()) : value),
    set: (given: unknown) => Object.defineProperty(result, 'value', { value: given, writable: true, enumerable: true }),
    configurable: true,
  });
}

/**
 * This is a separate function, because a closure created inside the method would keep the caller's original value in memory as well as the
 * encoded one.
 */
function writing(key: Uint8Array, value: EncodedValue | undefined, options: SetOptions): Run<WriteResult> {
  return (call) => call.write(key, value, options);
}
