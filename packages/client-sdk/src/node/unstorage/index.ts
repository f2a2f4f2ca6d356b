/**
 * A keyspace as a driver of [unstorage](https://unstorage.unjs.io), and so of Nitro and Nuxt:
 * `createStorage({ driver: kvDriver({ keyspace: kv.keyspace('cache') }) })`.
 * @packageDocumentation
 */
import type { Driver, TransactionOptions } from 'unstorage';
import type { Keyspace } from '../../core/index.ts';
import { checkOptions, optionNames } from '../../core/option-names.ts';
import { StorageKeys } from './storage-keys.ts';

export interface KvDriverOptions {
  /** The client stays yours: close it when the storage is done with it. */
  readonly keyspace: Keyspace;
  /** In front of every key, for several storages in one keyspace. It gets a `:` unless it ends with `:` or `/`. Default: nothing. */
  readonly prefix?: string | undefined;
  /** How long values live whose writer names no `ttl`, in seconds. Default: as the keyspace says. */
  readonly ttl?: number | undefined;
}

/** @throws KvError INVALID_OPTION */
export default function kvDriver(driverOptions: KvDriverOptions): Driver {
  checkOptions(driverOptions, optionNames.driver);
  const { keyspace, prefix = '', ttl } = driverOptions;
  const keys = new StorageKeys(keyspace, prefix);
  const get = async (key: string): Promise<unknown> => (await keys.values.get(keys.placeOf(key))) ?? null;
  const set = async (key: string, value: unknown, options: TransactionOptions = {}): Promise<void> => {
    const seconds = (options['ttl'] as number | undefined) ?? ttl;
    await keys.values.set(keys.placeOf(key), value, seconds === undefined ? undefined : Math.ceil(seconds * 1000));
  };
  return {
    name: 'kv',
    flags: { ttl: true },
    hasItem: (key) => keys.values.has(keys.placeOf(key)),
    getItem: get,
    getItemRaw: get,
    getItems: async (items) => {
      const values = await keys.values.getMany(items.map(({ key }) => keys.placeOf(key)));
      return items.map(({ key }, index) => ({ key, value: (values[index] ?? null) as string | null }));
    },
    setItem: set,
    setItemRaw: set,
    removeItem: (key) => keys.values.delete(keys.placeOf(key)),
    getKeys: (base = '') => keys.list(base),
    clear: (base = '') => keys.clear(base),
  };
}
