/** The manifest of a store on a real disk: a SQLite file that loses no commit and lets no other process in. */

import { open } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import Database from 'better-sqlite3';
import { type ManifestEdit, type ManifestState, StorageError } from '../../core/index.ts';
import { MANIFEST_FILE } from '../../core/io/file-names.ts';
import { fileError } from '../system/file-errors.ts';
import { syncDirectory, syncFile } from '../system/make-directory.ts';
import { shortageBehind } from '../system/shortage.ts';
import { refuseForeignLogOf, writeLogAgain } from './manifest-log.ts';
import { manifestError, type SqliteDatabase, SqliteManifest, type SqliteManifestOptions } from './sqlite-manifest.ts';

/** The manifest of the store in `directory`, which must exist. The engine closes it. */
export function openManifestFile(directory: string): SqliteManifest {
  return new ManifestFile(resolve(directory, MANIFEST_FILE));
}

class ManifestFile extends SqliteManifest {
  readonly #directory: string;
  #database: SqliteDatabase | undefined;
  /** Of the opening that the database itself names, without its write-ahead log. */
  #identity: number | undefined;

  constructor(path: string) {
    const beforeLoad = (database: SqliteDatabase): void => {
      this.#database = database;
      refuseForeignLogOf(path);
      makeDurable(database);
      writeLogAgain(path);
    };
    // Until the store is locked, a repair may put another manifest in the place of this one.
    super(() => openDatabase(path), { beforeLoad, ...copiesIn(dirname(path)) });
    this.#directory = dirname(path);
  }

  override load(): Promise<ManifestState> {
    return this.#findingShortage(() => super.load());
  }

  override commit(edit: ManifestEdit): Promise<void> {
    return this.#findingShortage(() => {
      const identity = edit.openings?.at(-1)?.identity;
      return identity === this.#identity ? super.commit(edit) : this.#nameOpening(edit, identity);
    });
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
   * Moves SQLite's write-ahead log into the database before and after an edit that names an opening. The name in the database
   * tells which opening the log belongs to. So the old log must be empty before the name changes, and the new name must be in
   * the database before the next edit.
   */
  async #nameOpening(edit: ManifestEdit, identity: number | undefined): Promise<void> {
    this.#database?.pragma('wal_checkpoint(TRUNCATE)');
    await super.commit(edit);
    this.#database?.pragma('wal_checkpoint(TRUNCATE)');
    this.#identity = identity;
  }
}

/**
 * A manifest that is to take another one's place: `file` in `directory` is the whole of it after each commit. In
 * write-ahead mode it would be so only after a close that went well, and whether it did SQLite does not tell.
 */
export function openReplacement(directory: string, file: string): SqliteManifest {
  return new SqliteManifest(openDatabase(resolve(directory, file)), { beforeLoad: makeWhole, ...copiesIn(directory) });
}

function openDatabase(path: string): SqliteDatabase {
  try {
    return new Database(path, { timeout: 0 });
  } catch (cause) {
    throw shortageBehind(cause, dirname(path)) ?? fileError(cause, `opening ${path}`);
  }
}

/** Copies are made in a directory, under paths relative to it, wherever the process changes to meanwhile. */
export function copiesIn(directory: string): Pick<SqliteManifestOptions, 'copyTo' | 'openCopy'> {
  const root = resolve(directory);
  return {
    copyTo: (database, target, finish) => copyDurably(database, resolve(root, target), finish),
    openCopy: async (target) => openCopy(resolve(root, target)),
  };
}

/** A copy is one file and not in write-ahead mode: to read it leaves no trace. */
function openCopy(path: string): SqliteManifest {
  try {
    return new SqliteManifest(new Database(path, { readonly: true }), copiesIn(dirname(path)));
  } catch (cause) {
    throw fileError(cause, `opening ${path}`);
  }
}

/**
 * A commit is synced before it returns: with `synchronous = NORMAL` a power loss may take back the last ones, after
 * the files that they replaced were removed. And the kernel's lock keeps other processes out while the file is open.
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

/** On macOS, where a plain sync leaves what was written in the cache of the disk; elsewhere it makes no difference. */
function reachTheDisk(database: SqliteDatabase): void {
  database.pragma('fullfsync = ON');
}

const copyDurably: SqliteManifestOptions['copyTo'] = async (database, path, finish) => {
  try {
    await (await open(path, 'wx')).close();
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
 * Opens a copy that nobody else has open, and moves its write-ahead log into it, so that the copy is one file. This needs no
 * shared memory, which some file systems do not have. Nothing is synced.
 */
export function openAsOneFile(path: string): SqliteDatabase {
  const database = new Database(path, { timeout: 0 });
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

/** Leaves one file that is complete by itself, without what only readers of the original still need. */
function makePlain(path: string, finish: (copy: SqliteDatabase) => void): void {
  const copy = openAsOneFile(path);
  try {
    copy.exec('DELETE FROM page WHERE run NOT IN (SELECT number FROM run)');
    finish(copy);
  } finally {
    copy.close();
  }
}
