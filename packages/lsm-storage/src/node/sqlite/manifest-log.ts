/**
 * What is done to the write-ahead log that SQLite left beside a manifest, since SQLite takes it for the database's own and
 * for durable: whoever puts an older copy of the database in its place leaves a log that is another one's, and what can be
 * read after a failed write may be in the system's memory alone.
 */

import { closeSync, existsSync, fdatasyncSync, openSync, readFileSync, readSync, writeSync } from 'node:fs';
import Database from 'better-sqlite3';
import { CorruptionError } from '../../core/base/errors.ts';
import { MANIFEST_FILE } from '../../core/io/file-names.ts';
import { fileError } from '../system/file-errors.ts';
import { openingsOfRow } from './manifest-rows.ts';
import type { StateRow } from './manifest-schema.ts';
import { committedPages } from './sqlite-log.ts';

/** The pages in which all tables begin, since they were made first, are among these bytes. */
const FIRST_BYTES = 64 * 1024;
const PIECE_BYTES = 1024 * 1024;

/**
 * Throws a `CorruptionError` if the log beside the database under `path` was written for another one. To be called before
 * SQLite has read it: what SQLite has read, it moves into the database when that is closed.
 */
export function refuseForeignLogOf(path: string): void {
  if (!existsSync(`${path}-wal`)) return;
  try {
    refuseForeignLog(readStart(path), readFileSync(`${path}-wal`));
  } catch (cause) {
    throw cause instanceof CorruptionError ? cause : fileError(cause, `reading ${path}-wal`);
  }
}

/**
 * The first commit of an opening names it and changes nothing else. The log is moved into the database before this commit and
 * after it. So a log with any other commit belongs to the opening that the database names.
 */
export function refuseForeignLog(database: Buffer, log: Buffer): void {
  const pages = Buffer.from(database.subarray(0, FIRST_BYTES));
  const before = stateIn(pages);
  for (const { number, bytes } of committedPages(log).pages) {
    if (number * bytes.length <= pages.length) bytes.copy(pages, (number - 1) * bytes.length);
  }
  const after = stateIn(pages);
  if (before === undefined || after === undefined || before.checksum === after.checksum) return;
  if (identityIn(before) !== identityIn(after)) throw foreignLog();
}

/** Writes the log of a database that is locked once more, to the same place, and syncs it. */
export function writeLogAgain(path: string): void {
  if (!existsSync(`${path}-wal`)) return;
  try {
    writeAgain(`${path}-wal`);
  } catch (cause) {
    throw fileError(cause, `writing ${path}-wal`);
  }
}

function writeAgain(path: string): void {
  const file = openSync(path, 'r+');
  const piece = Buffer.alloc(PIECE_BYTES);
  try {
    for (let position = 0; ; ) {
      const length = readSync(file, piece, 0, piece.length, position);
      if (length === 0) break;
      position += writeSync(file, piece, 0, length, position);
    }
    fdatasyncSync(file);
  } finally {
    closeSync(file);
  }
}

function identityIn(state: StateRow): number | undefined {
  // Manifests of before openings had identities have no such column.
  return 'openings' in state ? openingsOfRow(state).at(-1)?.identity : undefined;
}

/** The row of state that these pages hold; `undefined` where they hold none, or a crash left them in disorder. */
function stateIn(pages: Buffer): StateRow | undefined {
  const image = Buffer.from(pages);
  try {
    // As of a database without a write-ahead log, whose size is that of the file.
    image.fill(1, 18, 20).fill(0, 28, 32);
    const database = new Database(image);
    try {
      return database.prepare('SELECT * FROM state').get() as StateRow | undefined;
    } finally {
      database.close();
    }
  } catch {
    return undefined;
  }
}

function readStart(path: string): Buffer {
  const bytes = Buffer.alloc(FIRST_BYTES);
  const file = openSync(path, 'r');
  try {
    return bytes.subarray(0, readSync(file, bytes, 0, bytes.length, 0));
  } finally {
    closeSync(file);
  }
}

function foreignLog(): CorruptionError {
  const file = `${MANIFEST_FILE}-wal`;
  const what = `it was written for a later ${MANIFEST_FILE}`;
  const restored = 'If a backup was copied over a newer store, empty the directory and copy the backup again';
  return new CorruptionError(file, 0, what, { message: `${file} does not belong to this store: ${what}. ${restored}` });
}
