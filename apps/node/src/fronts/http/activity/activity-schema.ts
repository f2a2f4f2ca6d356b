/** The schema of `GET /v1/cluster/activity`. The types in `@kv/admin-client` describe the same answer. */
import { z } from 'zod';

const amount = z.number().nonnegative();
const described = (description: string) => amount.meta({ description });

const traffic = z.object({
  perSecond: amount,
  failedPerSecond: described('Requests that found too few replicas, timed out or had an unknown outcome.'),
  bytesPerSecond: described('Bytes of keys and values that were read or written.'),
  p50Ms: described('Absent without requests.').optional(),
  p99Ms: described('Absent without requests.').optional(),
});

const sums = { total: traffic, operations: z.object({ read: traffic, write: traffic, scan: traffic }) };
const refusedPerSecond = described(
  'Requests that were refused before they began. They are not part of the rates in `total`.',
);
const waitP99Ms = described('The 99th percentile of the time that requests waited to start.').optional();
const named = { id: z.string(), name: z.string() };

const reportedMember = z.object({
  ...named,
  state: z.literal('reported'),
  version: z.string(),
  uptimeMs: amount,
  storedBytes: amount,
  disk: z.object({ free: amount, total: amount }).optional(),
  ...sums,
  refusedPerSecond,
  waitP99Ms,
  keyspaces: z
    .array(traffic.extend({ name: z.string() }))
    .meta({ description: 'The eight busiest keyspaces of the node.' }),
  storage: z.object({
    replicaReadsPerSecond: amount,
    replicaWritesPerSecond: amount,
    cacheHitsPerSecond: amount,
    cacheMissesPerSecond: amount,
    diskReadsPerSecond: amount,
    diskSyncsPerSecond: amount,
    diskWrittenBytesPerSecond: amount,
  }),
  hints: z
    .object({ count: amount, bytes: amount })
    .meta({ description: 'The hints that the node keeps for other nodes.' }),
  catchingUp: z.object({ hints: amount, ranges: amount }).optional().meta({
    description:
      'Present while the node catches up: the hints that wait for the node, and the ranges that it has yet to compare.',
  }),
  repairDebtMs: amount.optional(),
  process: z.object({ processorMs: amount, memoryBytes: amount, memoryLimitBytes: amount }).optional().meta({
    description: 'CPU time since the start, resident memory, and the memory of the machine or container.',
  }),
});

const missingMember = z.object({
  ...named,
  state: z.enum(['down', 'silent']).meta({ description: 'The node is believed down, or did not answer in time.' }),
  release: z
    .int()
    .optional()
    .meta({ description: 'The last release that an unresponsive node reported: 10 for 0.10.0.' }),
});

const shownKey = {
  keyspace: z.string(),
  key: z.string().optional().meta({ description: 'Absent if the caller may not scan the key.' }),
  encoding: z.literal('base64url').optional().meta({ description: 'Present if the key is not UTF-8.' }),
  truncated: z.literal(true).optional().meta({ description: 'The key is longer than 256 bytes.' }),
};

const slowRequest = z.object({
  ...shownKey,
  atMs: described('When the request ended, in milliseconds since 1970.'),
  durationMs: described('Time from the arrival of the request to its answer.'),
  waitMs: described('The part of `durationMs` before the request started.').optional(),
  bytes: described('Bytes of the values that the request read or wrote. For a scan they include the keys.').optional(),
  slowestReplica: z
    .object({ name: z.string(), latencyMs: amount })
    .optional()
    .meta({ description: 'The replica for which the request waited longest.' }),
  deletedKeys: described('The deleted and expired keys that a scan skipped.').optional(),
  coordinator: z.string(),
  operation: z.enum(['read', 'write', 'scan']),
  outcome: z.string(),
  receipt: z.looseObject({}).optional().meta({ description: 'As in the header `KV-Receipt`.' }),
});

export const activitySchema = z.object({
  atMs: described('When the answering node collected the figures, in milliseconds since 1970.'),
  ...sums,
  refusedPerSecond,
  waitP99Ms,
  keyspaces: z.array(z.object({ name: z.string(), ...sums })).meta({ description: 'The busiest first.' }),
  members: z.array(z.union([reportedMember, missingMember])),
  hotKeys: z
    .array(z.object({ ...shownKey, partition: amount, perSecond: amount, writesPerSecond: amount }))
    .optional()
    .meta({ description: 'At most 20. The rates are estimates from a sample.' }),
  hotPartitions: z.array(z.object({ partition: amount, perSecond: amount })).optional(),
  slowRequests: z.array(slowRequest).optional().meta({ description: 'At most 20, of the last minute.' }),
  slowRequestsOfHour: z.array(slowRequest).optional().meta({ description: 'At most 20, of the last hour.' }),
});
