/**
 * A manifest with an in-memory database that each commit writes out as one synced file. It runs the production SQL on
 * any `FileSystem`, including a simulated one.
 */

import { dirname } from 'node:path/posix';
import { CorruptionError, StorageError } from '../../core/base/errors.ts';
import type { FileSystem } from '../../core/index.ts';
import { MANIFEST_FILE } from '../../core/io/file-names.ts';
import { createFile, replaceFile, withFile } from '../../core/io/with-file.ts';
import { openSqlite } from './open-sqlite.ts';
import { type SqliteDatabase, SqliteManifest } from './sqlite-manifest.ts';

/** Reads the existing image, or starts with an empty one. */
export async function openManifestImage(fileSystem: FileSystem, path: string = MANIFEST_FILE): Promise<SqliteManifest> {
  let durable = await readImage(fileSystem, path);
  return new SqliteManifest(databaseOf(durable, path), {
    afterCommit: async (committed) => {
      const image = new Uint8Array(committed.serialize());
      await replaceFile(fileSystem, path, image);
      durable = image;
    },
    // Restore from memory: without a free descriptor, the disk cannot be read either.
    reopen: async () => databaseOf(durable, path),
    openCopy: (copy) => openManifestImage(fileSystem, copy),
    copyTo: async (copied, target, finish) => {
      const copy = databaseOf(new Uint8Array(copied.serialize()), target);
      finish(copy);
      await createFile(fileSystem, target, new Uint8Array(copy.serialize()));
      await fileSystem.syncDirectory(dirname(target));
    },
  });
}

async function readImage(fileSystem: FileSystem, path: string): Promise<Uint8Array | undefined> {
  if (!(await fileSystem.exists(path))) return undefined;
  return withFile(fileSystem, path, 'read', async (file) => file.read(0, await file.size()));
}

/** The database of an image; an empty one if there is no image. */
function databaseOf(image: Uint8Array | undefined, path: string): SqliteDatabase {
  if (image === undefined) return openSqlite(':memory:');
  try {
    return openSqlite(Buffer.from(image));
  } catch (cause) {
    if (cause instanceof StorageError) throw cause;
    throw new CorruptionError(path, 0, 'it is not the image of a database', { cause });
  }
}
