/**
 * A keyspace as a store of [Keyv](https://keyv.org) 5 or 6: `createKeyv(Keyv, kv.keyspace('cache'), { namespace: 'pages' })`. Both
 * versions store a key as `namespace:key`.
 * @packageDocumentation
 */
import { EventEmitter } from 'node:events';
import { setImmediate } from 'node:timers/promises';
import { type Keyspace, KvError } from '../../core/index.ts';
import { wrongType } from '../../core/values/option-names.ts';
import { AdapterKeys, type FormerEntry, isMarked, type KeyLocation } from '../adapter-keys.ts';
import { Users } from './users.ts';
import { WriteOrder } from './write-order.ts';

export interface KeyvKvEntry {
  readonly key: string;
  readonly value: unknown;
  /** In milliseconds. */
  readonly ttl?: number | undefined;
}

/** The default namespace of Keyv 5. Keyv 6 has none, and its `clear()` would then take the whole keyspace. */
const defaultNamespace = 'keyv';

const advice = 'give each namespace its own store, with createKeyv(Keyv, keyspace, { namespace })';

/** The prefix of notes that hide values of release 0.2.0. It is outside the namespaces, so that notes outlast `clear()`. */
const notePrefix = 'kv-cleared/';

/** The stores that `createKeyv` gave to a Keyv with `useKeyPrefix: false`. Keyv itself does not tell its store. */
const withoutKeyPrefix = new WeakSet<KeyvKv>();

/**
 * Makes a Keyv with a store of its own, as each namespace needs. The client stays yours: close it when Keyv is done with it.
 * @param Keyv the class, of version 5 or 6. It is an argument so that this package needs neither, and bundlers see which one you use.
 */
export function createKeyv<Instance, Options>(
  Keyv: new (options: Options) => Instance,
  keyspace: Keyspace,
  options?: Omit<NonNullable<Options>, 'store'>,
): Instance {
  if (typeof Keyv !== 'function') throw wrongType('the first argument must be the class Keyv', Keyv);
  const store = new KeyvKv(keyspace);
  if ((options as { readonly useKeyPrefix?: unknown } | undefined)?.useKeyPrefix === false) withoutKeyPrefix.add(store);
  return new Keyv({ ...options, store } as Options);
}

/** It imports no types of Keyv, because the two versions have different ones. Overloads fit the types of both. */
export class KeyvKv extends EventEmitter {
  /** Keyv 5 iterates over stores of the dialects that it knows only, and uses the name for nothing else. */
  readonly #opts = { dialect: 'etcd' };
  readonly #keyspace: Keyspace;
  readonly #keys: AdapterKeys;
  readonly #order = new WriteOrder();
  #namespace: string | undefined;
  #version: 5 | 6 = 5;
  /** True once a key came without the namespace in front: from Keyv 6, or from Keyv 5 with `useKeyPrefix: false`. */
  #getsBareKeys = false;
  readonly #usersOf5 = new Users();
  /** The number of Keyv 6 objects that use this store. */
  #usersOf6 = 0;
  /** True once Keyv has passed a key. */
  #isInUse = false;
  /** True once Keyv 5 has passed a key that begins with the namespace. */
  #getsPrefixedKeys = false;
  #hasWarned = false;
  #hasWarnedOfCollisions = false;

  /** The client stays yours: close it when Keyv is done with it. */
  constructor(keyspace: Keyspace) {
    super();
    // Each Keyv that shares this store adds a listener. That is no leak, and has its own warning.
    this.setMaxListeners(0);
    this.#keyspace = keyspace;
    this.#keys = new AdapterKeys(
      keyspace,
      async ({ value }) => mayBeOfKeyv(value) && !(await this.#isCleared()),
      // A key with a `:` may belong to another namespace.
      (key, entry) => !key.includes(':') && isOfDefaultSerializer(entry),
    );
  }

  /** Only Keyv 6 reads this, once when it takes the store. As it finds none, it passes times to live as Keyv 5 does. */
  get capabilities(): undefined {
    this.#version = 6;
    this.#getsBareKeys = true;
    this.#usersOf6 += 1;
    return undefined;
  }

  /** Keyv 5 reads this when it takes the store, and then binds `iterator`. So each Keyv gets an iterator over its own namespace. */
  get opts(): { dialect: string; deserialize?: unknown } {
    const user = this.#usersOf5.optsWereRead();
    if (user !== undefined) {
      if (this.#usersOf5.isShared) this.#warn();
      const { iterator } = Object.getPrototypeOf(this) as { iterator: KeyvKv['iterator'] };
      this.iterator = ((namespace?: string) => {
        if (namespace !== undefined || !this.#usersOf5.isShared) return iterator.call(this, namespace);
        if (!this.#usersOf5.areKnown) throw this.#refusal('iterator()');
        return iterator.call(this, user.namespace ?? '');
      }) as KeyvKv['iterator'];
    }
    return this.#opts;
  }

  /** Undefined if the store serves several namespaces. Otherwise the iterators of Keyv 5 would skip the keys of all but the last. */
  get namespace(): string | undefined {
    return this.#usersOf5.isShared ? undefined : this.#namespace;
  }

  /**
   * Set by Keyv.
   * @throws KvError NOT_SUPPORTED for a second namespace of Keyv 6, which names its namespace in none of its calls
   */
  set namespace(namespace: string | undefined) {
    if (this.#usersOf6 > 1 && namespace !== this.#namespace) throw sharedStore('a second Keyv 6');
    if (this.#version === 5) this.#usersOf5.namespaceWasSet(namespace, this.listeners('error') as (() => void)[]);
    this.#namespace = namespace;
  }

  async get<Value>(key: string): Promise<Value | undefined> {
    return (await this.#keys.get(this.#locate(key))) as Value | undefined;
  }

  async getMany<Value>(keys: string[]): Promise<(Value | undefined)[]> {
    return (await this.#keys.getMany(keys.map((key) => this.#locate(key)))) as (Value | undefined)[];
  }

  async has(key: string): Promise<boolean> {
    return await this.#keys.has(this.#locate(key));
  }

  async hasMany(keys: string[]): Promise<boolean[]> {
    return await Promise.all(keys.map((key) => this.has(key)));
  }

  async set(key: string, value: unknown, ttl?: number): Promise<boolean> {
    const location = this.#locate(key);
    const ttlMs = ttl === undefined ? undefined : Math.ceil(ttl);
    await this.#order.run(location.key, 'set', () => this.#keys.set(location, value, ttlMs));
    return true;
  }

  setMany(entries: KeyvKvEntry[]): Promise<boolean[]>;
  setMany(entries: KeyvKvEntry[]): Promise<void>;
  async setMany(entries: KeyvKvEntry[]): Promise<boolean[] | void> {
    return await Promise.all(entries.map(({ key, value, ttl }) => this.set(key, value, ttl)));
  }

  /** Returns true if there was a value. */
  async delete(key: string): Promise<boolean> {
    const location = this.#locate(key);
    await this.#asLongAsSet();
    return await this.#order.run(location.key, 'delete', async () => {
      const isThere = await this.#keys.has(location);
      await this.#keys.delete(location);
      return isThere;
    });
  }

  /** For Keyv 5: true if there was any value. For Keyv 6: this for each key. */
  deleteMany(keys: string[]): Promise<boolean>;
  deleteMany(keys: string[]): Promise<boolean[]>;
  async deleteMany(keys: string[]): Promise<boolean | boolean[]> {
    const wereThere = await Promise.all(keys.map((key) => this.delete(key)));
    return this.#version === 6 ? wereThere : wereThere.includes(true);
  }

  /** Removes all keys of the namespace. If Keyv 5 has no namespace, these are all keys of the keyspace. */
  async clear(): Promise<void> {
    const caller = this.#usersOf5.isShared ? this.#usersOf5.takeClearing() : { namespace: this.#namespace };
    if (caller === undefined) throw this.#refusal('clear()');
    const prefix = this.#prefixOf(caller.namespace);
    // An earlier `set` may still be on its way through the hooks and the serializer of Keyv.
    await setImmediate();
    await this.#order.settled();
    if (this.#mayHaveFormerKeysOutside() && prefix !== '') await this.#keys.setNote(notePrefix + prefix);
    await this.#keys.clear(prefix);
  }

  async *iterator<Value>(namespace?: string): AsyncGenerator<(string | Awaited<Value> | undefined)[], void> {
    const prefix = this.#prefixOf(namespace ?? this.#namespace);
    for await (const entry of this.#keyspace.scan({ prefix })) {
      const { key, value } = entry;
      if (typeof key !== 'string' || (prefix === '' && key.startsWith(notePrefix))) continue;
      const isFormer = this.#version === 6 && !isMarked(entry) && key.startsWith(`${prefix}:`);
      yield [this.#getsBareKeys ? key.slice(prefix.length + (isFormer ? 1 : 0)) : key, value as Awaited<Value>];
    }
  }

  /** Keyv awaits the serialized value before it calls `set`. Deletions wait as many microtasks, so that neither overtakes the other. */
  #asLongAsSet(): Promise<void> {
    return this.#version === 5 ? Promise.resolve() : Promise.resolve().then(() => undefined);
  }

  /** True if release 0.2.0 may have stored keys without the namespace. Keyv 5 shows this only by the keys that it passes. */
  #mayHaveFormerKeysOutside(): boolean {
    return this.#version === 6 ? !this.#namespace : this.#getsBareKeys || !this.#isInUse;
  }

  async #isCleared(): Promise<boolean> {
    return this.#mayHaveFormerKeysOutside() && (await this.#keyspace.has(notePrefix + this.#prefixOf(this.#namespace)));
  }

  #locate(key: string): KeyLocation {
    const namespace = this.#namespace;
    const prefix = this.#prefixOf(namespace);
    this.#isInUse = true;
    if (this.#version === 6) {
      return namespace ? { key: prefix + key, former: `${namespace}::${key}` } : bareLocation(prefix, key);
    }
    if (key.startsWith(prefix)) {
      this.#getsPrefixedKeys ||= prefix !== '';
      this.#warnOfCollisions(prefix);
      return { key };
    }
    if (this.#usersOf5.isShared) {
      if ([...this.#usersOf5.namespaces].some((other) => key.startsWith(this.#prefixOf(other)))) return { key };
      throw this.#refusal('a key without a prefix');
    }
    this.#getsBareKeys = true;
    this.#warnOfCollisions(prefix);
    return bareLocation(prefix, key);
  }

  /**
   * With `useKeyPrefix: false`, the keys `user:1` and `1` of the namespace `user` are both stored as `user:1`. Neither can
   * move, because a stored entry does not say which of the two it is.
   */
  #warnOfCollisions(prefix: string): void {
    if (this.#hasWarnedOfCollisions || !this.#getsPrefixedKeys) return;
    if (!this.#getsBareKeys && !withoutKeyPrefix.has(this)) return;
    this.#hasWarnedOfCollisions = true;
    const message = `with useKeyPrefix: false, the keys ${prefix}KEY and KEY are one entry: choose a namespace that no key begins with`;
    process.emitWarning(message, { code: 'KV_KEYV_KEY_COLLISION' });
  }

  /** Also warns, because Keyv 5 by default hides the errors of its store. */
  #refusal(call: string): KvError {
    this.#warn();
    return sharedStore(call);
  }

  #warn(): void {
    const message = `one KeyvKv serves several namespaces, and cannot always tell which of them calls: ${advice}`;
    if (!this.#hasWarned) process.emitWarning(message, { code: 'KV_SHARED_KEYV_STORE' });
    this.#hasWarned = true;
  }

  #prefixOf(namespace: string | undefined): string {
    if (namespace) return `${namespace}:`;
    return this.#version === 6 ? `${defaultNamespace}:` : '';
  }
}

/** Release 0.2.0 stored this key without a namespace, among the keys of the application. */
function bareLocation(prefix: string, key: string): KeyLocation {
  return { key: prefix + key, former: key, note: notePrefix + prefix + key };
}

function sharedStore(call: string): KvError {
  return new KvError('NOT_SUPPORTED', `a store with several namespaces cannot serve ${call}: ${advice}`);
}

/** Keyv stores `{ value, expires }` as it is, or as the text or bytes of whichever serializer it was given. */
function mayBeOfKeyv(value: unknown): boolean {
  return typeof value === 'string' || value instanceof Uint8Array || 'value' in Object(value);
}

function isOfDefaultSerializer({ value, contentType }: FormerEntry): boolean {
  if (contentType !== 'text/plain; charset=utf-8' || typeof value !== 'string') return false;
  if (!/^\{"(value|expires)":/.test(value)) return false;
  try {
    const { value: _, expires, ...others } = JSON.parse(value) as Record<string, unknown>;
    return typeof (expires ?? 0) === 'number' && Object.keys(others).length === 0;
  } catch {
    return false;
  }
}
