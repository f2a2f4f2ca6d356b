import { expect, it } from 'vitest';
import { type ActivityReport, encodeFrame } from '../index.ts';

const work = {
  refusals: 1,
  replicaReads: 2,
  replicaWrites: 3,
  cacheHits: 4,
  cacheMisses: 5,
  diskReads: 6,
  diskSyncs: 7,
  diskWrittenBytes: 8,
};
const u64 = (...numbers: number[]): string => numbers.map((number) => String(number).padStart(16, '0')).join('');
const header = { operationId: 0, epoch: 0, keyspaceId: 0, deadlineMs: 0, stamp: { ms: 0, counter: 0 } };

it('the bytes of an activity report never change', () => {
  const sampled = { keyspaceId: 1, key: Uint8Array.of(0x6b), truncated: false };
  const report: ActivityReport = {
    type: 'activity-report',
    release: '3',
    uptimeMs: 1,
    storedBytes: 2,
    disk: { free: 3, total: 4 },
    hints: { count: 5, bytes: 6 },
    repairDebtMs: 7,
    windowMs: 8,
    work,
    traffic: [{ keyspaceId: 1, operation: 'write', failures: 2, bytes: 3, firstBucket: 4, durations: [5] }],
    samples: {
      keys: [{ ...sampled, hash: 2, partition: 3, requests: 4, writes: 5 }],
      partitions: [{ partition: 1, requests: 2 }],
      slow: [{ ...sampled, atMs: 2, durationMs: 1, operation: 'scan', outcome: 'a' }],
    },
  };
  const expected = [
    `0001 33 ${u64(1, 2)} 01 ${u64(3, 4, 5, 6)} 01 ${u64(7, 8)} ${u64(1, 2, 3, 4, 5, 6, 7, 8)}`,
    `00000001 00000001 02 00000002 ${u64(3)} 04 00000001 00000005`,
    '01 00000001 00000001 0001 6b 00 00000002 0003 00000004 00000005',
    '00000001 0001 00000002',
    '00000001 00000001 0001 6b 00 000000000002 000003e8 03 0001 61 00',
  ];
  expect(Buffer.from(encodeFrame(header, report)).toString('hex', 33)).toBe(expected.join('').replaceAll(' ', ''));
});

it('the bytes of a history report never change', () => {
  const period = {
    endMs: 1,
    windowMs: 2,
    reads: 3,
    writes: 4,
    failures: 5,
    firstBucket: 6,
    durations: [7],
    hints: 8,
    work,
  };
  const expected = `00000001 000000000001 000000000002 00000003 00000004 00000005 06 00000001 00000007 ${u64(8, 1, 2, 3, 4, 5, 6, 7, 8)}`;
  const frame = encodeFrame(header, { type: 'history-report', periods: [period] });
  expect(Buffer.from(frame).toString('hex', 33)).toBe(expected.replaceAll(' ', ''));
});
