/** The manifest of a store on a real disk: a SQLite file with durable commits and an exclusive lock. */

import { open } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { StorageError } from '../../core/base/errors.ts';
import type { ManifestEdit, ManifestState } from '../../core/index.ts';
import { MANIFEST_FILE } from '../../core/io/file-names.ts';
import { fileError } from '../system/file-errors.ts';
import { syncDirectory, syncFile } from '../system/make-directory.ts';
import { createForSqlite, modesIn } from '../system/private-files.ts';
import { shortageBehind } from '../system/shortage.ts';
import { ManifestEraser } from './manifest-eraser.ts';
import { refuseForeignLogOf, writeLogAgain } from './manifest-log.ts';
import { openSqlite } from './open-sqlite.ts';
import { manifestError, type SqliteDatabase, SqliteManifest, type SqliteManifestOptions } from './sqlite-manifest.ts';

/** The manifest of the store in `directory`, which must exist. The engine closes it. */
export function openManifestFile(directory: string): SqliteManifest {
  return new ManifestFile(resolve(directory, MANIFEST_FILE));
}

class ManifestFile extends SqliteManifest {
  readonly #directory: string;
  #database: SqliteDatabase | undefined;
  /** The identity of the opening that the database file itself records, without its write-ahead log. */
  #identity: number | undefined;
  #eraser: ManifestEraser | undefined;

  constructor(path: string) {
    const beforeLoad = (database: SqliteDatabase): void => {
      this.#database = database;
      this.#eraser ??= new ManifestEraser(database, path);
      refuseForeignLogOf(path);
      makeDurable(database);
      writeLogAgain(path);
    };
    // Open lazily: until the store is locked, a repair may replace the manifest.
    super(() => openDatabase(path), { beforeLoad, ...copiesIn(dirname(path)) });
    this.#directory = dirname(path);
  }

  override load(): Promise<ManifestState> {
    return this.#findingShortage(() => super.load());
  }

  override commit(edit: ManifestEdit): Promise<void> {
    return this.#findingShortage(() => {
      const identity = edit.openings?.at(-1)?.identity;
      return identity === this.#identity ? super.commit(edit) : this.#recordOpening(edit, identity);
    });
  }

  override erase(): Promise<boolean> {
    return this.#findingShortage(async () => {
      const path = resolve(this.#directory, MANIFEST_FILE);
      try {
        return await (this.#eraser as ManifestEraser).step();
      } catch (cause) {
        throw cause instanceof StorageError || manifestError(cause) !== cause
          ? cause
          : fileError(cause, `erasing ${path}`);
      }
    });
  }

  override async close(): Promise<void> {
    await super.close().finally(() => this.#eraser?.close());
  }

  async #findingShortage<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      const cause = error instanceof StorageError ? error.cause : error;
      throw shortageBehind(cause, this.#directory) ?? manifestError(error);
    }
  }

  /**
   * Checkpoints SQLite's write-ahead log before and after an edit that records an opening. The identity in the database
   * says which opening the log belongs to. So the old log must be empty before the identity changes, and the new
   * identity must be in the database before the next edit.
   */
  async #recordOpening(edit: ManifestEdit, identity: number | undefined): Promise<void> {
    this.#database?.pragma('wal_checkpoint(TRUNCATE)');
    await super.commit(edit);
    this.#database?.pragma('wal_checkpoint(TRUNCATE)');
    this.#identity = identity;
  }
}

/**
 * Opens a manifest that will replace another one, so `file` alone must be complete after each commit. In WAL mode that
 * holds only after a successful close, and SQLite does not report whether the close succeeded.
 */
export function openReplacement(directory: string, file: string): SqliteManifest {
  return new SqliteManifest(openDatabase(resolve(directory, file)), { beforeLoad: makeWhole, ...copiesIn(directory) });
}

function openDatabase(path: string): SqliteDatabase {
  createForSqlite(path);
  try {
    return openSqlite(path, { timeout: 0 });
  } catch (cause) {
    throw shortageBehind(cause, dirname(path)) ?? fileError(cause, `opening ${path}`);
  }
}

/** Resolves the paths of copies against `directory`, even if the working directory changes later. */
export function copiesIn(directory: string): Pick<SqliteManifestOptions, 'copyTo' | 'openCopy'> {
  const root = resolve(directory);
  return {
    copyTo: (database, target, finish) => copyDurably(database, resolve(root, target), finish),
    openCopy: async (target) => openCopy(resolve(root, target)),
  };
}

/** A copy is one file and not in WAL mode, so reading it changes nothing on disk. */
function openCopy(path: string): SqliteManifest {
  try {
    return new SqliteManifest(openSqlite(path, { readonly: true }), copiesIn(dirname(path)));
  } catch (cause) {
    throw fileError(cause, `opening ${path}`);
  }
}

/**
 * Syncs each commit before it returns. With `synchronous = NORMAL`, a power loss could undo the last commits after the
 * files that they replaced were removed. The exclusive lock keeps other processes out while the file is open.
 */
export function makeDurable(database: SqliteDatabase): void {
  database.pragma('locking_mode = EXCLUSIVE');
  database.pragma('journal_mode = WAL');
  database.pragma('synchronous = FULL');
  reachTheDisk(database);
}

function makeWhole(database: SqliteDatabase): void {
  database.pragma('journal_mode = DELETE');
  database.pragma('synchronous = EXTRA');
  reachTheDisk(database);
}

/** On macOS a plain sync leaves data in the disk's cache. Elsewhere this has no effect. */
function reachTheDisk(database: SqliteDatabase): void {
  database.pragma('fullfsync = ON');
}

const copyDurably: SqliteManifestOptions['copyTo'] = async (database, path, finish) => {
  try {
    await (await open(path, 'wx', modesIn(dirname(path)).file)).close();
    await database.backup(path);
    makePlain(path, finish);
    await syncFile(path);
    await syncDirectory(dirname(path));
  } catch (cause) {
    const error = shortageBehind(cause, dirname(path)) ?? manifestError(cause);
    throw error === cause ? fileError(cause, `copying ${MANIFEST_FILE} to ${path}`) : error;
  }
};

/**
 * Opens a private copy and moves its write-ahead log into it, so that the copy is one file. This needs no shared
 * memory, which some file systems lack. Nothing is synced.
 */
export function openAsOneFile(path: string): SqliteDatabase {
  const database = openSqlite(path, { timeout: 0 });
  try {
    database.pragma('locking_mode = EXCLUSIVE');
    database.pragma('synchronous = OFF');
    database.pragma('journal_mode = MEMORY');
    return database;
  } catch (cause) {
    database.close();
    throw cause;
  }
}

/** Makes a copy self-contained, and drops the pages that only readers of the original still need. */
function makePlain(path: string, finish: (copy: SqliteDatabase) => void): void {
  const copy = openAsOneFile(path);
  try {
    copy.exec('DELETE FROM page WHERE run NOT IN (SELECT number FROM run)');
    finish(copy);
  } finally {
    copy.close();
  }
}
