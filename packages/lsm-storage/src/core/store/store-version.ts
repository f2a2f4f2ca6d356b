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

export interface StoreParts {
  /** Newest first: the active memtable, then the immutable ones that wait for their flush. */
  readonly memtables: readonly Memtable[];
  /** The runs, newest first. */
  readonly runs: readonly Run[];
  /** Finds the value file that an entry points to. All versions share this map, so it also has the files of other versions. */
  readonly valueFiles: Pick<ReadonlyMap<number, ValueFile>, 'get'>;
  /** The codec of the packed values in the memtables. */
  readonly codec: Codec;
}

export class StoreVersion implements StoreParts {
  readonly memtables: readonly Memtable[];
  readonly runs: readonly Run[];
  readonly valueFiles: StoreParts['valueFiles'];
  readonly codec: Codec;
  /** The key ranges that scans found empty. All versions of the store share this object. */
  readonly emptyStretches: EmptyStretches;
  readonly #end: () => void;
  #holders = 1;

  /** The creator holds the first reference, and must {@link StoreVersion.release} it. The last release calls `end`. */
  constructor(parts: StoreParts, end: () => void, emptyStretches: EmptyStretches) {
    this.memtables = parts.memtables;
    this.runs = parts.runs;
    this.valueFiles = parts.valueFiles;
    this.codec = parts.codec;
    this.emptyStretches = emptyStretches;
    this.#end = end;
  }

  /** Lists the files of all runs, newest run first. */
  runFiles(): SortedRun[] {
    return this.runs.flatMap((run) => run.files);
  }

  get active(): Memtable {
    return this.memtables[0] as Memtable;
  }

  retain(): void {
    this.#holders++;
  }

  /** Retains the version until `work` settles, so that its files stay open meanwhile. */
  async heldDuring<T>(work: Promise<T>): Promise<T> {
    this.retain();
    try {
      return await work;
    } finally {
      this.release();
    }
  }

  release(): void {
    if (--this.#holders === 0) this.#end();
  }
}
