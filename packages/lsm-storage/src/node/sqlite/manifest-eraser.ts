/**
 * Overwrites the unused bytes of a manifest file with zeros, in small steps. `VACUUM` would rewrite the whole database in
 * one call that nothing can interrupt. No byte that SQLite needs is written, so a crash at any moment does no harm.
 */

import { closeSync, fdatasync, openSync, readSync, writeSync } from 'node:fs';
import { promisify } from 'node:util';
import { syncFile } from '../system/make-directory.ts';
import { corrupt } from './manifest-rows.ts';
import type { SqliteDatabase } from './sqlite-manifest.ts';
import { pagesWithUnusedBytes } from './unused-bytes.ts';

const PAGES_PER_STEP = 256;

export class ManifestEraser {
  readonly #database: SqliteDatabase;
  readonly #path: string;
  readonly #file: number;
  #steps: AsyncGenerator<void, void> | undefined;

  constructor(database: SqliteDatabase, path: string) {
    this.#database = database;
    this.#path = path;
    this.#file = openSync(path, 'r+');
  }

  /** Resolves to true if more steps remain. After a failure, the next step is the first one. */
  async step(): Promise<boolean> {
    const steps = this.#steps ?? this.#allSteps();
    this.restart();
    if ((await steps.next()).done === true) return false;
    this.#steps = steps;
    return true;
  }

  /** Restarts the erasure. Call it before each edit, because an edit moves rows. */
  restart(): void {
    this.#steps = undefined;
  }

  /** Close the database first: closing any descriptor of a file releases all locks of the process on that file. */
  close(): void {
    closeSync(this.#file);
  }

  async *#allSteps(): AsyncGenerator<void, void> {
    this.#database.pragma('wal_checkpoint(TRUNCATE)');
    // SQLite does not sync the truncation of its log, so a crash could bring the old pages back.
    await syncFile(`${this.#path}-wal`);
    const tables = this.#database.prepare('SELECT rootpage FROM sqlite_schema').all() as { rootpage: number }[];
    const roots = tables.map(({ rootpage }) => rootpage);
    let pages = 0;
    for (const { position, bytes, unused } of pagesWithUnusedBytes((at, length) => this.#read(at, length), roots)) {
      for (const [from, to] of unused) this.#clear(position + from, bytes.subarray(from, to));
      if (++pages % PAGES_PER_STEP === 0) yield await promisify(fdatasync)(this.#file);
    }
    await promisify(fdatasync)(this.#file);
    // Drop SQLite's page cache, from which SQLite would otherwise write the old bytes again.
    this.#database.pragma('shrink_memory');
  }

  #read(position: number, length: number): Buffer {
    const bytes = Buffer.alloc(length);
    if (readSync(this.#file, bytes, 0, length, position) < length)
      throw corrupt(`it ends within the page at ${position}`);
    return bytes;
  }

  #clear(position: number, present: Buffer): void {
    const zeros = Buffer.alloc(present.length);
    if (present.equals(zeros)) return;
    for (let at = 0; at < zeros.length; ) at += writeSync(this.#file, zeros, at, zeros.length - at, position + at);
  }
}
