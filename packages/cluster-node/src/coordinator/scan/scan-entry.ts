/** Builds the entry of a page for one key: from the owners' answers if they settle it, else from a get. */
import type { Codec } from '@kv/lsm-storage/core';
import {
  decodeRecordMeta,
  decodeRegisterMeta,
  decodeRegisterValue,
  decodeSiblings,
  encodeContext,
  type FramePool,
  type ScannedEntry,
} from '@kv/wire';
import { acceptedKindIn, isTombstoneMeta, plainMeta, valueCodecs } from '@kv/wire/internal';
import type { KeyspaceKind } from '../../base/keyspace-kind.ts';
import { isDeletion, isDropped, isExpired, readableRecord, type StoredRecord } from '../../base/record.ts';
import type { FoundValue, GetResult } from '../../base/requests.ts';
import { foundIn } from '../siblings/stored-set.ts';
import type { MergedEntry } from './merge-answers.ts';
import type { ScanEntry, ScannedValue, ScanPlan } from './scan-request.ts';

export interface EntryOptions extends Pick<ScanPlan, 'keyspace' | 'settled' | 'values'> {
  readonly kind: KeyspaceKind;
  readonly codec: Codec;
  /** The codecs in which values may stay compressed. Default: none. */
  readonly codecs?: readonly number[] | undefined;
  /** Supplies the memory for decompressing plain values. */
  readonly pool?: FramePool | undefined;
  /** The wall time against which values expire, in milliseconds since 1970. */
  readonly nowMs: number;
}

/** An entry of a page. A plain value stays a compressed record until {@link unpacked}, so its meta need not be decoded. */
export type PageEntry = ScannedEntry | ScanEntry;

/** `unsettled` means that the key must be read by a get. */
type KeyState = PageEntry | 'absent' | 'unsettled';

/**
 * In a last-write-wins keyspace the newest record decides the state of a key. In other keyspaces all owners that answered must
 * hold the same record, because sibling sets need merging, and a register value without a majority may never be chosen.
 */
export function stateOf(entry: MergedEntry, options: EntryOptions): KeyState {
  const { kind } = options;
  if (kind === 'plain') return options.settled && entry.contested ? 'unsettled' : recordState(entry, options);
  // An empty sibling set wins the merge only if all owners have an empty set, so the key is absent.
  if (kind === 'siblings' && isDeletion(entry.meta)) return 'absent';
  if (entry.contested) return 'unsettled';
  try {
    return kind === 'strong' ? registerState(entry, options) : setState(entry, options);
  } catch {
    // The record cannot be decoded or decompressed. The get finds a readable replica, or fails the page.
    return 'unsettled';
  }
}

/** True if the entry came without its value, and the value could decide the state of the key. */
export function lacksValue(entry: MergedEntry, options: EntryOptions): boolean {
  const needsGet = entry.contested === true && (options.kind !== 'plain' || options.settled);
  return entry.value === undefined && !needsGet && stateOf(entry, options) === 'unsettled';
}

/** True for an expired value of a strong keyspace. */
export function isExpiredRegister({ meta, value }: MergedEntry, { kind, nowMs }: EntryOptions): boolean {
  if (kind !== 'strong' || value === undefined) return false;
  try {
    return acceptedKindIn(meta) === 'value' && isExpired(decodeRegisterValue(value), nowMs);
  } catch {
    return false;
  }
}

/** Builds the entry from the result of a get. */
export function stateRead(
  key: Uint8Array,
  result: Extract<GetResult, { readonly outcome: 'found' | 'siblings' }>,
  { kind, values }: Pick<EntryOptions, 'kind' | 'values'>,
): ScanEntry {
  const found = result.outcome === 'found' ? [result] : result.siblings;
  if (kind === 'siblings') return entryOfSiblings(key, found, result.context, values);
  return { key, ...described(found[0] as FoundValue, values) };
}

function recordState(entry: ScannedEntry, { values, nowMs }: EntryOptions): KeyState {
  const { key, meta, value } = entry;
  if (isTombstoneMeta(meta) || isExpired({ meta }, nowMs)) return 'absent';
  if (!values) return { key, meta: plainMeta(meta) };
  // The owner has dropped the bytes, or sent only the version.
  return value === undefined || isDropped({ meta, value }) ? 'unsettled' : { key, meta, value };
}

/** Returns the entry as clients receive it, with its value decompressed unless they accept its codec. */
export function unpacked(entry: PageEntry, { codec, codecs, nowMs, pool }: EntryOptions): PageEntry {
  if (!('meta' in entry) || entry.value === undefined) return entry;
  const { meta, value } = readableRecord(entry as StoredRecord, codec, nowMs, pool, codecs) as StoredRecord;
  return { key: entry.key, meta, value };
}

/**
 * An expired value needs a get, which makes the owners agree on its deletion, so that it is gone for all readers. A key with an
 * intent needs a get too, because its atomic change may have committed.
 */
function registerState({ key, meta, value }: MergedEntry, options: EntryOptions): KeyState {
  const { accepted, deleted, hasIntent } = decodeRegisterMeta(meta);
  if (accepted === undefined || deleted) return 'absent';
  if (value === undefined || hasIntent === true) return 'unsettled';
  const record: StoredRecord = decodeRegisterValue(value);
  return isExpired(record, options.nowMs) ? 'unsettled' : recordState({ key, ...record }, options);
}

function setState({ key, meta, value }: MergedEntry, options: EntryOptions): KeyState {
  const { keyspace, values, codec, codecs, nowMs } = options;
  if (isExpired({ meta }, nowMs)) return 'absent';
  if (value === undefined) return 'unsettled';
  const set = decodeSiblings({ meta, value });
  const found = foundIn(set, codec, nowMs, codecs);
  return found.length === 0
    ? 'absent'
    : entryOfSiblings(key, found, encodeContext(set.context, keyspace.id, key), values);
}

function entryOfSiblings(
  key: Uint8Array,
  found: readonly FoundValue[],
  context: Uint8Array | undefined,
  values: boolean,
): ScanEntry {
  const siblings = found.map((each) => described(each, values));
  const { value: _, packing: __, ...newest } = siblings.at(-1) as ScannedValue;
  return { key, ...newest, siblings, ...(context !== undefined && { context }) };
}

function described({ version, contentType, deadline, value, packing }: FoundValue, values: boolean): ScannedValue {
  const length = packing?.rawLength ?? value.length;
  const known = { version, contentType, length, ...(deadline !== undefined && { deadline }) };
  return values ? { ...known, value, ...(packing && { packing }) } : known;
}

/** Decodes an entry for callers of `scan`. */
export function scanEntry(entry: PageEntry): ScanEntry {
  if (!('meta' in entry)) return entry;
  const { key, meta, value } = entry;
  const decoded = decodeRecordMeta(meta);
  if (decoded.kind !== 'value') throw new TypeError(`the record must be a value, got a ${decoded.kind}`);
  const { version, contentType, codec, rawLength: length, deadline } = decoded;
  const described = { key, version, contentType, length, ...(deadline !== undefined && { deadline }) };
  if (value === undefined) return described;
  return { ...described, value, ...(codec !== valueCodecs.plain && { packing: { codec, rawLength: length } }) };
}
