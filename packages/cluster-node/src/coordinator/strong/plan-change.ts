/** A change as it was asked for, made ready for any number of attempts: its value is compressed once. */
import { type Codec, noCodec } from '@kv/lsm-storage/core';
import type { Version } from '@kv/quorum';
import { type Change, deadlineOfMeta, features, isTombstoneMeta, type TopologyKeyspace } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import { isDropped, openRecord, type StoredRecord, tombstoneRecord, valueRecords } from '../../base/record.ts';
import type { ChangeRequest } from '../../base/requests.ts';
import { deadlineOf } from '../../base/time-to-live.ts';
import { checkContentType, checkValue, checkVersion } from '../request/request-checks.ts';
import type { KeyChange } from './register-change.ts';

const encoder = new TextEncoder();
const decoder = new TextDecoder();

export interface PlannedChange extends Pick<KeyChange, 'condition' | 'record' | 'sumIn'> {
  /** As the client stamped it; `undefined`: the client cannot try it again, and this member stamps it. */
  readonly operation: Version | undefined;
  /** Of the value. */
  readonly bytes: number;
  /** Makes what hands it on to another member; absent where its condition cannot be told. */
  readonly message?: (() => Change) | undefined;
  /** The `features` that a member needs to make it. Default: `increments`. */
  readonly needs?: number | undefined;
  /** The deadline of the value that it puts, for the answer. */
  readonly deadline?: number | undefined;
}

/**
 * @param nowMs milliseconds since 1970, from which a time to live is counted
 * @throws RequestError for a value, a content type, a time to live or a version that cannot be
 */
export function planChange(
  { codec, options }: Uses<'codec' | 'options'>,
  { operation, condition = { type: 'none' }, key, to }: ChangeRequest,
  keyspace: TopologyKeyspace,
  nowMs: number,
): PlannedChange {
  if (condition.type === 'version') checkVersion(condition.version);
  const deadline = to.type === 'delete' ? undefined : deadlineOf(to, keyspace, nowMs);
  const message =
    condition.type === 'test'
      ? undefined
      : (): Change => ({ type: 'change', key, condition, wantCurrent: true, ...handedOn(to, deadline) });
  if (to.type === 'delete') return { operation, condition, record: tombstoneRecord, bytes: 0, message };
  if (to.type === 'add') {
    const record = sumsOf(to.by, deadline, codec);
    const needs = to.ttlMs === undefined ? undefined : features.sums;
    return { operation, condition, record, bytes: 0, message, needs, sumIn: (held) => numberIn(held, codec) };
  }
  const { value, contentType } = to;
  checkValue(value, options.maxValueBytes);
  checkContentType(contentType);
  const record = valueRecords({ contentType, value, deadline }, keyspace.compressed ? codec : noCodec);
  return { operation, condition, record, bytes: value.length, message, deadline };
}

/** The deadline of a value is fixed here, or that it has none; a number that begins with an addition gets its own there. */
function handedOn(to: ChangeRequest['to'], deadline: number | undefined): Pick<Change, 'to' | 'deadline'> {
  if (to.type !== 'put') return { to };
  const { value, contentType } = to;
  const plain = { type: 'put', contentType, codec: 0, rawLength: value.length, value, ttlMs: 0 } as const;
  return deadline === undefined ? { to: plain } : { to: plain, deadline };
}

/** A number lives as long as it would have without the addition; `deadline` is for one that begins with it. */
function sumsOf(by: number, deadline: number | undefined, codec: Codec): PlannedChange['record'] {
  return (version, current) => {
    const before = numberIn(current, codec);
    const sum = before === undefined ? Number.NaN : before + by;
    const isExact = [before, by].every(Number.isInteger)
      ? [before, by, sum].every(Number.isSafeInteger)
      : Number.isFinite(sum);
    if (!isExact) return undefined;
    const isNew = current === undefined || isTombstoneMeta(current.meta);
    const written = { contentType: 'application/json', value: encoder.encode(JSON.stringify(sum)) };
    return valueRecords({ deadline: isNew ? deadline : deadlineOfMeta(current.meta), ...written }, noCodec)(version);
  };
}

/** The longest that JSON makes of a number has 25 characters. */
const longestNumber = 64;

/**
 * `undefined`: the key has something else, be it a number such as 1e999, which is too large for any to hold.
 * @param held its deadline was judged already: what has expired is a tombstone here
 */
function numberIn(held: StoredRecord | undefined, codec: Codec): number | undefined {
  if (held !== undefined && isDropped(held)) return undefined;
  const value = held && openRecord(held, codec, Number.NEGATIVE_INFINITY)?.value;
  if (value === undefined) return 0;
  if (value.length > longestNumber) return undefined;
  try {
    const found: unknown = JSON.parse(decoder.decode(value));
    return typeof found === 'number' && Number.isFinite(found) ? found : undefined;
  } catch {
    return undefined;
  }
}
