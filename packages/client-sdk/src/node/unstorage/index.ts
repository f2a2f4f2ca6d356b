/**
 * A keyspace as a driver of [unstorage](https://unstorage.unjs.io), and so of Nitro and Nuxt:
 * `createStorage({ driver: kvDriver({ keyspace: kv.keyspace('cache') }) })`.
 * @packageDocumentation
 */
import type { Driver, TransactionOptions } from 'unstorage';
import type { Keyspace } from '../../core/index.ts';
import { checkOptions, optionNames, wrongType } from '../../core/values/option-names.ts';
import { readAll } from '../adapter-reads.ts';
import { StorageKeys } from './storage-keys.ts';

export interface KvDriverOptions {
  /** The keyspace to store in. The driver does not close its client: close it yourself once the storage no longer needs it. */
  readonly keyspace: Keyspace;
  /**
   * Precedes every key, so that several storages can share a keyspace. A `:` is added unless it ends with `:` or `/`.
   * Default: none.
   */
  readonly prefix?: string | undefined;
  /** The default time to live of values, in seconds. Default: the keyspace's. */
  readonly ttl?: number | undefined;
}

/** @throws KvError INVALID_OPTION */
export default function kvDriver(driverOptions: KvDriverOptions): Driver {
  checkOptions(driverOptions, optionNames.driver);
  const { keyspace, prefix = '', ttl } = driverOptions;
  if (typeof prefix === 'object' || typeof prefix === 'function' || Number.isNaN(prefix))
    throw wrongType('prefix must be text', prefix);
  if (!['number', 'string'].includes(typeof (ttl || 0)))
    throw wrongType('ttl must be a number of seconds', ttl, 'INVALID_TTL');
  const keys = new StorageKeys(keyspace, prefix);
  const get = async (key: string): Promise<unknown> => (await keys.values.get(keys.locate(key))) ?? null;
  const set = async (key: string, value: unknown, options: TransactionOptions = {}): Promise<void> => {
    const seconds = (options['ttl'] as number | undefined) ?? ttl;
    await keys.values.set(keys.locate(key), value, seconds === undefined ? undefined : Math.ceil(seconds * 1000));
  };
  return {
    name: 'kv',
    flags: { ttl: true },
    hasItem: (key) => keys.values.has(keys.locate(key)),
    getItem: get,
    getItemRaw: get,
    getItems: (items) =>
      readAll(
        items.map(({ key }) => key),
        (key) => async () => ({ key, value: (await get(key)) as string | null }),
      ),
    setItem: set,
    setItemRaw: set,
    removeItem: (key) => keys.values.delete(keys.locate(key)),
    getKeys: (base = '') => keys.list(base),
    clear: (base = '') => keys.clear(base),
  };
}
