/**
 * Time to live: until when a value lives. The deadline is a time, fixed once when the write is made by a clock that the members
 * agree on, and the same for every try of it. It never follows from the version: a stamp may be far from the time.
 */
import type { TopologyKeyspace } from '@kv/wire';
import { RequestError } from './errors.ts';

/** The longest time to live: what 48 bits of milliseconds hold, almost 9000 years. */
const maxTtlMs = 2 ** 48 - 1;
/** The last deadline, whatever would be later: the end of the year 9999, behind which RFC 3339 has no dates. */
export const maxDeadlineMs = 253_402_300_799_999;

/** What a put says of how long its value lives. */
export interface Expiry {
  /** In milliseconds from now on; 0: for ever. Default: the keyspace's. */
  readonly ttlMs?: number | undefined;
  /** Milliseconds since 1970, as whoever made the write fixed it: the same for every try. Instead of `ttlMs`. */
  readonly deadline?: number | undefined;
}

/**
 * Milliseconds since 1970 from which on the value is a tombstone; `undefined`: it lives for ever.
 * @param nowMs milliseconds since 1970 by the corrected clock of the coordinator
 * @throws RequestError INVALID_TTL
 */
export function deadlineOf({ ttlMs, deadline }: Expiry, keyspace: TopologyKeyspace, nowMs: number): number | undefined {
  const lastsMs = ttlMs ?? keyspace.ttlMs ?? 0;
  if (!(Number.isInteger(lastsMs) && lastsMs >= 0 && lastsMs <= maxTtlMs)) {
    throw new RequestError('INVALID_TTL', `a time to live is 1 to 2^48-1 ms, or 0 for ever, got ${lastsMs}`);
  }
  if (deadline !== undefined) return Math.min(deadline, maxDeadlineMs);
  return lastsMs === 0 ? undefined : Math.min(Math.trunc(nowMs) + lastsMs, maxDeadlineMs);
}
