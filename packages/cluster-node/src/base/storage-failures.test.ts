import { StorageError } from '@kv/lsm-storage/core';
import { expect, it } from 'vitest';
import { createCounters } from './counters.ts';
import { FreeSpace } from './storage-failures.ts';

it('a shortage of file descriptors ends only when a write succeeds', () => {
  let now = 0;
  const nothing = () => undefined;
  const room = new FreeSpace({
    clock: { monotonicMs: () => now, wallMs: () => now },
    counters: createCounters(),
    diskSpace: () => ({ free: 1e9, total: 1e9 }),
    engine: { stats: () => ({ memtableBytes: 0, diskFull: false }) },
    log: { info: nothing, warn: nothing, error: nothing },
  } as unknown as ConstructorParameters<typeof FreeSpace>[0]);
  room.noteShortage(new StorageError('TOO_MANY_FILES', 'no file can be opened'));
  now = 11_000;
  room.tick();
  expect(room.fullForMs).toBe(11_000);
  room.checkRecovery();
  expect(room.fullForMs).toBeUndefined();
});
