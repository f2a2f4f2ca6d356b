/** Makes a store behave as a replica: it keeps the record with the highest version, in whatever order writes arrive. */
import { invalid } from '../base/arguments.ts';
import { QuorumError } from '../base/errors.ts';
import { parseVersion, type Version } from '../versions/version.ts';
import { clock } from './platform.ts';
import { WriteQueue, type Writer } from './write-queue.ts';

/** The record that a store holds for a key. It survives JSON if the value does. */
export interface StoredRecord<Value> {
  /** The text form of a version. Of two records, the one with the greater text is newer. */
  readonly version: string;
  /** Absent if the key was deleted. Such a record, a tombstone, keeps an older value in another store from coming back. */
  readonly value?: Value;
}

type Awaitable<T> = T | PromiseLike<T>;

/** A `Map` is a store. A write must be durable when it returns, or when its promise resolves. */
export type ReplicaStore<Value> = {
  get(key: string): Awaitable<StoredRecord<Value> | null | undefined>;
} & (
  | {
      /** Suffices if only one process uses the store. The driver compares versions first, and runs one write per key at a time. */
      set(key: string, record: StoredRecord<Value>): unknown;
    }
  | {
      /**
       * For a store that several processes use. It stores the record unless the key has a greater `version`, in one
       * atomic step, and returns the version that the key has afterwards.
       */
      setIfNewer(key: string, record: StoredRecord<Value>): Awaitable<string>;
    }
);

export interface Fetched<Value> {
  readonly version: Version;
  /** The whole record, not only its value, because read repair must be able to copy a tombstone too. */
  readonly value: StoredRecord<Value>;
}

type SettingStore<Value> = Extract<ReplicaStore<Value>, { set: unknown }>;

/** For each store, the write queue of each key that has a write in progress. Drivers that share a store share its queues. */
const queues = new WeakMap<object, Map<string, unknown>>();

/** Reads the record of a key. Rejects if the store fails, or returns something other than a record. */
export async function fetchRecord<Value>(store: ReplicaStore<Value>, key: string): Promise<Fetched<Value> | undefined> {
  const record = await store.get(key);
  if (record === undefined || record === null) return undefined;
  if (typeof record.version !== 'string') {
    throw invalid('INVALID_ARGUMENT', 'get must return the record { version, value } that it was given', record);
  }
  return { version: seen(record.version), value: record };
}

/** Resolves to the version that the store holds afterwards: that of the record, or a newer one. */
export async function storeRecord<Value>(
  store: ReplicaStore<Value>,
  key: string,
  record: StoredRecord<Value>,
  writer: Writer,
): Promise<Version> {
  if ('setIfNewer' in store) {
    writer.onWrite?.();
    const held = await store.setIfNewer(key, record);
    if (typeof held === 'string' && held >= record.version) return seen(held);
    throw invalid('INVALID_ARGUMENT', 'setIfNewer must return the version of the record, or a greater one', held);
  }
  return parseVersion(await queueOf(store, key).add(record, writer));
}

/**
 * Stored versions with a later time (the year 6429) are rejected as damaged. Merging a version near the end of the range would exhaust the
 * shared clock and block all writes.
 */
const maxBelievedMs = 2 ** 47;

/** Parses a stored version and merges it into the clock, so that later writes of this process get higher versions. */
function seen(text: string): Version {
  const version = parseVersion(text);
  if (version.ms > maxBelievedMs)
    throw new QuorumError('STAMP_TOO_FAR_AHEAD', `the stored version ${text} has a time too far in the future`);
  clock.merge(version);
  return version;
}

/** A tombstone with this version means the same as no record. */
const lowestVersion = `${'0'.repeat(16)}-${'0'.repeat(32)}`;

function queueOf<Value>(store: SettingStore<Value>, key: string): WriteQueue<StoredRecord<Value>> {
  const byKey = queues.get(store) ?? new Map<string, unknown>();
  queues.set(store, byKey);
  const set = async (record: StoredRecord<Value>): Promise<void> => {
    // Some stores, such as Keyv, report a failure by returning false.
    if ((await store.set(key, record)) === false) throw new Error('set returned false');
  };
  const storeNewest = async (record: StoredRecord<Value>, onWrite: () => void): Promise<string> => {
    const before = (await fetchRecord(store, key))?.value.version ?? '';
    if (before >= record.version) return before;
    onWrite();
    await set(record);
    return before;
  };
  const isWritable = async (): Promise<boolean> => {
    try {
      await set((await fetchRecord(store, key))?.value ?? { version: lowestVersion });
      return true;
    } catch {
      return false;
    }
  };
  if (!byKey.has(key)) byKey.set(key, new WriteQueue({ storeNewest, isWritable }, () => byKey.delete(key)));
  return byKey.get(key) as WriteQueue<StoredRecord<Value>>;
}
