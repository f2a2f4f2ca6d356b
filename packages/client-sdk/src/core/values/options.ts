/** The options of calls. Strong keyspaces refuse `r`, `w` and `level`: there a majority always answers. */

import type { ConsistencyLevel } from '@kv/quorum';
import { KvError, type KvErrorCode } from './errors.ts';
import { wrongNumber } from './option-names.ts';
import { isDuration, millisecondsOf, type TemporalDuration, type TemporalTime } from './temporal.ts';

export interface CallOptions {
  /** Milliseconds until the call fails if it is not answered, 1 to 2^31-1. Default: the client's timeout, which waiting can extend. */
  readonly timeoutMs?: number | TemporalDuration | undefined;
  /** Aborts the call. A write that was already sent may still be applied. */
  readonly signal?: AbortSignal | undefined;
  /**
   * If true, other servers (fallbacks) count towards the quorum in place of owners that are down; the receipt shows if they did. Default:
   * the keyspace's setting. Strong keyspaces and those with siblings count only owners, and refuse `true`.
   */
  readonly sloppy?: boolean | undefined;
  /** How many replicas must answer, by name, such as `one` or `all`, in place of `r` or `w`. */
  readonly level?: ConsistencyLevel | undefined;
}

export interface ReadOptions extends CallOptions {
  /** The number of replicas that must answer, 1 to N. Default: a majority. */
  readonly r?: number | undefined;
}

export interface WriteOptions extends CallOptions {
  /** The number of replicas that must store the write durably, 1 to N. Default: a majority. */
  readonly w?: number | undefined;
  /**
   * In a keyspace with siblings: the context that a read of this key returned. The write replaces the values of that read, and keeps
   * all others. Default: it replaces nothing.
   */
  readonly context?: string | undefined;
}

/** Conditions, for strong keyspaces only. If the condition does not hold, the call fails with `CONFLICT` and changes nothing. */
export interface Conditions {
  /**
   * Write only if the key has this version: the `version` of an entry, of a write or of a conflict. The version of an entry without a
   * value, or of a `delete`, means that the key still has no value. A strong keyspace refuses `undefined`, unless `ifAbsent` is true.
   */
  readonly ifMatch?: string | undefined;
  /** Write only if the key has no value. Default false. */
  readonly ifAbsent?: boolean | undefined;
}

export interface DeleteOptions extends WriteOptions, Conditions {}

export interface ExpiryOptions {
  /** How long the value lives, in milliseconds from now; 0: for ever. Default: the keyspace's, but `update` keeps the deadline. */
  readonly ttlMs?: number | TemporalDuration | undefined;
  /** In place of `ttlMs`: the time at which the value expires, as a Date, a time of Temporal, or in milliseconds since 1970. */
  readonly expiresAt?: number | Date | TemporalTime | undefined;
}

export interface SetOptions extends WriteOptions, Conditions, ExpiryOptions {
  /** The content type to store with the value. Default: the standard type for bytes, text or JSON. */
  readonly contentType?: string | undefined;
}

/** The longest delay that `setTimeout` supports. A timer with a longer delay would fire at once. */
const maxTimeoutMs = 2 ** 31 - 1;

/** Returns the timeout in milliseconds. @throws KvError with this code */
export function checkTimeout(given: number | TemporalDuration, code: KvErrorCode = 'INVALID_TIMEOUT'): number {
  const ms = millisecondsOf('a timeout', given, (message) => new KvError(code, message));
  if (typeof ms === 'number' && ms >= 1 && ms <= maxTimeoutMs) return ms;
  throw wrongNumber('a timeout must be a number from 1 to 2^31-1 ms', ms, code);
}

/** The option that marks a call as one of many. It is registered, because the adapters may be bundled with another copy of the client. */
export const oneOfMany: symbol = Symbol.for('kv.oneOfMany');

/** The options that limit how long a call takes. */
export interface CallTime {
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Returns the options with their timeout in milliseconds. @throws KvError INVALID_TIMEOUT */
export function callTimeOf(options: CallOptions): CallTime {
  const { timeoutMs, signal } = options;
  return isDuration(timeoutMs) ? { ...options, signal, timeoutMs: checkTimeout(timeoutMs) } : (options as CallTime);
}
