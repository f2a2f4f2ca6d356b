/** The messages about the activity of a member, as fast-check arbitraries. */
import * as fc from 'fast-check';
import type { Arbitrary } from 'fast-check';
import type { ActivityReport, ActivityRequest } from '../index.ts';
import { type HistoryReport, type HistoryRequest, maxSampledKeyBytes } from '../internal.ts';
import { bytes, receipt, record, safe, text, u16, u32, u48, u8, uuid } from './field-arbitraries.test.ts';

const few = { maxLength: 3 };
const operation = fc.constantFrom('read' as const, 'write' as const, 'scan' as const);
const sampledKey = { keyspaceId: u32, key: bytes(0, 20, maxSampledKeyBytes), truncated: fc.boolean() };
const durationMs = u32.map((us) => us / 1000);
const durations = fc.array(u32, few);

const work = record({
  refusals: safe,
  replicaReads: safe,
  replicaWrites: safe,
  cacheHits: safe,
  cacheMisses: safe,
  diskReads: safe,
  diskSyncs: safe,
  diskWrittenBytes: safe,
});
const period = record({
  endMs: u48,
  windowMs: u48,
  reads: u32,
  writes: u32,
  failures: u32,
  firstBucket: u8,
  durations,
  hints: safe,
  work,
});

const traffic = fc.array(
  record({ keyspaceId: u32, operation, failures: u32, bytes: safe, firstBucket: u8, durations }),
  few,
);
const waits = record({ firstBucket: u8, durations });
const slow = record({ ...sampledKey, atMs: u48, durationMs, operation, outcome: text(64) }, { receipt });
const causes = record(
  { waitMs: durationMs, bytes: u32, deletedKeys: u32 },
  { awaited: record({ replica: uuid, ms: durationMs }) },
);

const samples = record({
  keys: fc.array(record({ ...sampledKey, hash: u32, partition: u16, requests: u32, writes: u32 }), few),
  partitions: fc.array(record({ partition: u16, requests: u32 }), few),
  slow: fc.array(slow, few),
});

export const activityMessages: {
  readonly 'activity-request': Arbitrary<ActivityRequest>;
  readonly 'activity-report': Arbitrary<ActivityReport>;
  readonly 'history-request': Arbitrary<HistoryRequest>;
  readonly 'history-report': Arbitrary<HistoryReport>;
} = {
  'history-request': record({ type: fc.constant('history-request'), span: fc.constantFrom('5m', '1h') }),
  'history-report': record(
    { type: fc.constant('history-report'), periods: fc.array(period, few) },
    { waits: fc.array(waits, few) },
  ),
  'activity-request': record({ type: fc.constant('activity-request'), samples: fc.boolean() }),
  'activity-report': record(
    {
      type: fc.constant('activity-report'),
      release: text(64),
      uptimeMs: safe,
      storedBytes: safe,
      hints: record({ count: safe, bytes: safe }),
      windowMs: safe,
      work,
      traffic,
    },
    {
      disk: record({ free: safe, total: safe }),
      repairDebtMs: safe,
      samples,
      process: record({ processorMs: safe, memoryBytes: safe, memoryLimitBytes: safe }),
      backlog: record({
        rangesToCompare: u32,
        hints: fc.array(record({ owner: uuid, count: safe, oldestAgeMs: safe }), few),
      }),
      latency: record({
        waits,
        refused: traffic,
        causes: fc.array(causes, few),
        slowOfHour: fc.array(record({ sample: slow, causes }), few),
      }),
    },
  ).filter(
    ({ process, backlog, latency }) =>
      (process !== undefined || backlog === undefined) && (backlog !== undefined || latency === undefined),
  ),
};
