/**
 * A version is the immutable set of memtables, runs and value files that form the store at one time, like LevelDB's
 * `Version`. Each flush or compaction creates the next one. Readers hold the version that they started with, and a part
 * is freed when no held version contains it.
 */

import type { Memtable } from '../memtable/memtable.ts';
import type { Codec } from '../ports/codec.ts';
import type { Run } from '../sorted-run/run.ts';
import type { SortedRun } from '../sorted-run/sorted-run.ts';
import type { ValueFile } from '../value-file/value-file.ts';
import type { EmptyStretches } from './empty-stretches.ts';

export type StorePart = Memtable | SortedRun | ValueFile;

export interface StoreParts {
  /** Newest first: the active memtable, then the immutable ones that wait for their flush. */
  readonly memtables: readonly Memtable[];
  /** Newest first. */
  readonly runs: readonly Run[];
  readonly valueFiles: ReadonlyMap<number, ValueFile>;
  /** The codec of the packed values in the memtables. */
  readonly codec: Codec;
}

/** Counts the versions that contain each part, and reports when a count reaches zero. */
export class Lifetimes {
  readonly #holders: Map<StorePart, number> = new Map();
  readonly #unheld: (part: StorePart) => void;

  constructor(unheld: (part: StorePart) => void) {
    this.#unheld = unheld;
  }

  /** All parts that are in any version. */
  parts(): StorePart[] {
    return [...this.#holders.keys()];
  }

  isHeld(part: StorePart): boolean {
    return this.#holders.has(part);
  }

  hold(part: StorePart): void {
    this.#holders.set(part, (this.#holders.get(part) ?? 0) + 1);
  }

  drop(part: StorePart): void {
    const left = (this.#holders.get(part) ?? 0) - 1;
    if (left > 0) {
      this.#holders.set(part, left);
      return;
    }
    this.#holders.delete(part);
    this.#unheld(part);
  }
}

export class StoreVersion implements StoreParts {
  readonly memtables: readonly Memtable[];
  readonly runs: readonly Run[];
  readonly valueFiles: ReadonlyMap<number, ValueFile>;
  readonly codec: Codec;
  /** The files of all runs, newest run first. */
  readonly runFiles: readonly SortedRun[];
  /** Shared by all versions of the store. */
  readonly emptyStretches: EmptyStretches;
  readonly #lifetimes: Lifetimes;
  #holders = 1;

  /** The creator holds the first reference, and must {@link StoreVersion.release} it. */
  constructor(parts: StoreParts, lifetimes: Lifetimes, emptyStretches: EmptyStretches) {
    this.memtables = parts.memtables;
    this.runs = parts.runs;
    this.runFiles = parts.runs.flatMap((run) => run.files);
    this.valueFiles = parts.valueFiles;
    this.codec = parts.codec;
    this.emptyStretches = emptyStretches;
    this.#lifetimes = lifetimes;
    for (const part of this.#parts()) lifetimes.hold(part);
  }

  get active(): Memtable {
    return this.memtables[0] as Memtable;
  }

  retain(): void {
    this.#holders++;
  }

  /** Holds the version from the call until the work has ended. */
  async heldDuring<T>(work: Promise<T>): Promise<T> {
    this.retain();
    try {
      return await work;
    } finally {
      this.release();
    }
  }

  release(): void {
    if (--this.#holders > 0) return;
    for (const part of this.#parts()) this.#lifetimes.drop(part);
  }

  *#parts(): IterableIterator<StorePart> {
    yield* this.memtables;
    // Older files are removed first, so that a repair after a crash finds no entry without its tombstone.
    yield* this.runFiles.toReversed();
    yield* this.valueFiles.values();
  }
}
