/**
 * Reads the manifest of a store that another engine may be writing, as of one commit. SQLite's locks exclude readers
 * while the writer runs. So this reads a private copy of the database and of its write-ahead log, which holds the
 * latest commits.
 */

import { chmod, copyFile, mkdtemp, readdir, readFile, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { StorageError } from '../../core/base/errors.ts';
import type { Manifest } from '../../core/index.ts';
import { MANIFEST_FILE } from '../../core/io/file-names.ts';
import { errnoOf, fileError } from '../system/file-errors.ts';
import { copiesIn, openAsOneFile } from './manifest-file.ts';
import { refuseForeignLog, refuseForeignLogOf } from './manifest-log.ts';
import { openSqlite } from './open-sqlite.ts';
import { withLog } from './sqlite-log.ts';
import { SqliteManifest } from './sqlite-manifest.ts';

const LOG_FILE = `${MANIFEST_FILE}-wal`;

/** A copy is retried if the database changed meanwhile, which happens once in a few hundred commits. */
const MAX_COPIES = 10;

/**
 * Fails with `NOT_FOUND` if there is no manifest. The copy goes to the system's temporary directory, or to memory if
 * that has no room. No file remains after the copy is closed or the process ends.
 */
export async function openManifestSnapshot(directory: string): Promise<Manifest> {
  try {
    return await openCopyOnDisk(directory).catch(() => openCopyInMemory(directory));
  } catch (cause) {
    throw cause instanceof StorageError ? cause : fileError(cause, `reading ${join(directory, MANIFEST_FILE)}`);
  }
}

async function openCopyOnDisk(directory: string): Promise<Manifest> {
  const copy = await mkdtemp(join(tmpdir(), 'kv-manifest-'));
  try {
    await whileUnchanged(directory, async () => {
      await copyFile(join(directory, MANIFEST_FILE), join(copy, MANIFEST_FILE));
      await copyLog(join(directory, LOG_FILE), join(copy, LOG_FILE));
    });
    // A copy has the permissions of the original, which may be on a read-only disk.
    for (const name of await readdir(copy)) await chmod(join(copy, name), 0o600);
    refuseForeignLogOf(join(copy, MANIFEST_FILE));
    return new SqliteManifest(openAsOneFile(join(copy, MANIFEST_FILE)), copiesIn(directory));
  } finally {
    // The files can be removed now, because the open database stays readable without its name.
    await rm(copy, { recursive: true, force: true });
  }
}

async function openCopyInMemory(directory: string): Promise<Manifest> {
  const image = await whileUnchanged(directory, async () => {
    const database = await readFile(join(directory, MANIFEST_FILE));
    const log = await readFile(join(directory, LOG_FILE)).catch(() => Buffer.alloc(0));
    refuseForeignLog(database, log);
    return withLog(database, log);
  });
  return new SqliteManifest(openSqlite(image), copiesIn(directory));
}

/**
 * Retries until the database did not change during the copy. Its log may grow: new commits are then included or not.
 */
async function whileUnchanged<T>(directory: string, copy: () => Promise<T>): Promise<T> {
  const path = join(directory, MANIFEST_FILE);
  for (let attempt = 1; attempt <= MAX_COPIES; attempt++) {
    const before = await stat(path, { bigint: true });
    const copied = await copy();
    const after = await stat(path, { bigint: true });
    if (before.ino === after.ino && before.size === after.size && before.mtimeNs === after.mtimeNs) return copied;
  }
  throw new StorageError('IO_ERROR', `${path} changes faster than it can be copied; try again`);
}

async function copyLog(from: string, to: string): Promise<void> {
  try {
    await copyFile(from, to);
  } catch (cause) {
    if (errnoOf(cause) !== 'ENOENT') throw cause;
    await rm(to, { force: true });
  }
}
