/** Validates a request before anything is sent. Each error names the limit and the actual value. */
import { answersNeeded, isVersion, type RequestedQuorum, type Version } from '@kv/quorum';
import type { KeyspaceMode, TopologyKeyspace } from '@kv/wire';
import { needsStrongKeyspace } from '@kv/wire/internal';
import { asRequestError, RequestError } from '../../base/errors.ts';
import { kindOf } from '../../base/keyspace-kind.ts';
import type { GetRequest } from '../../base/requests.ts';
import type { MemberClocks } from '../../cluster/clocks/member-clocks.ts';
import { maxSetBytesFor } from '../../replica/sibling-decisions.ts';

export const maxKeyBytes = 4096;
const maxContentTypeLength = 128;
const printableAscii = /^[\x20-\x7e]*$/;

/** @throws RequestError KEY_EMPTY, KEY_TOO_LONG */
export function checkKey(key: Uint8Array): void {
  if (key.length === 0) throw new RequestError('KEY_EMPTY', `a key must have 1 to ${maxKeyBytes} bytes, got none`);
  if (key.length > maxKeyBytes) {
    throw new RequestError('KEY_TOO_LONG', `a key must have 1 to ${maxKeyBytes} bytes, got ${key.length}`);
  }
}

/** @throws RequestError VALUE_TOO_LARGE */
export function checkValue(value: Uint8Array, maxBytes: number): void {
  if (value.length <= maxBytes) return;
  throw new RequestError('VALUE_TOO_LARGE', `a value must not exceed ${maxBytes} bytes, got ${value.length}`);
}

/** Like {@link checkValue}, but applies the limit of a keyspace with siblings if that is lower. */
export function checkValueIn(keyspace: TopologyKeyspace, value: Uint8Array, maxBytes: number): void {
  if (value.length <= maxValueBytesIn(keyspace, maxBytes)) return;
  throw new RequestError('VALUE_TOO_LARGE', describeLargeValue(keyspace, maxBytes, value.length));
}

type LimitedKeyspace = Pick<TopologyKeyspace, 'mode' | 'conflict' | 'replicas'>;

/** Returns the size of the largest value of this keyspace. @param maxBytes the limit of the node */
export function maxValueBytesIn(keyspace: LimitedKeyspace, maxBytes: number): number {
  return kindOf(keyspace) === 'siblings' ? Math.min(maxBytes, maxSetBytesFor(keyspace.replicas)) : maxBytes;
}

/** @param got `more` if the value was not read to its end */
export function describeLargeValue(keyspace: LimitedKeyspace, maxBytes: number, got: number | 'more'): string {
  const limit = maxValueBytesIn(keyspace, maxBytes);
  if (limit === maxBytes) return `a value must not exceed ${limit} bytes, got ${got}`;
  const where = `in a keyspace with siblings and ${keyspace.replicas} replicas`;
  const why = 'the concurrent values of all replicas must fit into one record';
  return `a value must not exceed ${limit} bytes ${where}, got ${got}: ${why}`;
}

/** @throws RequestError INVALID_CONTENT_TYPE */
export function checkContentType(contentType: string): void {
  if (contentType.length <= maxContentTypeLength && printableAscii.test(contentType)) return;
  throw new RequestError(
    'INVALID_CONTENT_TYPE',
    `a content type must have at most ${maxContentTypeLength} characters, all printable ASCII, got ${contentType.length} characters`,
  );
}

/** @throws RequestError INVALID_QUORUM */
export function checkQuorum(requested: RequestedQuorum, replicas: number): number {
  try {
    return answersNeeded(requested, replicas);
  } catch (error) {
    throw asRequestError(error);
  }
}

/** @throws RequestError NOT_SUPPORTED if a request to a strong keyspace sets `r`, `level` or `sloppy` */
export function refuseQuorum(keyspace: string, { r, level, sloppy }: Pick<GetRequest, 'r' | 'level' | 'sloppy'>): void {
  if (r === undefined && level === undefined && sloppy !== true) return;
  const requested = r !== undefined ? `r=${r}` : level !== undefined ? `level=${level}` : 'sloppy=true';
  const message = `keyspace ${keyspace} is strong and always uses a majority, so a request must not set a quorum, got ${requested}`;
  throw new RequestError('NOT_SUPPORTED', message);
}

/** @throws RequestError NOT_SUPPORTED */
export function checkMode({ name, mode }: TopologyKeyspace, needed: KeyspaceMode): void {
  if (mode === needed) return;
  const message =
    mode === 'strong'
      ? `keyspace ${name} is strong: its keys are written by changes, not by puts and deletes`
      : needsStrongKeyspace('a condition or an increment', name);
  throw new RequestError('NOT_SUPPORTED', message);
}

/** @throws RequestError INVALID_VERSION */
export function checkVersion(version: Version): void {
  if (!isVersion(version))
    throw new RequestError('INVALID_VERSION', 'a version must have a timestamp and a 16-byte actor');
}

/**
 * Validates a client's stamp, and merges it into the clock. Call it only where the stamp enters the cluster.
 * @throws RequestError INVALID_VERSION, STAMP_TOO_FAR_AHEAD
 */
export function admitStamp(clocks: MemberClocks, version: Version): void {
  checkVersion(version);
  try {
    clocks.admit(version);
  } catch (error) {
    throw asRequestError(error);
  }
}
