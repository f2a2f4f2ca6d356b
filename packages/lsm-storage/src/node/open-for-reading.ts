/**
 * Opens a store that another process may be writing. A file that the manifest lists may be removed before it is opened.
 * Then the manifest has changed too, and the next attempt finds the replacement. Open files stay readable even if the
 * writer removes them.
 */

import { StorageEngine, StorageError, type StorageOptions, type StoragePorts } from '../core/index.ts';
import { NodeFileSystem } from './node-file-system.ts';
import { openManifestSnapshot } from './sqlite/manifest-snapshot.ts';
import { OpenFiles } from './system/open-files.ts';

const MAX_ATTEMPTS = 10;

/** Keeps as many files open as possible, because a file that the writer removes cannot be opened again. */
const openFiles = new OpenFiles(Infinity);

export async function openForReading(
  directory: string,
  ports: Omit<StoragePorts, 'manifest' | 'fileSystem'>,
  options: StorageOptions,
): Promise<StorageEngine> {
  const fileSystem = new NodeFileSystem(directory, { openFiles });
  let before: string | undefined;
  for (let attempt = 1; ; attempt++) {
    const manifest = await openManifestSnapshot(directory);
    try {
      return await StorageEngine.open({ ...ports, fileSystem, manifest }, { ...options, readOnly: true });
    } catch (error) {
      // Do not retry if the same error occurs twice in a row: that is real damage, and not a race with the writer.
      if (!isOfFiles(error) || error.message === before) throw error;
      if (attempt === MAX_ATTEMPTS) {
        const message = `${directory} is being written, and changed while it was opened; open it again`;
        throw new StorageError('IO_ERROR', message, { cause: error });
      }
      before = error.message;
    }
  }
}

function isOfFiles(error: unknown): error is StorageError {
  return error instanceof StorageError && (error.code === 'CORRUPTION' || error.code === 'NOT_FOUND');
}
