/** Makes files and the names in folders durable, for the code outside the storage engine. */
import { closeSync, fsync, fsyncSync, openSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { promisify } from 'node:util';

export async function syncFile(path: string): Promise<void> {
  // Windows syncs only a file that is open for writing.
  const file = await open(path, 'r+');
  await sync(file).finally(() => file.close());
}

/** Does nothing where the file system cannot sync folders. Names are then as durable as the system makes them. */
export async function syncFolder(path: string): Promise<void> {
  const folder = await open(path, 'r');
  await sync(folder)
    .catch(ignoreUnsupported)
    .finally(() => folder.close());
}

/** Like {@link syncFolder}, but it blocks. */
export function syncFolderNow(path: string): void {
  const folder = openSync(path, 'r');
  try {
    fsyncSync(folder);
  } catch (error) {
    ignoreUnsupported(error);
  } finally {
    closeSync(folder);
  }
}

/** Under Yarn's Plug'n'Play, `handle.sync` throws "Method not implemented". */
function sync(handle: FileHandle): Promise<void> {
  return promisify(fsync)(handle.fd);
}

/** Windows, network mounts and the shared folders of virtual machines answer with these codes. The engine ignores the same ones. */
function ignoreUnsupported(error: unknown): void {
  if (!['EINVAL', 'ENOTSUP', 'EPERM'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
}
