/** A keyspace as a map from keys to values of one type. */
import { toBase64url } from './base64url.ts';
import {
  type BatchOperation,
  type BatchResult,
  calledNow,
  type Many,
  type Outcome,
  resultsOf,
  settleAll,
  writeAll,
} from './batch.ts';
import type { ClusterView } from './cluster.ts';
import { type Entry, EntryReader } from './entry-reader.ts';
import { asKvError, atCaller, KvError } from './errors.ts';
import { encodeKey, type Key, ownKey } from './key.ts';
import { increment, type IncrementOptions } from './increment.ts';
import { KeyspaceValues, type MaybePromise, type ValueOptions } from './keyspace-values.ts';
import { checkOptions, optionNames } from './option-names.ts';
import type { CallOptions, Conditions, DeleteOptions, ReadOptions, SetOptions } from './options.ts';
import { PreparedCalls, type Run } from './prepared-calls.ts';
import type { Receipt, WriteResult } from './receipt.ts';
import {
  describedEntry,
  type PageOptions,
  type ScanEntry,
  scanMessage,
  type ScanOptions,
  type ScanPage,
} from './scan.ts';
import { type FetchedPage, ScanWalk } from './scan-walk.ts';
import type { Resolve, SiblingsEntry } from './siblings.ts';
import { touch, type TouchOptions } from './touch.ts';
import type { CurrentValue } from './update.ts';
import type { EncodedValue } from './value.ts';
import type { SiblingsAnswer } from './verdict.ts';

export interface UpdateOptions extends Pick<CallOptions, 'timeoutMs' | 'signal'>, Conditions {
  /** How long the value lives, in milliseconds from now; 0: for ever. Default: as long as the value before it would have. */
  readonly ttlMs?: number | undefined;
  /** Stored with the value. Default: by the kind of the value, bytes, text or JSON. */
  readonly contentType?: string | undefined;
}

export interface UpdateResult {
  /** `unchanged`: the key had no value, and was to have none. */
  readonly outcome: 'applied' | 'unchanged';
  /** The version that was written. If `unchanged`: the version that means "still has no value", or undefined with siblings. */
  readonly version: string | undefined;
  readonly receipt: Receipt;
}

export interface KeyspaceOptions<Value> extends ValueOptions<Value> {
  /**
   * In a keyspace with siblings: merges several values into one. Without it, a read that finds several values throws `SIBLINGS`.
   */
  readonly resolve?: Resolve<Value> | undefined;
}

export class Keyspace<Value = unknown, Input = Value> {
  readonly name: string;
  readonly #cluster: ClusterView;
  readonly #calls: PreparedCalls;
  readonly #values: KeyspaceValues<Value>;
  readonly #reader: EntryReader<Value>;

  constructor(cluster: ClusterView, name: string, options: KeyspaceOptions<Value> = {}) {
    checkOptions(options, optionNames.keyspace);
    this.#cluster = cluster;
    this.#calls = new PreparedCalls(cluster, name);
    this.name = name;
    this.#values = new KeyspaceValues(options);
    this.#reader = new EntryReader(this.#values, options.resolve);
  }

  /**
   * The value, or undefined where there is none.
   * @throws KvError `SIBLINGS` when there are several and the keyspace has no `resolve`, `RESOLVE` when that threw
   */
  async get(key: Key, options: ReadOptions = {}): Promise<Value | undefined> {
    return valueIn(await this.#toGet(key, options)());
  }

  /**
   * The value with its version and what each replica said. Of a value that was resolved from several, version and content
   * type are those of the newest.
   * @throws KvError as `get`
   */
  async getEntry(key: Key, options: ReadOptions = {}): Promise<Entry<Value>> {
    return await this.#toGet(key, options)();
  }

  /**
   * All values that the key has in a keyspace with siblings: those that no later write had read.
   * @throws KvError `NOT_SUPPORTED` in any other keyspace
   */
  async getSiblings(key: Key, options: ReadOptions = {}): Promise<SiblingsEntry<Value>> {
    return await this.#calls.read('getSiblings', options, () => {
      const bytes = encodeKey(key);
      return async (inside) => {
        if (inside.conflict !== 'siblings') {
          throw new KvError('NOT_SUPPORTED', `keyspace ${this.name} has no siblings: of two writes the later one wins`);
        }
        const { version: _, ...entry } = await this.#reader.siblingsOf(key, await inside.readSiblings(bytes, options));
        return entry;
      };
    })();
  }

  /** Whether the key has a value. Its bytes stay where they are, except in a keyspace with siblings. */
  async has(key: Key, options: ReadOptions = {}): Promise<boolean> {
    return await this.#calls.read('has', options, () => {
      const bytes = encodeKey(key);
      return (inside) =>
        inside.conflict === 'siblings'
          ? inside.readSiblings(bytes, options).then(({ siblings }) => siblings.length > 0)
          : inside.read(bytes, options, 'version').then(({ found }) => found);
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
   * Removes the value, if there is one, or in a strong keyspace under a condition.
   * @throws KvError `WRITE_UNKNOWN` when it may have been removed nevertheless, `CONFLICT` when the condition does not hold
   */
  async delete(key: Key, options: DeleteOptions = {}): Promise<WriteResult> {
    return await this.#toDelete(key, options)();
  }

  /**
   * Gives the value a new time to live, counted from now, and returns whether there is a value. The value gets a new version. If somebody
   * writes at the same time, that write wins. In a strong keyspace it takes a condition, as `set` does.
   * @throws KvError as `set`; `NOT_SUPPORTED` in a keyspace with siblings
   */
  async touch(key: Key, options: TouchOptions = {}): Promise<boolean> {
    return await this.#calls.write('touch', { key, options }, (bytes) => (inside) => touch(inside, bytes, options))();
  }

  /**
   * Reads the value, calls `change` with it, and writes the result. `undefined` means "no value", as the argument and as the result.
   * If `change` throws, nothing is changed. In a strong keyspace: if another client writes meanwhile, `change` is called again with the
   * new value, unless the call has a condition: then it throws `CONFLICT`. In a keyspace with siblings: several values are resolved first, and the result replaces all of them. Values that others
   * write meanwhile are kept beside it.
   * @throws KvError `NOT_SUPPORTED` in any other keyspace, `TIMEOUT` when others came between until the deadline,
   * `SIBLINGS` and `RESOLVE` as `get`, `WRITE_UNKNOWN` when the last write may have been made nevertheless
   */
  async update(
    key: Key,
    change: (current: Value | undefined) => Input | undefined | Promise<Input | undefined>,
    options: UpdateOptions = {},
  ): Promise<UpdateResult> {
    let thrown: unknown;
    const noted = async (current: Value | undefined): Promise<Input | undefined> => {
      try {
        return await change(current);
      } catch (error) {
        thrown = error;
        throw error;
      }
    };
    try {
      return await this.#update(key, noted, options);
    } catch (error) {
      throw error === thrown ? error : atCaller(error, 'rejected');
    }
  }

  /**
   * In a strong keyspace: adds to the number that the key has, where that is, so that it is never read in vain and never added twice;
   * no value is 0. Returns the sum that this call made, also if the client had to retry it.
   * @throws KvError `NOT_SUPPORTED` in any other keyspace, `CONFLICT` where there is something else than a number,
   * `WRITE_UNKNOWN` when it may have been added nevertheless, `SUM_UNKNOWN` when it was added but the sum is lost
   */
  async increment(key: Key, by = 1, options: IncrementOptions = {}): Promise<number> {
    const take = (bytes: Uint8Array): Run<number> => {
      return (inside) => increment(inside, bytes, by, options);
    };
    return await this.#calls.write('increment', { key, options }, take)();
  }

  /**
   * The entries of many keys at once, in their order, each with an outcome of its own: one that cannot be read takes
   * nothing from the others. As many reads, they are of different moments. With `values: true` it is the values themselves,
   * undefined where there is none.
   * @throws KvError `SOME_FAILED` with `values: true` only
   */
  getMany(keys: readonly Key[], options: ReadOptions & { readonly values: true }): Promise<(Value | undefined)[]>;
  getMany(
    keys: readonly Key[],
    options?: ReadOptions & { readonly values?: false | undefined },
  ): Promise<Outcome<Entry<Value>>[]>;
  async getMany(
    keys: readonly Key[],
    { values = false, ...options }: ReadOptions & { readonly values?: boolean | undefined } = {},
  ): Promise<Outcome<Entry<Value>>[] | (Value | undefined)[]> {
    const outcomes = await settleAll(keys, (key) => this.#toGet(key, options));
    if (!values) return outcomes;
    return resultsOf(outcomes, keys, false).map(valueIn);
  }

  /**
   * Stores many values: `[key, value]` pairs, or a Map. They are independent, no transaction. An async iterable is read only as fast as its
   * values are written. If it throws, the call throws the same, and the values before stay written.
   * @throws KvError `SOME_FAILED` once all have ended, with the `outcomes` of all; to try all again does no harm
   */
  async setMany(entries: Many<readonly [Key, Input]>, options: SetOptions = {}): Promise<WriteResult[]> {
    return await writeAll(entries, ([given, value]) => {
      const key = ownKey(given);
      const encode = calledNow(() => this.#values.encode(value, options.contentType));
      return { key, take: () => this.#toSet(key, encode, options, true) };
    });
  }

  /** Removes many values. @throws KvError as `setMany` */
  async deleteMany(keys: Many<Key>, options: DeleteOptions = {}): Promise<WriteResult[]> {
    // Text is a list of characters to a compiler.
    if (typeof keys === 'string') throw new KvError('KEY_INVALID', 'deleteMany takes a list of keys, got text');
    return await writeAll(keys, (given) => {
      const key = ownKey(given);
      return { key, take: () => this.#toDelete(key, options, true) };
    });
  }

  /**
   * Many operations at once, each with an outcome of its own, in their order. They are independent: it is no transaction,
   * and some may be done and others not. Writes to one key keep their order; a read beside them may find either.
   */
  async batch(
    operations: readonly BatchOperation<Input>[],
    options: CallOptions = {},
  ): Promise<Outcome<BatchResult<Value>>[]> {
    checkOptions(options);
    return await settleAll(operations, (operation) => this.#toRun(operation, options));
  }

  /**
   * Keys with their values, partition by partition and in byte order within each. A key that is there all the time comes
   * exactly once; of those that are written meanwhile some come and some do not: there is no snapshot.
   * @throws KvError while it is iterated
   */
  scan(options: ScanOptions & { readonly values: false }): AsyncGenerator<ScanEntry<undefined>, void, undefined>;
  scan(options?: ScanOptions): AsyncGenerator<ScanEntry<Value>, void, undefined>;
  scan({ limit, pageSize, ...rest }: ScanOptions = {}): AsyncGenerator<ScanEntry<Value | undefined>, void, undefined> {
    const fetch = (most: number, cursor: string | undefined): Promise<FetchedPage<Value | undefined>> =>
      this.#fetchPage({ ...rest, limit: most, cursor });
    return new ScanWalk(fetch, { limit, pageSize });
  }

  /**
   * One page of a scan, and the cursor with which the next one goes on, here or in another process.
   * @throws KvError
   */
  scanPage(options: PageOptions & { readonly values: false }): Promise<ScanPage<undefined>>;
  scanPage(options?: PageOptions): Promise<ScanPage<Value>>;
  async scanPage(options: PageOptions = {}): Promise<ScanPage<Value | undefined>> {
    const page = await this.#fetchPage(options);
    return { entries: await page.entries(0, page.count), cursor: page.cursor };
  }

  async #fetchPage(options: PageOptions): Promise<FetchedPage<Value | undefined>> {
    const { reply, hasSiblings } = await this.#calls.read('scan', options, () => {
      const message = scanMessage(options);
      return async (inside) => {
        const hasSiblings = inside.conflict === 'siblings';
        return { reply: await inside.scan(message, options), hasSiblings };
      };
    })();
    const terms = { hasSiblings, values: options.values !== false };
    const entries = async (from: number, to: number): Promise<ScanEntry<Value | undefined>[]> => {
      const made: ScanEntry<Value | undefined>[] = [];
      for (const scanned of reply.entries.slice(from, to)) {
        const [entry, version] = describedEntry(scanned);
        this.#cluster.met(version);
        try {
          const read = this.#reader.scannedOf(entry, scanned.value, terms);
          made.push(read instanceof Promise ? await read : read);
        } catch (error) {
          if (options.onUnreadable === undefined || !(error instanceof KvError)) throw error;
          options.onUnreadable(error);
        }
      }
      return made;
    };
    return { count: reply.entries.length, cursor: reply.cursor && toBase64url(reply.cursor), entries };
  }

  #toGet(key: Key, options: ReadOptions): () => Promise<Entry<Value>> {
    return this.#calls.read('get', options, () => {
      const bytes = encodeKey(key);
      return (inside) => {
        const { conflict, mode } = inside.rules;
        return conflict === 'siblings'
          ? inside.readSiblings(bytes, options).then((answer) => this.#reader.resolvedOf(key, answer))
          : inside.read(bytes, options).then((answer) => this.#reader.entryOf(key, answer, mode));
      };
    });
  }

  #toSet(
    key: Key,
    encode: (contentType: string | undefined) => MaybePromise<EncodedValue>,
    options: SetOptions,
    isLater?: boolean,
  ): () => Promise<WriteResult> {
    return this.#calls.write('set', { key, options, isLater }, (bytes) => {
      const taken = encode(options.contentType);
      return taken instanceof Promise
        ? taken.then((encoded) => writing(bytes, encoded, options))
        : writing(bytes, taken, options);
    });
  }

  #toDelete(key: Key, options: DeleteOptions, isLater?: boolean): () => Promise<WriteResult> {
    return this.#calls.write('delete', { key, options, isLater }, (bytes) => writing(bytes, undefined, options));
  }

  #toRun(operation: BatchOperation<Input>, shared: CallOptions): () => Promise<BatchResult<Value>> {
    const { type, key, ...rest } = operation;
    const { value, ...own } = { value: undefined, ...rest };
    const options = { ...shared, ...own };
    if (type === 'get') {
      const get = this.#toGet(key, options);
      return async () => ({ type, entry: await get() });
    }
    const write =
      type === 'delete'
        ? this.#toDelete(key, options, true)
        : this.#toSet(key, (contentType) => this.#values.encode(value, contentType), options, true);
    return async () => {
      try {
        return { type, ...(await write()) };
      } catch (error) {
        throw asKvError(error, 'unknown');
      }
    };
  }

  #update(
    key: Key,
    change: (current: Value | undefined) => Promise<Input | undefined>,
    options: UpdateOptions,
  ): Promise<UpdateResult> {
    const changed = async (current: Value | undefined): Promise<EncodedValue | undefined> => {
      const next = await change(current);
      return next === undefined ? undefined : this.#values.encode(next, options.contentType);
    };
    const ofValue = async (current: CurrentValue): Promise<EncodedValue | undefined> =>
      changed(current && (await this.#values.decode(key, current)));
    const ofSiblings = async (read: SiblingsAnswer): Promise<EncodedValue | undefined> => {
      const entry = await this.#reader.resolvedOf(key, read);
      return changed(entry.found ? entry.value : undefined);
    };
    return this.#calls.write('update', { key, options }, (bytes) => {
      const job = { key: bytes, options };
      return (inside) =>
        inside.conflict === 'siblings'
          ? inside.updateSiblings({ ...job, next: ofSiblings })
          : inside.update({ ...job, next: ofValue });
    })();
  }
}

/** Not within a method: there the returned function would also keep the caller's value in memory, beside the encoded one. */
function writing(key: Uint8Array, value: EncodedValue | undefined, options: SetOptions): Run<WriteResult> {
  return (inside) => inside.write(key, value, options);
}

function valueIn<Value>(entry: Entry<Value>): Value | undefined {
  return entry.found ? entry.value : undefined;
}
