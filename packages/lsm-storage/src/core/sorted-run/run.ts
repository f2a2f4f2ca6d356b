/** Reads a run that may have several files, each a {@link SortedRun}, as if it had one. */

import { compareBytes } from '../base/bytes.ts';
import type { MaybePromise } from '../base/maybe-promise.ts';
import { firstIndexWhere } from '../base/search.ts';
import { coversKey, mergeRanges } from '../entries/key-ranges.ts';
import type { CursorStart, FoundEntry, KeyRange } from '../entries/versioned-entry.ts';
import type { DiskReader, ReadFrom } from '../io/read-queue.ts';
import { groupIntoRuns, outlineOf, type RunOutline } from '../manifest/run-outline.ts';
import { type ByteSample, sampleByBytes } from './byte-sample.ts';
import { FragmentsCursor } from './fragments-cursor.ts';
import type { RunCursor } from './run-cursor.ts';
import type { SampledKey } from './sample-keys.ts';
import type { SortedRun } from './sorted-run.ts';

/** Groups files into runs, newest first. */
export function runsOf(files: readonly SortedRun[]): Run[] {
  return groupIntoRuns(files).map((group) => new Run(group));
}

/** Returns the runs after an edit, newest first. The runs whose files stay the same are reused. */
export function runsAfter(runs: readonly Run[], removed: readonly SortedRun[], added: readonly SortedRun[]): Run[] {
  const sequenceOf = ({ description }: Run | SortedRun): number => description.firstSequence;
  const sequences = new Set([...removed, ...added].map(sequenceOf));
  const changed = runs.filter((run) => sequences.has(sequenceOf(run)));
  const gone = new Set(removed);
  const kept = changed.flatMap((run) => run.files).filter((file) => !gone.has(file));
  const edited = groupIntoRuns([...kept, ...added]).map((files) => {
    return new Run(files, changed.find((run) => sequenceOf(run) === sequenceOf(files[0] as SortedRun))?.description);
  });
  const unchanged = runs.filter((run) => !changed.includes(run));
  return [...unchanged, ...edited].sort((left, right) => sequenceOf(right) - sequenceOf(left));
}

export class Run {
  /** The files of the run in key order. There is at least one. */
  readonly files: readonly SortedRun[];
  readonly description: RunOutline;
  /** The run's range tombstones, sorted and disjoint. They delete entries of older runs only. */
  readonly ranges: readonly KeyRange[];
  #byteSample: ByteSample | undefined;

  /** If an edit replaced some files of this run, `previous` is the run's outline from before that edit. */
  constructor(files: readonly SortedRun[], previous?: RunOutline) {
    this.files = files;
    this.description = outlineOf(
      files.map((file) => file.description),
      previous,
    );
    this.ranges = mergeRanges(files.map((file) => file.ranges));
  }

  /** See {@link SortedRun.find}. */
  find(key: Uint8Array, hash: number, from: ReadFrom): MaybePromise<FoundEntry | undefined> {
    return this.fileFor(key).find(key, hash, from);
  }

  /** Returns the only file that may contain the key. */
  fileFor(key: Uint8Array): SortedRun {
    return this.files[this.files.length === 1 ? 0 : this.#indexFor(key)] as SortedRun;
  }

  /** True if a range tombstone of this run deletes older entries of this key. */
  deletedByRange(key: Uint8Array): boolean {
    return this.ranges.length > 0 && coversKey(this.ranges, key);
  }

  cursor(start: CursorStart): RunCursor | FragmentsCursor {
    if (this.files.length === 1) return (this.files[0] as SortedRun).cursor(start);
    return new FragmentsCursor(this.files, (key) => this.#indexFor(key), start);
  }

  /** Returns the files that may have keys of the range. */
  filesWithin({ from, to }: KeyRange): readonly SortedRun[] {
    return this.files.slice(this.#indexFor(from), to === undefined ? undefined : this.#indexFor(to) + 1);
  }

  /** The result of {@link sampleByBytes}, or `undefined` until the run has been sampled. */
  get byteSample(): ByteSample | undefined {
    return this.#byteSample;
  }

  /** Samples the run by bytes. Only the first call reads the run. Resolves to `undefined` if cancelled. */
  async sampleByBytes(reader: DiskReader, cancelled: () => boolean): Promise<ByteSample | undefined> {
    const blocks = this.files.map((file) => file.blocks);
    return (this.#byteSample ??= await sampleByBytes(this.description, blocks, reader, cancelled));
  }

  /** Samples keys from all parts of the run. Their weights add up to `count`. */
  async *sampleKeys(count: number, reader: DiskReader): AsyncGenerator<SampledKey> {
    for (const [file, samples] of this.#spread(count)) {
      const drawn: SampledKey[] = [];
      for await (const sample of file.sampleKeys(samples, reader)) drawn.push(sample);
      const weights = drawn.reduce((sum, { weight }) => sum + weight, 0);
      for (const { key, weight } of drawn) yield { key, weight: (samples * weight) / weights };
    }
  }

  /** Divides samples among the files in proportion to their entries. */
  *#spread(count: number): Generator<[file: SortedRun, samples: number]> {
    let entries = 0;
    let given = 0;
    for (const file of this.files) {
      entries += file.description.entries;
      const due = Math.round((count * entries) / this.description.entries);
      if (due > given) yield [file, due - given];
      given = due;
    }
  }

  /** Returns the index of the only file that may contain `key`: the last file that begins at or before it, or else the first file. */
  #indexFor(key: Uint8Array): number {
    const next = firstIndexWhere(this.files, (file) => compareBytes(file.description.smallestKey, key) > 0);
    return Math.max(0, next - 1);
  }
}
