/** A cursor over a run that consists of several files. It behaves like a {@link RunCursor}. */

import type { CursorStart, FoundEntry } from '../entries/versioned-entry.ts';
import type { DiskReader } from '../io/read-queue.ts';
import type { RunCursor } from './run-cursor.ts';
import type { SortedRun } from './sorted-run.ts';

export class FragmentsCursor {
  readonly #files: readonly SortedRun[];
  readonly #indexFor: (key: Uint8Array) => number;
  readonly #step: 1 | -1;
  readonly #lends: boolean;
  /** The index of the file that the cursor visits last. */
  readonly #lastIndex: number;
  #index: number;
  #cursor: RunCursor;

  /** `indexFor(key)` returns the index of the only file that may contain `key`. */
  constructor(files: readonly SortedRun[], indexFor: (key: Uint8Array) => number, start: CursorStart) {
    this.#files = files;
    this.#indexFor = indexFor;
    this.#step = start.reverse ? -1 : 1;
    this.#lends = start.lends === true;
    this.#lastIndex = start.reverse ? 0 : files.length - 1;
    const firstIndex = start.reverse ? files.length - 1 : 0;
    this.#index = start.key === undefined ? firstIndex : indexFor(start.key);
    this.#cursor = (files[this.#index] as SortedRun).cursor(start);
    this.#skipEndedFiles();
  }

  get needsData(): boolean {
    return this.#cursor.needsData;
  }

  get key(): Uint8Array | undefined {
    return this.#cursor.key;
  }

  get current(): FoundEntry | undefined {
    return this.#cursor.current;
  }

  supplySync(): void {
    while (this.needsData) {
      this.#cursor.supplySync();
      this.#skipEndedFiles();
    }
  }

  async supply(reader: DiskReader): Promise<void> {
    while (this.needsData) {
      await this.#cursor.supply(reader);
      this.#skipEndedFiles();
    }
  }

  advance(): void {
    this.#cursor.advance();
    this.#skipEndedFiles();
  }

  seek(key: Uint8Array | undefined): void {
    if (key === undefined) {
      this.#index = this.#lastIndex;
      this.#cursor.seek(undefined);
      return;
    }
    const index = this.#indexFor(key);
    if (index === this.#index) this.#cursor.seek(key);
    else if ((index - this.#index) * this.#step > 0) this.#enter(index, key);
    this.#skipEndedFiles();
  }

  #skipEndedFiles(): void {
    while (this.#cursor.hasEnded && this.#index !== this.#lastIndex) this.#enter(this.#index + this.#step, undefined);
  }

  #enter(index: number, key: Uint8Array | undefined): void {
    this.#index = index;
    const start = { key, inclusive: true, reverse: this.#step < 0, lends: this.#lends };
    this.#cursor = (this.#files[index] as SortedRun).cursor(start);
  }
}
