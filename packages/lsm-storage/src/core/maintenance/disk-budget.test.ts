import { expect, it, vi } from 'vitest';
import { CrashableFileSystem } from '../../contract/index.ts';
import { MANIFEST_FILE, valueFileName } from '../io/file-names.ts';
import { createFile } from '../io/with-file.ts';
import { DiskBudget } from './disk-budget.ts';

it('pinnedUpTo() caches the file list of a finished checkpoint, until the checkpoint is removed or another one begins', async () => {
  const fileSystem = new CrashableFileSystem();
  const budget = new DiskBudget({ fileSystem, store: { heldBytes: 0 }, reserve: { bytes: 0 } } as never);
  const add = (name: string): Promise<void> => createFile(fileSystem, `checkpoints/copy/${name}`, new Uint8Array(1));
  await fileSystem.createDirectory('checkpoints');
  await fileSystem.createDirectory('checkpoints/copy');
  await add(valueFileName(3));
  expect(await budget.pinnedUpTo()).toBe(3);
  await add(valueFileName(5));
  await add(MANIFEST_FILE);
  expect(await budget.pinnedUpTo()).toBe(5);

  const list = vi.spyOn(fileSystem, 'list');
  expect(await budget.pinnedUpTo()).toBe(5);
  expect(list.mock.calls).toEqual([['checkpoints']]);

  budget.forgetCheckpoints();
  await add(valueFileName(7));
  expect(await budget.pinnedUpTo()).toBe(7);
  for (const name of await fileSystem.list('checkpoints/copy')) await fileSystem.remove(`checkpoints/copy/${name}`);
  expect(await budget.pinnedUpTo()).toBe(0);
});
