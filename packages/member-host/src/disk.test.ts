import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { serverDiskPorts } from './disk.ts';

it('a server offers no read within the call, and asks for the free space without waiting', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'kv-disk-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const { fileSystem, diskSpace } = serverDiskPorts(folder);
  const file = await fileSystem.open('file', 'create');
  await file.write(0, [Uint8Array.of(1), Uint8Array.of(2)]);
  expect(file.isQuick?.()).toBe(false);
  expect(await file.read(0, 2)).toEqual(Uint8Array.of(1, 2));
  await file.close();

  const first = diskSpace?.();
  expect(diskSpace?.()).toBe(first);
  await vi.waitFor(() => expect(diskSpace?.()).not.toBe(first));
  expect(diskSpace?.().total).toBe(first?.total);
});
