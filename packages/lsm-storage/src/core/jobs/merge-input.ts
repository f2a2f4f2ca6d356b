/** One run as the input of a merge: the entries and range tombstones that its files have within a key range. */

import { compareBytes } from '../base/bytes.ts';
import { unreadable } from '../base/errors.ts';
import { clipRanges, endsAfter } from '../entries/key-ranges.ts';
import type { KeyRange, RunEntry } from '../entries/versioned-entry.ts';
import type { RunScanner } from '../sorted-run/run-scanner.ts';

export class MergeInput {
  readonly ranges: readonly KeyRange[];
  /** The scanners of the files that are not fully read yet, in key order. */
  readonly #scanners: RunScanner[];
  readonly #window: KeyRange;
  #current: RunEntry | undefined;

  constructor(scanners: readonly RunScanner[], window: KeyRange) {
    this.#scanners = [...scanners];
    this.#window = window;
    this.ranges = scanners.flatMap(({ ranges }) => clipRanges(ranges, window));
  }

  /** The current entry, or `undefined` if `supply` must read the next block first or no entry is left. */
  get current(): RunEntry | undefined {
    return this.#current;
  }

  get needsData(): boolean {
    return this.#current === undefined && this.#scanners.length > 0;
  }

  /** Reads until there is a current entry or the input has ended. Returns the bytes read. */
  async supply(): Promise<number> {
    let bytes = 0;
    while (this.needsData) {
      const scanner = this.#scanners[0] as RunScanner;
      bytes += await readingOf(scanner.file.path, () => scanner.supply());
      if (scanner.current === undefined) this.#scanners.shift();
      while (scanner.current !== undefined && compareBytes(scanner.current.key, this.#window.from) < 0) {
        scanner.advance();
      }
      this.#take(scanner.current);
    }
    return bytes;
  }

  /** Moves to the next entry. There must be a current entry. */
  advance(): void {
    const scanner = this.#scanners[0] as RunScanner;
    scanner.advance();
    this.#take(scanner.current);
  }

  #take(entry: RunEntry | undefined): void {
    const isBeyond = entry !== undefined && !endsAfter(this.#window.to, entry.key);
    if (isBeyond) this.#scanners.length = 0;
    this.#current = isBeyond ? undefined : entry;
  }
}

/** Turns an I/O error into a `CorruptionError` that names the file. */
export async function readingOf<T>(file: string, read: () => Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (error) {
    throw unreadable(error, file);
  }
}
