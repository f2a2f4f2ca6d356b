/**
 * Reads a keyspace from the backups of its members' storage. Each key gets the value that a read of all its owners
 * would have found.
 */
import { compareKeys } from '@kv/anti-entropy';
import { type BatchOperation, type Codec, type Decide, type StorageEngine, StorageError } from '@kv/lsm-storage/core';
import { equalPartitionOf, tokenOf } from '@kv/hash-ring';
import { mergeSiblings } from '@kv/quorum';
import {
  atomicStateIn,
  copyBytes,
  decodeHintKey,
  decodeIncomingRangeRecord,
  decodeRegisterValue,
  decodeSiblings,
  decodeTopologyRecord,
  encodeDataKey,
  encodeSiblings,
  hintRange,
  hintsOfRange,
  isSiblingSetMeta,
  type KeyRange,
  type RegisterValue,
  storageKinds,
  systemKey,
  type TopologyKeyspace,
  versionOfMeta,
} from '@kv/wire';
import { decodeLeftoverKey, decodeRangeKey, leftoverKeys, rangeKeysOf, type SplitRange } from '@kv/wire/internal';
import { committedRecord, committedVersionIn, pendingIntentIn } from '../../base/intents.ts';
import { kindOf } from '../../base/keyspace-kind.ts';
import { countBuckets } from '../../base/partitioning.ts';
import { openRecord, type StoredRecord, type WrittenValue } from '../../base/record.ts';
import { centresOf, type CopiesByCentre } from '../../cluster/topology/data-centres.ts';
import { foundIn } from '../../coordinator/siblings/stored-set.ts';
import { type RangeRecords, recordsIn, registers, versionedRecords } from '../../replica/ranges/range-records.ts';

type Store = Pick<StorageEngine, 'getSync' | 'iterator'>;

export interface StoredKeyspace {
  /** The stores of all members. */
  readonly stores: readonly Store[];
  readonly keyspace: Pick<TopologyKeyspace, 'id' | 'mode' | 'conflict'>;
  /** The cluster's number of partitions. If a store knows of splits, that of the founding is used instead. */
  readonly partitions: number;
  readonly codec: Codec;
  /** Values that expired by this time are left out. In milliseconds since 1970. */
  readonly nowMs: number;
  /**
   * Called if a store cannot be read further in a partition. Unless it throws, the rest is skipped. Default: throw the
   * error.
   */
  readonly unreadable?: ((damage: Damage) => void) | undefined;
}

interface Damage {
  /** The index of the store in `stores`. */
  readonly store: number;
  /** The partition at the founding. */
  readonly partition: number;
  readonly error: unknown;
}

export interface StoredValue extends WrittenValue {
  readonly key: Uint8Array;
}

/** Yields all values. Siblings follow each other under the same key. @throws StorageError for damage */
export async function* storedValues(given: StoredKeyspace): AsyncGenerator<StoredValue, undefined> {
  const from = { ...given, partitions: storedBuckets(given.stores) ?? given.partitions };
  for (let partition = 0; partition < from.partitions; partition += 1) {
    for await (const { key, records } of recordsByKey(sourcesOf(from, partition))) {
      const values = from.keyspace.mode === 'strong' ? await committedValuesIn(records, from) : valuesIn(records, from);
      for (const value of values) yield { ...value, key };
    }
  }
  return undefined;
}

/** Returns the number of buckets, or undefined if no store has a topology that can be read. */
function storedBuckets(stores: readonly Store[]): number | undefined {
  for (const store of stores) {
    try {
      const record = store.getSync(systemKey('topology'));
      if (record !== undefined) return countBuckets(decodeTopologyRecord(record));
    } catch (error) {
      if (!(error instanceof StorageError)) throw error;
    }
  }
  return undefined;
}

/**
 * Reads the data centres of a keyspace from a copy of a member's storage. Returns undefined if the keyspace has none, or if the member knew
 * other settings of it than those of the epoch `since`.
 * @throws StorageError for damage
 */
export function storedDataCentres(
  store: Pick<StorageEngine, 'getSync'>,
  keyspace: Pick<TopologyKeyspace, 'id' | 'since'>,
): CopiesByCentre | undefined {
  const record = store.getSync(systemKey('topology'));
  if (record === undefined) return undefined;
  const state = decodeTopologyRecord(record);
  const isKnown = state.keyspaces.some(({ id, since }) => id === keyspace.id && since === keyspace.since);
  return isKnown ? centresOf(state, keyspace) : undefined;
}

type KeyedRecord = StoredRecord & Pick<StoredValue, 'key'>;
type Source = AsyncGenerator<KeyedRecord, undefined>;

/**
 * The sources of a bucket's records: the owners' copies, and the hints at any member.
 * @param only limits the owners' copies to this key
 */
function sourcesOf(
  { stores, keyspace, partitions, unreadable }: StoredKeyspace,
  partition: number,
  only?: Uint8Array,
): Source[] {
  const { id } = keyspace;
  const range = recordsIn(keyspace).rangeOf({ partition, keyspaceId: id });
  return stores.flatMap((store, index) => {
    const failed = (error: unknown): void => {
      if (unreadable === undefined) throw error;
      unreadable({ store: index, partition, error });
    };
    let invalid: readonly SplitRange[] | undefined;
    const owners = new Set<string>();
    try {
      invalid = invalidRanges(store, partition, id);
      const hints = store.iterator({ ...hintsOfRange(partition, id), values: false, now: anyDeadline });
      for (const { key } of hints) owners.add(decodeHintKey(key).intendedOwner);
    } catch (error) {
      failed(error);
    }
    const hinted = Array.from(owners, (owner) => hintRange({ partition, keyspaceId: id, intendedOwner: owner }));
    const isValid = (key: Uint8Array): boolean =>
      !invalid?.some((each) => equalPartitionOf(tokenOf(key), partitions * 2 ** each.splits) === each.partition);
    const read = (keys: KeyRange, isWanted: (key: Uint8Array) => boolean = () => true): Source =>
      recordsFrom(store, only === undefined ? keys : narrowed(keys, only), keys.gte.length, isWanted, failed);
    return [...(invalid === undefined ? [] : [read(range, isValid)]), ...hinted.map((keys) => read(keys))];
  });
}

/** The part of a range that has only this user's key. */
function narrowed({ gte }: KeyRange, key: Uint8Array): KeyRange {
  const storageKey = Uint8Array.of(...gte, ...key);
  return { gte: storageKey, lt: Uint8Array.of(...storageKey, 0) };
}

/**
 * The ranges of a bucket that the member was still copying to become an owner, or had given up and not erased yet. Their
 * records may have been deleted since, and the owners may have purged the tombstones. The owners have all other records.
 */
function invalidRanges(store: Store, bucket: number, keyspaceId: number): SplitRange[] {
  const incoming = [...store.iterator(rangeKeysOf('taking', bucket, keyspaceId))];
  const copying = incoming.filter(({ value }) => value && decodeIncomingRangeRecord(value).state === 'copying');
  const leftovers = [...store.iterator(leftoverKeys({ partition: bucket, keyspaceId }))];
  return [
    ...copying.map(({ key }) => decodeRangeKey('taking', key)),
    ...leftovers.map(({ key }) => decodeLeftoverKey(key)),
  ];
}

/** Expired records are read too: they may be newer than another copy's records. */
const anyDeadline = 0;
const noBytes = new Uint8Array(0);

/** Records of one member in the order of their keys, as far as they can be read. */
async function* recordsFrom(
  store: Store,
  range: KeyRange,
  prefixBytes: number,
  isWanted: (key: Uint8Array) => boolean,
  failed: (error: unknown) => void,
): Source {
  try {
    const entries = store.iterator({ ...range, tombstones: true, now: anyDeadline });
    for await (const { key, meta, value = noBytes } of entries) {
      const ofUser = key.subarray(prefixBytes);
      if (isWanted(ofUser)) yield { key: ofUser, meta, value };
    }
  } catch (error) {
    failed(error);
  }
  return undefined;
}

async function* recordsByKey(
  sources: readonly Source[],
): AsyncGenerator<{ readonly key: Uint8Array; readonly records: readonly StoredRecord[] }, undefined> {
  /** The next record of each source that has not ended. */
  const heads = new Map<Source, KeyedRecord>();
  const advance = async (source: Source): Promise<void> => {
    const { value } = await source.next();
    if (value === undefined) heads.delete(source);
    else heads.set(source, value);
  };
  for (const source of sources) await advance(source);
  while (heads.size > 0) {
    const { key } = [...heads.values()].reduce((a, b) => (compareKeys(b.key, a.key) < 0 ? b : a));
    const found = [...heads].filter(([, head]) => compareKeys(head.key, key) === 0);
    for (const [source] of found) await advance(source);
    yield { key, records: found.map(([, record]) => record) };
  }
  return undefined;
}

/** @param records the records of one key, at least one */
function valuesIn(records: readonly StoredRecord[], { keyspace, codec, nowMs }: StoredKeyspace): WrittenValue[] {
  if (kindOf(keyspace) === 'siblings') {
    const set = records.map(decodeSiblings).reduce((a, b) => mergeSiblings(a, b));
    return foundIn(set, codec, nowMs);
  }
  // Some members may have the same record without its bytes: their clocks were ahead, so they removed the bytes too early.
  return opened(newestOf(records, versionedRecords), codec, nowMs);
}

/** An intent counts as it does for a reader: only if the register of its primary key says that it has committed. */
async function committedValuesIn(records: readonly StoredRecord[], from: StoredKeyspace): Promise<WrittenValue[]> {
  const { codec, nowMs, partitions } = from;
  const register = registerIn(records);
  if (register === undefined) return [];
  const intent = pendingIntentIn(register);
  if (intent?.record === undefined) return opened(register, codec, nowMs);
  const sources = sourcesOf(from, equalPartitionOf(tokenOf(intent.primary), partitions), intent.primary);
  let primary: RegisterValue | undefined;
  for await (const found of recordsByKey(sources)) primary = registerIn(found.records);
  const version = committedVersionIn(primary, intent.attempt);
  return opened(version === undefined ? register : committedRecord(intent.record, version), codec, nowMs);
}

/** The value with the highest ballot is the chosen one, or follows from it. */
function registerIn(records: readonly StoredRecord[]): RegisterValue | undefined {
  const { meta, value } = newestOf(records, registers);
  return registers.versionIn(meta) === undefined ? undefined : decodeRegisterValue(value);
}

function newestOf(records: readonly StoredRecord[], { compare }: RangeRecords): StoredRecord {
  return records.reduce((a, b) => ((compare(b.meta, a.meta) || b.value.length - a.value.length) > 0 ? b : a));
}

function opened(record: StoredRecord, codec: Codec, nowMs: number): WrittenValue[] {
  const found = openRecord(record, codec, nowMs);
  if (found === undefined) return [];
  const { contentType, deadline } = found.meta;
  return [{ contentType, value: found.value, deadline }];
}

/**
 * Copies the writes that members made after their backups, up to a given time, into one store. {@link storedValues}
 * reads this store together with the backups.
 *
 * Nothing is removed from the store: the newest record of each key counts. If a member gave up or purged a record, a
 * newer one exists elsewhere.
 * @param untilMs milliseconds since 1970: later writes are left out
 */
export async function replayLog(
  operations: readonly BatchOperation[],
  into: Pick<StorageEngine, 'apply'>,
  untilMs: number,
): Promise<void> {
  const writes: Promise<unknown>[] = [];
  for (const operation of operations) {
    if (operation.type === 'delete-range') continue;
    const { meta = noBytes, key } = operation;
    const storageKey = meta.length === 0 ? undefined : storageKeyOf(key);
    if (storageKey === undefined || versionOfMeta(meta).ms > untilMs) continue;
    const record = { meta, value: operation.type === 'put' ? operation.value : noBytes };
    const isRegister = key[0] === storageKinds.acceptor;
    // The steps of an atomic change keep or share versions. Only their stamps say which one depends on which.
    if (isRegister && (atomicStateIn(record.value)?.stamp.ms ?? 0) > untilMs) continue;
    const { compare } = isRegister ? registers : versionedRecords;
    writes.push(into.apply(storageKey, record, unlessOlder(record, compare)));
  }
  await Promise.all(writes);
}

/**
 * The storage key for a record from the log, or undefined if the entry is no record. A hint gets the key that its owner
 * would use.
 */
function storageKeyOf(key: Uint8Array): Uint8Array | undefined {
  if (key[0] === storageKinds.data || key[0] === storageKinds.acceptor) return key;
  if (key[0] !== storageKinds.hint) return undefined;
  const { partition, keyspaceId, key: ofUser } = decodeHintKey(key);
  return encodeDataKey(partition, keyspaceId, ofUser);
}

function unlessOlder(record: StoredRecord, compare: RangeRecords['compare']): Decide {
  return (current, incoming, currentValue) => {
    if (current === undefined) return 'replace';
    if (!isSiblingSetMeta(incoming)) return compare(incoming, current) > 0 ? 'replace' : 'keep';
    const known = { meta: copyBytes(current), value: copyBytes(currentValue() ?? noBytes) };
    return encodeSiblings(mergeSiblings(decodeSiblings(known), decodeSiblings(record)));
  };
}
