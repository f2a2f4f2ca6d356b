/** Opens a file for one piece of work, and closes it afterwards. */

import { isShortage, StorageError } from '../base/errors.ts';
import type { FileSystem, OpenMode, StorageFile } from '../ports/file-system.ts';
import { temporaryFileName } from './file-names.ts';

/** Closes the file also if the work fails, and then throws the error of the work. */
export async function withFile<T>(
  fileSystem: FileSystem,
  path: string,
  mode: OpenMode,
  work: (file: StorageFile) => Promise<T>,
): Promise<T> {
  const file = await fileSystem.open(path, mode);
  let outcome: T;
  try {
    outcome = await work(file);
  } catch (error) {
    await file.close().catch(() => undefined);
    throw error;
  }
  await file.close();
  return outcome;
}

export function sizeOf(fileSystem: FileSystem, path: string): Promise<number> {
  return withFile(fileSystem, path, 'read', (file) => file.size());
}

/** Writes a new file and syncs it. Its name is durable only once its directory is synced too. */
export function createFile(fileSystem: FileSystem, path: string, bytes: Uint8Array): Promise<void> {
  return withFile(fileSystem, path, 'create', async (file) => {
    await file.write(0, [bytes]);
    await file.sync();
  });
}

/**
 * Replaces a small file atomically and durably: a crash leaves the old or the new file. After `DISK_FULL` or
 * `TOO_MANY_FILES`, the old file remains.
 */
export async function replaceFile(fileSystem: FileSystem, path: string, bytes: Uint8Array): Promise<void> {
  const temporary = temporaryFileName(path);
  if (await fileSystem.exists(temporary)) await fileSystem.remove(temporary);
  await createFile(fileSystem, temporary, bytes);
  await fileSystem.rename(temporary, path);
  try {
    await fileSystem.syncDirectory(path.slice(0, Math.max(0, path.lastIndexOf('/'))));
  } catch (cause) {
    if (!isShortage(cause)) throw cause;
    throw new StorageError('IO_ERROR', `${path} was replaced, but perhaps not durably: ${cause.message}`, { cause });
  }
}
