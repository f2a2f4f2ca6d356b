import { expect, it } from 'vitest';
import { CrashableFileSystem } from '../../contract/index.ts';
import { codeOf } from '../../testing/store.ts';
import { StorageError } from '../base/errors.ts';
import { withFile } from './with-file.ts';

it('withFile throws the error of close(), unless the work itself has failed', async () => {
  const disk = new CrashableFileSystem();
  disk.place('file', new Uint8Array(1));
  disk.observe(({ operation }) => {
    if (operation === 'close') throw new StorageError('IO_ERROR', 'closing');
    return undefined;
  });
  const full = (): Promise<void> => Promise.reject(new StorageError('DISK_FULL', 'writing'));
  expect(await codeOf(() => withFile(disk, 'file', 'modify', full))).toBe('DISK_FULL');
  expect(await codeOf(() => withFile(disk, 'file', 'modify', () => Promise.resolve()))).toBe('IO_ERROR');
});
