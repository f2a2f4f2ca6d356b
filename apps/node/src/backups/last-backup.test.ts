import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { LastBackup } from './last-backup.ts';

let data: string;
beforeEach(() => {
  data = mkdtempSync(join(tmpdir(), 'kv-last-backup-'));
  vi.useFakeTimers({ toFake: ['Date'], now: 100_000 });
});
afterEach(() => {
  vi.useRealTimers();
  rmSync(data, { recursive: true });
});

it('LastBackup.ageMs counts from the latest recorded time, also after a restart', async () => {
  const backup = new LastBackup(data);
  expect(backup.ageMs).toBeUndefined();
  await Promise.all([backup.record(70_000), backup.record(40_000)]);
  expect([backup.ageMs, new LastBackup(data).ageMs]).toEqual([30_000, 30_000]);
});

it('LastBackup.ageMs grows even if the recorded time is in the future', async () => {
  const backup = new LastBackup(data);
  await backup.record(Number.MAX_SAFE_INTEGER);
  vi.setSystemTime(105_000);
  expect(backup.ageMs).toBe(5000);
});

it('LastBackup.ageMs is undefined if the file is corrupted', () => {
  writeFileSync(join(data, 'last-backup'), '\0\0');
  expect(new LastBackup(data).ageMs).toBeUndefined();
});
