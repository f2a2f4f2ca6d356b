/**
 * A keyspace as a store of [Keyv](https://keyv.org) 5 or 6: `createKeyv(Keyv, kv.keyspace('cache'), { namespace: 'pages' })`. Both
 * versions store a key as `namespace:key`.
 * @packageDocumentation
 */
import { EventEmitter } from 'node:events';
import { asOneCall, pagedStepOptions, stepOptions } from '../../core/api/call-steps.ts';
import { type Keyspace, KvError } from '../../core/index.ts';
import { refuseBuiltIn, wrongType } from '../../core/values/option-names.ts';
import { AdapterKeys, checkKeyspace } from '../adapter-keys.ts';
import { readAll } from '../adapter-reads.ts';
import { delays, type Deletion, Overtaking } from './overtaking.ts';
import { Users } from './users.ts';

export interface KeyvKvEntry {
  readonly key: string;
  readonly value: unknown;
  /** From Keyv 5: the time to live, in milliseconds. */
  readonly ttl?: number | undefined;
  /** From Keyv 6: the time at which the value expires, in milliseconds since 1970. */
  readonly expires?: number | undefined;
}

type Method = 'get' | 'has' | 'set' | 'delete';

/** Keyv 6 uses a store directly if it has `expires`, and otherwise wraps it. */
export interface KeyvKvCapabilities {
  compatible: true;
  store: 'keyvStorage';
  expires: true;
  methods: Record<
    Method | `${Method}Many` | 'clear' | 'iterator' | 'disconnect',
    { exists: boolean; methodType: 'async' | 'none' }
  >;
}

/** The default namespace of Keyv 5. Keyv 6 has none, and its keys would then mix with those of the application. */
const defaultNamespace = 'keyv';

const advice = 'give each namespace its own store, with createKeyv(Keyv, keyspace, { namespace })';

/** The Keyv of each store that `createKeyv` made. Keyv itself does not tell its store whether it uses key prefixes. */
const keyvOf = new WeakMap<KeyvKv, { readonly useKeyPrefix?: unknown; readonly hooks?: unknown }>();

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
  refuseBuiltIn(options);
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
  readonly #overtaking = new Overtaking();
  #namespace: string | undefined;
  #version: 5 | 6 = 5;
  /** True once a key came without the namespace in front: from Keyv 6, or from Keyv 5 with `useKeyPrefix: false`. */
  #getsBareKeys = false;
  readonly #usersOf5 = new Users();
  /** The number of Keyv 6 objects that use this store. */
  #usersOf6 = 0;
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

  /** Only Keyv 6 reads this getter, when it attaches the store. */
  get capabilities(): KeyvKvCapabilities {
    this.#version = 6;
    this.#getsBareKeys = true;
    this.#usersOf6 += 1;
    const is = { exists: true, methodType: 'async' } as const;
    const ofKeys = { get: is, getMany: is, has: is, hasMany: is, set: is, setMany: is, delete: is, deleteMany: is };
    const methods = { ...ofKeys, clear: is, iterator: is, disconnect: { exists: false, methodType: 'none' } } as const;
    return { compatible: true, store: 'keyvStorage', expires: true, methods };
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
    // Each Keyv also adds a listener, which a program that only reads `capabilities` does not.
    const isShared = this.#usersOf6 > 1 && this.listenerCount('error') > 1;
    if (isShared && namespace !== this.#namespace) throw sharedStore('a second Keyv 6');
    if (this.#version === 5) this.#usersOf5.namespaceWasSet(namespace, this.listeners('error') as (() => void)[]);
    this.#namespace = namespace;
    this.#writesPrefixedKeys = undefined;
  }

  async get<Value>(key: string): Promise<Value | undefined> {
    const [keys, stored] = this.#locate(key);
    return (await asOneCall(this.#keyspace, () => keys.get(stored))) as Value | undefined;
  }

  async getMany<Value>(keys: string[]): Promise<(Value | undefined)[]> {
    return await readAll(this.#keyspace, keys, (key) => {
      const [values, stored] = this.#locate(key);
      return () => values.get(stored, pagedStepOptions) as Promise<Value | undefined>;
    });
  }

  async has(key: string): Promise<boolean> {
    const [keys, stored] = this.#locate(key);
    return await asOneCall(this.#keyspace, () => keys.has(stored));
  }

  async hasMany(keys: string[]): Promise<boolean[]> {
    return await Promise.all(keys.map((key) => this.has(key)));
  }

  /** @param time as `ttl` or `expires` of {@link KeyvKvEntry} */
  async set(key: string, value: unknown, time?: number): Promise<boolean> {
    return await this.#set('set', { key, value, ttl: time, expires: time });
  }

  setMany(entries: KeyvKvEntry[]): Promise<boolean[]>;
  setMany(entries: KeyvKvEntry[]): Promise<void>;
  async setMany(entries: KeyvKvEntry[]): Promise<boolean[] | void> {
    return await Promise.all(entries.map((entry) => this.#set('setMany', entry)));
  }

  /** Returns true if there was a value, or if that is unknown because the key cannot be read. */
  async delete(key: string): Promise<boolean> {
    return await this.#delete('delete', key);
  }

  /** For Keyv 5: true if any key had a value. For Keyv 6: one such boolean for each key. */
  deleteMany(keys: string[]): Promise<boolean>;
  deleteMany(keys: string[]): Promise<boolean[]>;
  async deleteMany(keys: string[]): Promise<boolean | boolean[]> {
    const wereThere = await Promise.all(keys.map((key) => this.#delete('deleteMany', key)));
    return this.#version === 6 ? wereThere : wereThere.includes(true);
  }

  /** Removes the entries of the namespace, and leaves all other keys of the keyspace. */
  async clear(): Promise<void> {
    const caller = this.#usersOf5.isShared ? this.#usersOf5.takeClearing() : { namespace: this.#namespace };
    if (caller === undefined) throw this.#refusal('clear()');
    const keys = this.#keysOf(caller.namespace);
    const ended = asOneCall(this.#keyspace, () => keys.clear());
    this.#noteDeletion('clear', `all ${keys.prefix}`, { ended });
    await ended;
  }

  async *iterator<Value>(namespace?: string): AsyncGenerator<(string | Awaited<Value> | undefined)[], void> {
    const keys = this.#keysOf(namespace ?? this.#namespace);
    const { prefix } = keys;
    for await (const { key, value } of keys.visible(this.#keyspace.scan({ prefix }))) {
      // Release 0.11.0 stored notes under these keys.
      if (prefix === '' && key.startsWith('kv-cleared/')) continue;
      yield [this.#getsBareKeys || this.#isWithoutKeyPrefix ? key.slice(prefix.length) : key, value as Awaited<Value>];
    }
  }

  async #set(call: 'set' | 'setMany', { key, value, ttl, expires }: KeyvKvEntry): Promise<true> {
    const [keys, stored] = this.#locate(key);
    const isExact = stored !== key;
    this.#checkKeyForm(isExact);
    // Without a serializer, Keyv 6 passes its own object, one microtask sooner.
    const delay = delays[this.#version][call] - Number(this.#version === 6 && 'value' in Object(value));
    const deletion =
      this.#overtaking.find(`key ${stored}`, delay) ?? this.#overtaking.find(`all ${keys.prefix}`, delay);
    if (deletion !== undefined) deletion.hasOvertaken = true;
    const ms = this.#version === 5 ? ttl : timeUntil(expires);
    const steps = call === 'set' ? stepOptions : pagedStepOptions;
    await (deletion?.ended ?? asOneCall(this.#keyspace, () => keys.set(stored, value, ms, isExact, steps)));
    return true;
  }

  async #delete(call: 'delete' | 'deleteMany', key: string): Promise<boolean> {
    const [keys, stored] = this.#locate(key);
    const steps = call === 'delete' ? stepOptions : pagedStepOptions;
    const deletion: Deletion = { ended: asOneCall(this.#keyspace, () => keys.deleteIfThere(stored, steps)) };
    this.#noteDeletion(call, `key ${stored}`, deletion);
    return (await deletion.ended) === true || deletion.hasOvertaken === true;
  }

  #noteDeletion(call: 'delete' | 'deleteMany' | 'clear', name: string, deletion: Deletion): void {
    // A program that calls the store without a Keyv, which would have added a listener, has no delays.
    if (this.listenerCount('error') === 0) return;
    // A hook of Keyv 6 delays the deletion by an unknown time. The calls then keep the order of their arrival, as in Keyv's own store.
    const hooks = keyvOf.get(this)?.hooks;
    if (hooks instanceof Map && [...hooks.keys()].some((hook: string) => /^(before:|pre)(delete|clear)/i.test(hook)))
      return;
    void this.#overtaking.add(name, deletion, delays[this.#version][call], delays[this.#version].setMany);
  }

  get #isWithoutKeyPrefix(): boolean {
    return keyvOf.get(this)?.useKeyPrefix === false;
  }

  #keysOf(namespace: string | undefined): AdapterKeys {
    const prefix = namespace ? `${namespace}:` : this.#version === 6 ? `${defaultNamespace}:` : '';
    const keys = this.#keysByPrefix.get(prefix) ?? new AdapterKeys(this.#keyspace, 'keyv', prefix);
    this.#keysByPrefix.set(prefix, keys);
    return keys;
  }

  /** Returns the namespace of a key that Keyv has passed, and the key under which its value is stored. */
  #locate(key: string): [AdapterKeys, string] {
    if (this.#usersOf5.isShared) {
      const all = [...this.#usersOf5.namespaces].map((namespace) => this.#keysOf(namespace));
      const [longest] = all
        .filter(({ prefix }) => key.startsWith(prefix))
        .sort((a, b) => b.prefix.length - a.prefix.length);
      if (longest === undefined) throw this.#refusal('a key without a prefix');
      return [longest, key];
    }
    const keys = this.#keysOf(this.#namespace);
    if (this.#version === 5 && !this.#isWithoutKeyPrefix && key.startsWith(keys.prefix)) return [keys, key];
    this.#getsBareKeys = true;
    return [keys, keys.prefix + key];
  }

  /**
   * A store that `createKeyv` did not make cannot tell the key `user:1` from the key `1` with the prefix of the namespace
   * `user`. If it writes keys of both forms, one key can replace the other.
   * @throws KvError NOT_SUPPORTED
   */
  #checkKeyForm(isExact: boolean): void {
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
}

/** Returns the time to live for a deadline of Keyv 6. The deadline is on the program's clock, which may differ from the cluster's. */
function timeUntil(expires: number | undefined): number | undefined {
  if (expires === undefined) return undefined;
  const ms = expires - Date.now();
  // A time to live of decades counts as a date unless it is round, so restore the milliseconds that have passed since Keyv's call.
  return ms > 1e12 ? Math.ceil(ms / 1000) * 1000 : ms || -1;
}

function sharedStore(call: string): KvError {
  return new KvError('NOT_SUPPORTED', `a store with several namespaces cannot serve ${call}: ${advice}`);
}
