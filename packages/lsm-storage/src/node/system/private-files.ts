/**
 * Makes the files of a store inaccessible to other users. The store's directory itself keeps its mode, because it may be a mount point
 * or hold other files.
 */

import { closeSync, openSync, statSync } from 'node:fs';
import { chmod, lstat, readdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { inBatches } from '../../core/base/in-batches.ts';
import { isStoreFile } from '../../core/io/file-names.ts';

/** The permissions for new files and directories. The umask restricts them further. */
export interface Modes {
  readonly file: number;
  readonly directory: number;
}

const SET_GROUP_ID = 0o2000;
const FOR_OWNER: Modes = { file: 0o600, directory: 0o700 };
const FOR_GROUP: Modes = { file: 0o660, directory: 0o770 };

/**
 * Returns the permissions for a directory's files. The group gets access only if an operator has set the set-group-ID bit, because the
 * group may otherwise include all users.
 */
export function modesIn(directory: string): Modes {
  try {
    return statSync(directory).mode & SET_GROUP_ID ? FOR_GROUP : FOR_OWNER;
  } catch {
    return FOR_OWNER;
  }
}

/**
 * Creates an empty private file before SQLite does, because SQLite would make it readable for all users. SQLite gives its log the mode
 * of the database. An existing file is not opened, because closing it would release the locks of this process.
 */
export function createForSqlite(path: string): void {
  try {
    closeSync(openSync(path, 'wx', modesIn(dirname(path)).file));
  } catch {
    // Ignore the error: either the file exists, or SQLite will report why it cannot be created.
  }
}

/**
 * Removes other users' permissions from the existing files and subdirectories of a store, such as those of a copy. Never fails: a file may
 * belong to another user, and some file systems have no modes.
 */
export async function makePrivate(directory: string): Promise<void> {
  const forbidden = 0o777 & ~modesIn(directory).directory;
  const restrict = async (path: string): Promise<void> => {
    const stats = await lstat(path);
    if (stats.mode & forbidden && !stats.isSymbolicLink()) await chmod(path, stats.mode & 0o7777 & ~forbidden);
  };
  const names = (await readdir(directory).catch(() => [])).filter(isStoreFile);
  await inBatches(names, (name) => restrict(join(directory, name)).catch(() => undefined));
}
