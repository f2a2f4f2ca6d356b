import { StorageError } from '@kv/lsm-storage/core';
import { expect, it } from 'vitest';
import { StorageFailures } from '../../base/storage-failures.ts';
import { Watermarks, type WatermarksDependencies } from './watermarks.ts';

it('a failed seal is reported to its caller before it stops the member', async () => {
  const events: string[] = [];
  const failures = new StorageFailures({ fatal: () => void events.push('stopped') } as never);
  const put = (): Promise<void> => Promise.reject(new StorageError('POISONED', 'an earlier write failed'));
  const topology = (): unknown => ({ keyspaceById: () => ({}) });
  const dependencies = { engine: { scan: () => [], put }, failures, topology } as unknown as WatermarksDependencies;
  const watermarks = new Watermarks(dependencies);
  await new Promise<void>((over) => {
    watermarks.seal({ partition: 0, keyspaceId: 1 }, { ms: 5, counter: 0 }, (durable) => {
      events.push(durable ? 'sealed' : 'not sealed');
      over();
    });
  });
  expect(events).toEqual(['not sealed', 'stopped']);
});
