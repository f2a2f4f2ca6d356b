/** The driver, for all runtimes. */
import type { Driver, TransactionOptions } from 'unstorage';
import { asOneCall, pagedStepOptions } from '../../core/api/call-steps.ts';
import type { ConnectTarget, Keyspace, KvClient } from '../../core/index.ts';
import { invalidTtl } from '../../core/values/expiry.ts';
import { checkOptions, optionNames, wrongType } from '../../core/values/option-names.ts';
import { isDuration, type TemporalDuration, ttlMsOf } from '../../core/values/temporal.ts';
import { AdapterKeys, checkKeyspace } from '../adapter-keys.ts';
import { readAll } from '../adapter-reads.ts';

export interface KvDriverOptions {
  /**
   * The keyspace to store in; you close its client yourself. With the name of a keyspace, the driver has a client of its own, which
   * connects at the first call. `dispose()` closes that client.
   */
  readonly keyspace: Keyspace | string;
  /** With the name of a keyspace: the cluster, as for `connect`. Default: the one that the environment names, as for `fromEnv`. */
  readonly url?: ConnectTarget | undefined;
  /**
   * Precedes every key, so that several storages can share a keyspace. A `:` is added unless it ends with `:` or `/`.
   * Default: none.
   */
  readonly prefix?: string | undefined;
  /** The default time to live of values, in seconds or as a Duration. Default: the keyspace's. */
  readonly ttl?: number | TemporalDuration | undefined;
}

/** How long `dispose()` waits for calls in flight. */
const closeWithinMs = 5000;

export function driverWith(options: KvDriverOptions, createClient: (url?: ConnectTarget) => KvClient): Driver {
  checkOptions(options, [...optionNames.driver, 'url']);
  const { keyspace, url, prefix = '', ttl } = options;
  if (typeof prefix === 'object' || typeof prefix === 'function' || Number.isNaN(prefix))
    throw wrongType('prefix must be text', prefix);
  if (!isDuration(ttl) && !['number', 'string'].includes(typeof (ttl || 0)))
    throw wrongType('ttl must be a number of seconds', ttl, 'INVALID_TTL');
  const ttlMs = msOf(ttl);
  if (typeof keyspace !== 'string') {
    if (url !== undefined) throw wrongType('with a url, keyspace must be the name of a keyspace', keyspace);
    checkKeyspace(keyspace);
    return driverOf(keyspace, ended(prefix), ttlMs);
  }
  const client = createClient(url);
  const dispose = (): Promise<void> => client.close({ timeoutMs: closeWithinMs });
  return { ...driverOf(client.keyspace(keyspace), ended(prefix), ttlMs), dispose };
}

function msOf(ttl: KvDriverOptions['ttl']): number | undefined {
  if (isDuration(ttl)) return ttlMsOf<number>(ttl, invalidTtl);
  return ttl === undefined ? undefined : ttl * 1000;
}

function driverOf(keyspace: Keyspace, prefix: string, ttlMs: number | undefined): Driver {
  const keys = new AdapterKeys(keyspace, 'unstorage', prefix);
  const read = async (key: string, steps?: object): Promise<string | null> =>
    ((await keys.get(prefix + key, steps)) as string) ?? null;
  const get = (key: string): Promise<string | null> => asOneCall(keyspace, () => read(key));
  const set = async (key: string, value: unknown, options: TransactionOptions = {}): Promise<void> => {
    const ms = msOf((options['ttl'] as KvDriverOptions['ttl']) ?? undefined) ?? ttlMs;
    await asOneCall(keyspace, () => keys.set(prefix + key, value, ms));
  };
  const list = async (base: string): Promise<string[]> => {
    const names: string[] = [];
    for await (const { key } of keys.visible(keys.scanKeys(ended(base)))) {
      // The prefix itself is no key of unstorage. Release 0.11.0 stored a note there.
      if (key !== prefix) names.push(key.slice(prefix.length));
    }
    return names;
  };
  return {
    name: 'kv',
    flags: { ttl: true },
    hasItem: (key) => asOneCall(keyspace, () => keys.has(prefix + key)),
    getItem: get,
    getItemRaw: get,
    getItems: (items) =>
      readAll(
        keyspace,
        items.map(({ key }) => key),
        (key) => async () => ({ key, value: await read(key, pagedStepOptions) }),
      ),
    setItem: set,
    setItemRaw: set,
    removeItem: (key) => asOneCall(keyspace, () => keys.delete(prefix + key)),
    getKeys: (base = '') => asOneCall(keyspace, () => list(base)),
    clear: (base = '') => asOneCall(keyspace, () => keys.clear(ended(base))),
  };
}

/** A separator ends each prefix, so that the storage `app` does not contain `app2`. */
function ended(prefix: string): string {
  return /(^|[:/])$/.test(prefix) ? prefix : `${prefix}:`;
}
