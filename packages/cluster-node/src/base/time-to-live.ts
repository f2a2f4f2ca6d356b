/**
 * Turns a time to live into a deadline. The deadline is fixed once, by the corrected clock, and is the same for every
 * try of the write. It is never derived from the version, because a stamp may be far from the real time.
 */
import type { TopologyKeyspace } from '@kv/wire';
import { RequestError } from './errors.ts';

/** The largest 48-bit number of milliseconds, almost 9000 years. */
const maxTtlMs = 2 ** 48 - 1;
/** Deadlines are capped at the end of the year 9999, the last date that RFC 3339 can express. */
export const maxDeadlineMs = 253_402_300_799_999;

/** The lifetime that a put requests for its value. */
export interface Expiry {
  /** In milliseconds from now; 0 means no expiry. Default: the keyspace's setting. */
  readonly ttlMs?: number | undefined;
  /** An alternative to `ttlMs`, in milliseconds since 1970. The writer fixes it once for all tries. */
  readonly deadline?: number | undefined;
}

/**
 * Returns the expiry time in milliseconds since 1970, or `undefined` if the value never expires.
 * @param nowMs the coordinator's corrected clock
 * @throws RequestError INVALID_TTL
 */
export function deadlineOf({ ttlMs, deadline }: Expiry, keyspace: TopologyKeyspace, nowMs: number): number | undefined {
  const lastsMs = ttlMs ?? keyspace.ttlMs ?? 0;
  if (!(Number.isInteger(lastsMs) && lastsMs >= 0 && lastsMs <= maxTtlMs)) {
    throw new RequestError('INVALID_TTL', `a time to live must be 1 to 2^48-1 ms, or 0 for ever, got ${lastsMs}`);
  }
  if (deadline !== undefined) return Math.min(deadline, maxDeadlineMs);
  return lastsMs === 0 ? undefined : Math.min(Math.trunc(nowMs) + lastsMs, maxDeadlineMs);
}
