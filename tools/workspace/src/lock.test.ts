import { existsSync, mkdirSync, mkdtempSync, rmSync, utimesSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterAll, expect, it } from 'vitest';
import { withLock } from '../lock.mjs';

const folder = mkdtempSync(join(tmpdir(), 'kv-lock-'));
afterAll(() => rmSync(folder, { recursive: true }));

it('runs one work at a time, also after one has failed', async () => {
  const path = join(folder, 'turns');
  const events: string[] = [];
  const failing = (name: string) => async () => {
    events.push(`${name} begins`);
    await nextTurn();
    events.push(`${name} ends`);
    throw new Error(name);
  };
  const results = await Promise.allSettled([withLock(path, failing('a')), withLock(path, failing('b'))]);
  expect(events).toEqual(['a begins', 'a ends', 'b begins', 'b ends']);
  expect(results.map(({ status }) => status)).toEqual(['rejected', 'rejected']);
  expect(existsSync(path)).toBe(false);
});

it('takes over the lock of a killed process', async () => {
  const path = join(folder, 'abandoned');
  mkdirSync(path);
  utimesSync(path, 0, 0);
  await expect(withLock(path, () => Promise.reject(new Error('it ran')))).rejects.toThrow('it ran');
});
