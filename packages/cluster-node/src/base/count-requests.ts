/** Counts the requests that this member coordinates, by outcome and duration. Counting allocates nothing. */
import type { ReadResult } from '@kv/quorum';
import { countedBy, type Counters } from './counters.ts';
import { isGone, type StoredRecord } from './record.ts';

/** The operation that each request metric counts. */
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

/** The upper bounds of the histogram buckets, in milliseconds. One more bucket holds all longer durations. */
export const durationBoundsMs: readonly number[] = [0.5, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000, 5000, 10_000];

/** The duration histogram for one operation and outcome. */
interface RequestDurations {
  readonly operation: Operations[keyof Operations];
  readonly outcome: string;
  /** The number of requests in each bucket. */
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

/** @param ms the time from the arrival of the request to its answer */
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
 * Like {@link countRead}, but a deleted or expired key counts as absent, although the replicas found a record.
 * @param nowMs the time against which values expire, in milliseconds since 1970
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
