/**
 * A keyspace as a store of [Keyv](https://keyv.org) 5 or 6: `createKeyv(Keyv, kv.keyspace('cache'), { namespace: 'pages' })`. Both
 * versions store a key as `namespace:key`.
 * @packageDocumentation
 */
import { EventEmitter } from 'node:events';
import { setImmediate } from 'node:timers/promises';
import { type Keyspace, KvError } from '../../core/index.ts';
import { wrongType } from '../../core/values/option-names.ts';
import { AdapterKeys, checkKeyspace, type KeyLocation } from '../adapter-keys.ts';
import { isMarked } from '../adapter-marks.ts';
import { readAll } from '../adapter-reads.ts';
import { bareLocation, locationIn6, notePrefix, repeatingLocation } from './locations.ts';
import { Users } from './users.ts';
import { WriteOrder } from './write-order.ts';

export interface KeyvKvEntry {
  readonly key: string;
  readonly value: unknown;
  /** The time to live, in milliseconds. */
  readonly ttl?: number | undefined;
}

/** The default namespace of Keyv 5. Keyv 6 has none, and its keys would then mix with those of the application. */
const defaultNamespace = 'keyv';

const advice = 'give each namespace its own store, with createKeyv(Keyv, keyspace, { namespace })';

/** The Keyv of each store that `createKeyv` made. Keyv itself does not tell its store whether it uses key prefixes. */
const keyvOf = new WeakMap<KeyvKv, { readonly useKeyPrefix?: unknown }>();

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
  const keyv = new Keyv({ ...options, store } as Options);
  keyvOf.set(store, keyv as object);
  return keyv;
}

/** The store for Keyv. It imports no types of Keyv, because versions 5 and 6 have different types. Overloads fit both versions. */
export class KeyvKv extends EventEmitter {
  /** Keyv 5 iterates only over stores whose dialect it knows, and uses the name for nothing else. */
  readonly #opts = { dialect: 'etcd' };
  readonly #keyspace: Keyspace;
  readonly #keysByPrefix = new Map<string, AdapterKeys>();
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
  /** Whether the keys of the writes so far began with the namespace. Undefined before the first write. */
  #writesPrefixedKeys: boolean | undefined;
  readonly #warned = new Set<string>();

  /** The store does not close the client. Close it yourself once Keyv no longer needs it. */
  constructor(keyspace: Keyspace) {
    super();
    // Each Keyv that shares this store adds a listener. Node's leak warning would mislead, and sharing has its own warning.
    this.setMaxListeners(0);
    checkKeyspace(keyspace);
    this.#keyspace = keyspace;
  }

  /** Only Keyv 6 reads this getter, once, when it attaches the store. Without capabilities, Keyv 6 passes times to live as Keyv 5 does. */
  get capabilities(): undefined {
    this.#version = 6;
    this.#getsBareKeys = true;
    this.#usersOf6 += 1;
    return undefined;
  }

  /**
   * Keyv 5 reads this getter when it attaches the store, and then binds `iterator`. So each Keyv gets an iterator over its own namespace.
   */
  get opts(): { dialect: string; deserialize?: unknown } {
    const user = this.#usersOf5.optsWereRead();
    if (user !== undefined) {
      if (this.#usersOf5.isShared) this.#warnOfSharing();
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
    this.#writesPrefixedKeys = undefined;
  }

  async get<Value>(key: string): Promise<Value | undefined> {
    const [keys, location] = this.#locate(key);
    return (await keys.get(location)) as Value | undefined;
  }

  async getMany<Value>(keys: string[]): Promise<(Value | undefined)[]> {
    return await readAll(keys, (key) => {
      const [values, location] = this.#locate(key);
      return () => values.get(location) as Promise<Value | undefined>;
    });
  }

  async has(key: string): Promise<boolean> {
    const [keys, location] = this.#locate(key);
    return await keys.has(location);
  }

  async hasMany(keys: string[]): Promise<boolean[]> {
    return await Promise.all(keys.map((key) => this.has(key)));
  }

  async set(key: string, value: unknown, ttl?: number): Promise<boolean> {
    const [keys, location] = this.#locate(key);
    this.#checkKeyForm(location);
    const ttlMs = ttl === undefined ? undefined : Math.ceil(ttl);
    await this.#order.run(location.key, 'set', () => keys.set(location, value, ttlMs));
    return true;
  }

  setMany(entries: KeyvKvEntry[]): Promise<boolean[]>;
  setMany(entries: KeyvKvEntry[]): Promise<void>;
  async setMany(entries: KeyvKvEntry[]): Promise<boolean[] | void> {
    return await Promise.all(entries.map(({ key, value, ttl }) => this.set(key, value, ttl)));
  }

  /** Returns true if there was a value, or if that is unknown because the key cannot be read. */
  async delete(key: string): Promise<boolean> {
    const [keys, location] = this.#locate(key);
    await this.#asLongAsSet();
    return await this.#order.run(location.key, 'delete', async () => {
      const isThere = await keys.has(location).catch(() => true);
      await keys.delete(location);
      return isThere;
    });
  }

  /** For Keyv 5: true if any key had a value. For Keyv 6: one such boolean for each key. */
  deleteMany(keys: string[]): Promise<boolean>;
  deleteMany(keys: string[]): Promise<boolean[]>;
  async deleteMany(keys: string[]): Promise<boolean | boolean[]> {
    const wereThere = await Promise.all(keys.map((key) => this.delete(key)));
    return this.#version === 6 ? wereThere : wereThere.includes(true);
  }

  /** Removes the entries of the namespace, and leaves all other keys of the keyspace. */
  async clear(): Promise<void> {
    const caller = this.#usersOf5.isShared ? this.#usersOf5.takeClearing() : { namespace: this.#namespace };
    if (caller === undefined) throw this.#refusal('clear()');
    const prefix = this.#prefixOf(caller.namespace);
    // Wait one turn of the event loop, because an earlier `set` may still be passing through Keyv's hooks and serializer, and must be
    // cleared too.
    await setImmediate();
    await this.#order.settled();
    const keys = this.#keysOf(prefix);
    if (this.#mayHaveFormerKeysOutside() && prefix !== '') await keys.setNote(notePrefix + prefix);
    await keys.clear();
  }

  async *iterator<Value>(namespace?: string): AsyncGenerator<(string | Awaited<Value> | undefined)[], void> {
    const prefix = this.#prefixOf(namespace ?? this.#namespace);
    for await (const entry of this.#keysOf(prefix).visible(this.#keyspace.scan({ prefix }))) {
      const { key, value } = entry;
      if (prefix === '' && key.startsWith(notePrefix)) continue;
      const isFormer = this.#version === 6 && !isMarked(entry) && key.startsWith(`${prefix}:`);
      yield [
        this.#getsBareKeys || this.#isWithoutKeyPrefix ? key.slice(prefix.length + (isFormer ? 1 : 0)) : key,
        value as Awaited<Value>,
      ];
    }
  }

  /** Keyv awaits the serialized value before it calls `set`. Deletions wait as many microtasks, so that neither overtakes the other. */
  #asLongAsSet(): Promise<void> {
    return this.#version === 5 ? Promise.resolve() : Promise.resolve().then(() => undefined);
  }

  /** True if release 0.2.0 may have stored keys without the namespace. Keyv 5 shows this only by the keys that it passes. */
  #mayHaveFormerKeysOutside(): boolean {
    return this.#version === 6 ? !this.#namespace : this.#getsBareKeys || this.#isWithoutKeyPrefix || !this.#isInUse;
  }

  get #isWithoutKeyPrefix(): boolean {
    return keyvOf.get(this)?.useKeyPrefix === false;
  }

  #keysOf(prefix: string): AdapterKeys {
    const keys = this.#keysByPrefix.get(prefix) ?? new AdapterKeys(this.#keyspace, 'keyv', prefix);
    this.#keysByPrefix.set(prefix, keys);
    return keys;
  }

  #locate(key: string): [AdapterKeys, KeyLocation] {
    this.#isInUse = true;
    if (!this.#usersOf5.isShared) {
      const prefix = this.#prefixOf(this.#namespace);
      return [this.#keysOf(prefix), this.#locationIn(prefix, key)];
    }
    const prefixes = [...this.#usersOf5.namespaces].map((namespace) => this.#prefixOf(namespace));
    const [longest] = prefixes.filter((prefix) => key.startsWith(prefix)).sort((a, b) => b.length - a.length);
    if (longest === undefined) throw this.#refusal('a key without a prefix');
    return [this.#keysOf(longest), { key }];
  }

  #locationIn(prefix: string, key: string): KeyLocation {
    if (this.#version === 6 && this.#namespace) return locationIn6(prefix, key);
    if (this.#version === 5 && key.startsWith(prefix)) {
      return prefix !== '' && this.#isWithoutKeyPrefix ? repeatingLocation(prefix, key) : { key };
    }
    this.#getsBareKeys = true;
    return bareLocation(prefix, key, () => this.#keyspace.has(notePrefix + prefix));
  }

  /**
   * A store that `createKeyv` did not make cannot tell the key `user:1` from the key `1` with the prefix of the namespace
   * `user`. If it writes keys of both forms, one key can replace the other.
   * @throws KvError NOT_SUPPORTED
   */
  #checkKeyForm({ isExact = false }: KeyLocation): void {
    if (keyvOf.has(this) || (this.#writesPrefixedKeys ??= !isExact) === !isExact) return;
    const message =
      'with useKeyPrefix: false, new KeyvKv() cannot keep NAMESPACE:KEY and KEY apart: ' +
      'use createKeyv(Keyv, keyspace, { namespace, useKeyPrefix: false })';
    this.#warn('KV_KEYV_WRITE_REFUSED', message);
    throw new KvError('NOT_SUPPORTED', message);
  }

  #refusal(call: string): KvError {
    this.#warnOfSharing();
    return sharedStore(call);
  }

  #warnOfSharing(): void {
    const message = `one KeyvKv serves several namespaces, and cannot always tell which namespace a call belongs to: ${advice}`;
    this.#warn('KV_SHARED_KEYV_STORE', message);
  }

  /** Emits each warning once. Refusals warn as well as throw, because Keyv 5 by default swallows the errors of its store. */
  #warn(code: string, message: string): void {
    if (!this.#warned.has(code)) process.emitWarning(message, { code });
    this.#warned.add(code);
  }

  #prefixOf(namespace: string | undefined): string {
    if (namespace) return `${namespace}:`;
    return this.#version === 6 ? `${defaultNamespace}:` : '';
  }
}

function sharedStore(call: string): KvError {
  return new KvError('NOT_SUPPORTED', `a store with several namespaces cannot serve ${call}: ${advice}`);
}
