/**
 * Overwrites the unused bytes of a manifest file with zeros, in small steps. `VACUUM` would rewrite the whole database in
 * one call that nothing can interrupt. No byte that SQLite needs is written, so a crash at any moment does no harm.
 */

import { closeSync, fdatasync, openSync, readSync, statSync, writeSync } from 'node:fs';
import { promisify } from 'node:util';
import { StorageError } from '../../core/base/errors.ts';
import { fileError } from '../system/file-errors.ts';
import { syncFile } from '../system/make-directory.ts';
import { corrupt } from './manifest-rows.ts';
import type { SqliteDatabase, SqliteStatement } from './sqlite-manifest.ts';
import { pagesWithUnusedBytes, type VisitedPage } from './unused-bytes.ts';

const PAGES_PER_STEP = 256;

/** One walk through the pages. An edit moves rows, so a walk is valid only until the next edit. */
interface Walk {
  readonly file: number;
  readonly pages: Generator<VisitedPage, void>;
  /** SQLite's count of changed rows when the walk began. */
  readonly changes: number;
}

export class ManifestEraser {
  readonly #database: SqliteDatabase;
  readonly #path: string;
  readonly #inode: bigint;
  #file: number | undefined;
  #selectChanges: SqliteStatement | undefined;
  #walk: Walk | undefined;

  /** @param database has just opened the file at `path` */
  constructor(database: SqliteDatabase, path: string) {
    this.#database = database;
    this.#path = path;
    this.#inode = inodeOf(path);
  }

  /** Resolves to true if more steps remain. After an edit or a failure, the erasure begins again. */
  async step(): Promise<boolean> {
    const earlier = this.#walk;
    this.#walk = undefined;
    const walk = earlier?.changes === this.#changes() ? earlier : await this.#begin();
    // No `await` may come between this check and the writes.
    const isDone = walk.changes === this.#changes() && clearNextPages(walk);
    await promisify(fdatasync)(walk.file);
    if (isDone && walk.changes === this.#changes()) {
      // Drop SQLite's page cache, from which SQLite would otherwise write the old bytes again.
      this.#database.pragma('shrink_memory');
      return false;
    }
    this.#walk = walk;
    return true;
  }

  /** Close the database first: closing any descriptor of a file releases all locks of the process on that file. */
  close(): void {
    if (this.#file !== undefined) closeSync(this.#file);
    this.#file = undefined;
  }

  async #begin(): Promise<Walk> {
    // Another engine may be writing the file that now has this path.
    if (inodeOf(this.#path) !== this.#inode)
      throw new StorageError('IO_ERROR', `${this.#path} was replaced while the store was open`);
    // SQLite reports an incomplete checkpoint in the first column of the result, and throws no error.
    if (this.#database.pragma('wal_checkpoint(TRUNCATE)', { simple: true }) !== 0)
      throw new StorageError('IO_ERROR', `SQLite could not empty ${this.#path}-wal`);
    const changes = this.#changes();
    const tables = this.#database.prepare('SELECT rootpage FROM sqlite_schema').all() as { rootpage: number }[];
    const roots = tables.map(({ rootpage }) => rootpage);
    const file = (this.#file ??= openSync(this.#path, 'r+'));
    // SQLite does not sync the truncation of its log, so a crash could bring the old pages back.
    await syncFile(`${this.#path}-wal`);
    return { file, changes, pages: pagesWithUnusedBytes((at, length) => read(file, at, length), roots) };
  }

  #changes(): number {
    this.#selectChanges ??= this.#database.prepare('SELECT total_changes() AS changes');
    return (this.#selectChanges.get() as { changes: number }).changes;
  }
}

/** Returns true if no page remains. */
function clearNextPages({ file, pages }: Walk): boolean {
  for (let count = 0; count < PAGES_PER_STEP; count++) {
    const page = pages.next();
    if (page.done === true) return true;
    const { position, bytes, unused } = page.value;
    for (const [from, to] of unused) clear(file, position + from, bytes.subarray(from, to));
  }
  return false;
}

function inodeOf(path: string): bigint {
  try {
    return statSync(path, { bigint: true }).ino;
  } catch (cause) {
    throw fileError(cause, `reading ${path}`);
  }
}

function read(file: number, position: number, length: number): Buffer {
  const bytes = Buffer.alloc(length);
  if (readSync(file, bytes, 0, length, position) < length) throw corrupt(`it ends within the page at ${position}`);
  return bytes;
}

function clear(file: number, position: number, present: Buffer): void {
  const zeros = Buffer.alloc(present.length);
  if (present.equals(zeros)) return;
  for (let at = 0; at < zeros.length;) at += writeSync(file, zeros, at, zeros.length - at, position + at);
}
