/** What a page tells of a key: from the answers of its owners where they settle it, else from a read of its own. */
import type { Codec } from '@kv/lsm-storage/core';
import {
  decodeRecordMeta,
  decodeRegisterMeta,
  decodeRegisterValue,
  decodeSiblings,
  encodeContext,
  type FramePool,
  isTombstoneMeta,
  plainMeta,
  type ScannedEntry,
  WireError,
} from '@kv/wire';
import type { KeyspaceKind } from '../../base/keyspace-kind.ts';
import { isDeletion, isExpired, plainRecord, type StoredRecord } from '../../base/record.ts';
import type { FoundValue, GetResult } from '../../base/requests.ts';
import { foundIn } from '../siblings/stored-set.ts';
import type { MergedEntry } from './merge-answers.ts';
import type { ScanEntry, ScannedValue, ScanPlan } from './scan-request.ts';

export interface EntryTerms extends Pick<ScanPlan, 'keyspace' | 'values'> {
  readonly kind: KeyspaceKind;
  readonly codec: Codec;
  /** Gives the memory for plain values that were stored compressed. */
  readonly pool?: FramePool | undefined;
  /** Milliseconds since 1970, what deadlines are held against. */
  readonly nowMs: number;
}

/** An entry of a page. A plain value is told as clients are sent it: nobody else needs to look into its meta. */
export type PageEntry = ScannedEntry | ScanEntry;

/** `unsettled`: the key is to be read as a get would read it. */
type KeyState = PageEntry | 'absent' | 'unsettled';

/**
 * The newest of several records settles it where the last write wins. Sets are to be merged, and what not a majority has accepted
 * may never count: there all who answered must hold the same.
 */
export function stateOf(entry: MergedEntry, terms: EntryTerms): KeyState {
  const { kind } = terms;
  if (kind === 'plain') return recordState(entry, terms);
  // Of several sets the one that was taken is empty only where all are.
  if (kind === 'siblings' && isDeletion(entry.meta)) return 'absent';
  if (entry.contested) return 'unsettled';
  try {
    return kind === 'strong' ? registerState(entry, terms) : setState(entry, terms);
  } catch (error) {
    if (error instanceof WireError) return 'unsettled';
    throw error;
  }
}

/** The same of what a read found. */
export function stateRead(
  key: Uint8Array,
  result: Extract<GetResult, { readonly outcome: 'found' | 'siblings' }>,
  { kind, values }: Pick<EntryTerms, 'kind' | 'values'>,
): ScanEntry {
  const found = result.outcome === 'found' ? [result] : result.siblings;
  if (kind === 'siblings') return entryOfSiblings(key, found, result.context, values);
  return { key, ...described(found[0] as FoundValue, values) };
}

function recordState(entry: ScannedEntry, { values, codec, nowMs, pool }: EntryTerms): KeyState {
  const { key, meta, value } = entry;
  if (isTombstoneMeta(meta) || isExpired({ meta }, nowMs)) return 'absent';
  if (!values) return { key, meta: plainMeta(meta) };
  // An owner gave back the room of its bytes, or told only its version.
  const told = value && plainRecord({ meta, value }, codec, nowMs, pool);
  return told === undefined ? 'unsettled' : { key, ...told };
}

/** Who finds that a value has expired has its deletion agreed on first: then it is gone for everybody. */
function registerState({ key, meta, value }: MergedEntry, terms: EntryTerms): KeyState {
  const { accepted, deleted } = decodeRegisterMeta(meta);
  if (accepted === undefined || deleted) return 'absent';
  if (value === undefined) return 'unsettled';
  const record: StoredRecord = decodeRegisterValue(value);
  return isExpired(record, terms.nowMs) ? 'unsettled' : recordState({ key, ...record }, terms);
}

function setState({ key, meta, value }: MergedEntry, { keyspace, values, codec, nowMs }: EntryTerms): KeyState {
  if (isExpired({ meta }, nowMs)) return 'absent';
  if (value === undefined) return 'unsettled';
  const set = decodeSiblings({ meta, value });
  const found = foundIn(set, codec, nowMs);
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
  const { value: _, ...newest } = siblings.at(-1) as ScannedValue;
  return { key, ...newest, siblings, ...(context !== undefined && { context }) };
}

function described({ version, contentType, deadline, value }: FoundValue, values: boolean): ScannedValue {
  const known = { version, contentType, length: value.length, ...(deadline !== undefined && { deadline }) };
  return values ? { ...known, value } : known;
}

/** As programs read it. */
export function scanEntry(entry: PageEntry): ScanEntry {
  if (!('meta' in entry)) return entry;
  const { key, meta, value } = entry;
  const decoded = decodeRecordMeta(meta);
  if (decoded.kind !== 'value') throw new TypeError(`a ${decoded.kind} is no value`);
  const { version, contentType, rawLength: length, deadline } = decoded;
  const described = { key, version, contentType, length, ...(deadline !== undefined && { deadline }) };
  return value === undefined ? described : { ...described, value };
}
