/** Counts the requests that this member coordinated: what each came to, and how long it took. It makes no object for a request. */
import type { ReadResult } from '@kv/quorum';
import { countedBy, type Counters } from './counters.ts';
import { isGone, type StoredRecord } from './record.ts';

/** Of each metric that counts requests, the operation. */
const operations = {
  kv_reads_total: 'read',
  kv_writes_total: 'write',
  kv_changes_total: 'change',
  kv_scan_pages_total: 'scan',
} as const;

type Operations = typeof operations;

export type RequestCounter = {
  [Name in keyof Counters]: (typeof countedBy)[Name][0] extends keyof Operations ? Name : never;
}[keyof Counters];

/** The longest time of each bucket, in milliseconds. What took longer is in one more. */
export const durationBoundsMs: readonly number[] = [0.5, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000, 5000, 10_000];

/** Of the requests for one operation that had the same outcome. */
interface RequestDurations {
  readonly operation: Operations[keyof Operations];
  readonly outcome: string;
  /** How many are in each bucket. */
  readonly counts: Float64Array;
  sumMs: number;
}

export type Durations = Readonly<Record<RequestCounter, RequestDurations>>;

export function createDurations(): Durations {
  const all = Object.entries(countedBy).flatMap(([name, [metric, , outcome = '']]) => {
    if (!(metric in operations)) return [];
    const counts = new Float64Array(durationBoundsMs.length + 1);
    return [[name, { operation: operations[metric as keyof Operations], outcome, counts, sumMs: 0 }]];
  });
  return Object.fromEntries(all) as Durations;
}

interface Counting {
  readonly counters: Counters;
  readonly durations: Durations;
}

/** @param ms from when this member was asked to its answer */
export function countRequest({ counters, durations }: Counting, name: RequestCounter, ms: number): void {
  counters[name] += 1;
  const histogram = durations[name];
  let bucket = 0;
  while (ms > (durationBoundsMs[bucket] ?? Number.POSITIVE_INFINITY)) bucket += 1;
  histogram.counts[bucket] = (histogram.counts[bucket] ?? 0) + 1;
  histogram.sumMs += ms;
}

const readCounters = {
  found: 'readsFound',
  siblings: 'readsFound',
  absent: 'readsAbsent',
  unavailable: 'readsUnavailable',
  'repair-incomplete': 'readsRepairIncomplete',
  'timed-out': 'readsTimedOut',
} as const;

export function countRead(counting: Counting, outcome: keyof typeof readCounters, ms: number): void {
  countRequest(counting, readCounters[outcome], ms);
  if (outcome === 'siblings') counting.counters.readsSiblings += 1;
}

/**
 * As {@link countRead}. Replicas find a record of a deleted or expired key, but the client is told that the key is absent.
 * @param nowMs milliseconds since 1970, the time that deadlines are compared with
 */
export function countStoredRead(counting: Counting, result: ReadResult<StoredRecord>, nowMs: number, ms: number): void {
  const isAbsent = result.outcome === 'found' && isGone(result.value, nowMs);
  countRead(counting, isAbsent ? 'absent' : result.outcome, ms);
}

/** The counter for each outcome of a write. */
export const writeCounters = {
  applied: 'writesApplied',
  superseded: 'writesSuperseded',
  rejected: 'writesRejected',
  unknown: 'writesUnknown',
} as const;

/** The counter for each outcome of a change in a strong keyspace. */
export const changeCounters = {
  applied: 'changesApplied',
  conflict: 'changesConflicting',
  unavailable: 'changesUnavailable',
  unknown: 'changesUnknown',
} as const;
