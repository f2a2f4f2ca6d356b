// @module-tag thorough
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import * as lsm from '@kv/lsm-storage';
import { expect, it } from 'vitest';
import { makeTemporaryFolder } from '../temporary-folder.ts';
import { type Call, methodCalls, readFirst, tryWrongArguments } from './wrong-arguments.ts';

const key = Uint8Array.of(1);
const end = Uint8Array.of(9);
const value = Uint8Array.of(2);
const meta = Uint8Array.of(3);
const ignore = () => undefined;
const read = { background: false, deadlineMs: Infinity, flow: [1] };
const openOptions = {
  ...{ createIfMissing: true, errorIfExists: false, readOnly: false, compression: 'none', compressionLevel: 1 },
  ...{ memoryBudget: 2 ** 20, memtableBytes: 4096, cacheBytes: 0, blockBytes: 4096, separateBytes: 4096 },
  ...{ scaling: 2, garbageRatio: 0.5, compactionBytesPerSecond: 0, slowdownRuns: 24, stopRuns: 48, readsInFlight: 4 },
  ...{ durability: 'none', syncEveryMs: 1000, recovery: 'tolerate-tail', onCompaction: ignore },
  ...{ jobs: lsm.inlineJobs, clock: lsm.systemClock, purge: { versionAt: { offset: 0, length: 1 }, rules: () => [] } },
};

it('each call of the engine accepts an argument of another type, or throws a StorageError', async () => {
  await using home = await makeTemporaryFolder();
  const directory = join(home.path, 'store');
  const other = join(home.path, 'other');
  await using storage = await lsm.openStorage(directory, { durability: 'none', jobs: lsm.inlineJobs });
  // An erasure would wait for the iterators of the first store.
  await using erased = await lsm.openStorage(join(home.path, 'erased'), { durability: 'none', jobs: lsm.inlineJobs });
  await storage.put(key, value, { deadline: 2 ** 45 });
  await storage.flush();
  const run = readdirSync(directory).find((name) => name.endsWith('.run'));
  let iterator: lsm.StorageIterator | undefined;
  const newIterator = () => {
    iterator?.close();
    return (iterator = storage.iterator());
  };
  const calls: Record<string, Call> = {
    ...methodCalls(
      '',
      () => lsm,
      { openStorage: [other, openOptions] },
      (opened: lsm.StorageEngine) => opened.close(),
    ),
    ...methodCalls('', () => lsm, { repairStorage: [other, { compression: 'none' }], diskSpaceOf: [other] }),
    ...methodCalls('', () => lsm, { readLog: [home.path, { after: 0, compression: 'none' }] }, readFirst),
    ...methodCalls(
      'storage.',
      () => storage,
      {
        iterator: [
          {
            gte: key,
            lt: end,
            prefix: key,
            limit: 1,
            reverse: false,
            values: true,
            tombstones: false,
            now: 1,
            landmarks: 9,
            passes: () => false,
          },
        ],
        'iterator interleaved': [{ interleave: { ranges: [{ gte: key, lt: end }], headBytes: 1 } }],
        scan: [{ gt: key, lte: end }],
        scanMeta: [{}],
      },
      readFirst,
    ),
    ...methodCalls('iterator.', newIterator, { nextv: [1, 100], takeMany: [1, 100], seek: [key] }),
    ...methodCalls('scrub.', () => storage.scrub, {
      step: [{ file: 99, offset: 0 }],
      bytesLeft: [{ file: 99, offset: 0 }],
      has: [run],
      isInLog: [run],
    }),
    ...methodCalls('storage.', () => storage, {
      get: [key, 1, { ...read, latest: true }],
      getSync: [key, 1],
      getEntry: [key, 1, {}],
      getEntrySync: [key, 1],
      getMeta: [key, 1],
      readMeta: [key, 1, {}],
      has: [key, 1, {}],
      hasSync: [key, 1],
      getMany: [[key], 1, {}],
      estimateBytes: [key, end],
      approximateBytes: [key, end],
      verify: [{ bytesPerSecond: 0 }],
      lossOf: [run, { bytesPerSecond: 0 }],
      cutOut: [{ file: run, ranges: [], runs: [] }],
      put: [key, value, { meta, deadline: 0, makesRoom: false }],
      apply: [key, { meta, value, deadline: 0 }, () => 'replace', { needs: 'meta', alongside: ignore }],
      applyBatch: [[key], () => [], {}],
      batch: [
        [
          { type: 'put', key, value },
          { type: 'delete', key, meta },
          { type: 'delete-range', from: key, to: end },
        ],
      ],
      delete: [key],
      deleteRange: [key, end],
      compactRange: [key, end],
      setMemoryAside: [0],
    }),
    ...methodCalls('storage.', () => erased, {
      erase: [
        {
          pace: 'full',
          cut: { sequence: 0, segment: 0 },
          except: [{ from: key, to: end }],
          waitMs: 0,
          onProgress: ignore,
        },
      ],
    }),
    'decision of apply': [(decision) => storage.apply(key, { meta, value }, () => decision), { meta, value }],
    'decision of applyBatch': [(operations) => storage.applyBatch([key], () => operations), []],
    ...methodCalls(
      'storage.',
      () => storage,
      { checkpoint: ['name', { verify: false, bytesPerSecond: 0, decided: ignore }] },
      ({ path }: lsm.Checkpoint) => rmSync(join(directory, path), { recursive: true }),
    ),
    ...methodCalls('keptLog.', () => storage.keptLog, {
      begin: ['name'],
      segments: ['name'],
      drop: ['name', ['none']],
      end: ['name'],
    }),
  };
  const { faults, accepted } = await tryWrongArguments(calls, ['StorageError']);
  expect.soft(faults).toEqual([]);
  await expect(accepted).toMatchFileSnapshot('../../testdata/accepted-arguments/engine.txt');
});
