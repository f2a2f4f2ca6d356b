/**
 * Checks and rewrites the write-ahead log that SQLite left beside a manifest. SQLite assumes that the log belongs to
 * the database and is durable. But restoring an older database leaves a foreign log, and bytes that are readable after
 * a failed write may exist only in the page cache.
 */

import { closeSync, existsSync, fdatasyncSync, openSync, readFileSync, readSync, writeSync } from 'node:fs';
import { CorruptionError } from '../../core/base/errors.ts';
import { MANIFEST_FILE } from '../../core/io/file-names.ts';
import { fileError } from '../system/file-errors.ts';
import { openingsOfRow } from './manifest-rows.ts';
import type { StateRow } from './manifest-schema.ts';
import { openSqlite } from './open-sqlite.ts';
import { committedPages } from './sqlite-log.ts';

/** The root pages of all tables were created first, so they lie within this many bytes. */
const FIRST_BYTES = 64 * 1024;
const PIECE_BYTES = 1024 * 1024;

/**
 * Throws a `CorruptionError` if the log beside the database at `path` belongs to another database. Call it before
 * SQLite reads the log, because SQLite then checkpoints it on close.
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
 * The first commit of an opening records its identity and nothing else, with a checkpoint before and after it. So a log
 * with any other commit belongs to the opening that the database records.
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

/** Rewrites the log of a locked database in place, and syncs it. */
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
    for (let position = 0; ;) {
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
  // Older manifests have no such column.
  return 'openings' in state ? openingsOfRow(state).at(-1)?.identity : undefined;
}

/**
 * Reads the state row from these pages. Returns `undefined` if there is none, or a crash left the pages inconsistent.
 */
function stateIn(pages: Buffer): StateRow | undefined {
  const image = Buffer.from(pages);
  try {
    // Patch the header: no write-ahead log, and the size of the database is that of the file.
    image.fill(1, 18, 20).fill(0, 28, 32);
    const database = openSqlite(image);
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
