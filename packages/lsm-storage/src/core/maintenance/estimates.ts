/** Estimates what newer runs delete and overwrite in older ones, for planning compactions and for the statistics. */

import type { CompactionTerms } from '../compaction/compaction-plan.ts';
import { Overwrites } from '../compaction/overwrites.ts';
import { type DeletedPart, DeletedParts, filesUnderRanges } from '../compaction/range-deleted.ts';
import type { DiskReader } from '../io/read-queue.ts';
import { bytesOf, referencesByFile } from '../manifest/run-outline.ts';
import type { Run } from '../sorted-run/run.ts';
import type { Store } from '../store/store.ts';

export class Estimates {
  readonly #store: Store;
  readonly #reader: DiskReader;
  readonly #overwrites: Overwrites;
  readonly #deleted: DeletedParts = new DeletedParts();
  /** The last list of runs whose deleted parts were measured completely. */
  #measuredRuns: readonly Run[] = [];

  constructor(store: Store, reader: DiskReader, isSpaceShort: () => boolean) {
    this.#store = store;
    this.#reader = reader;
    this.#overwrites = new Overwrites(isSpaceShort);
  }

  /** True if the current runs need an {@link update}. */
  get areStale(): boolean {
    return this.#lacksRanges() || this.#overwrites.lacksSample(this.#store.current.runs);
  }

  /** The estimates so far for the current runs. */
  get terms(): Required<Pick<CompactionTerms, 'rangeDeleted' | 'deletedByFile' | 'hiddenBytes' | 'hiddenRunBytes'>> {
    const { runs, runFiles } = this.#store.current;
    const since = runs.findIndex((run) => run.ranges.length > 0);
    const overwritten = this.#overwrites.in(runs);
    return {
      rangeDeleted: runs.map(({ files }, i) => {
        if (since < 0 || i <= since) return undefined;
        return { since, bytes: bytesOf(files.map((file) => this.#deleted.of(file))) };
      }),
      deletedByFile: new Map(runFiles.map((file) => [file.description.number, this.#deleted.of(file)])),
      hiddenBytes: overwritten.valueBytes,
      hiddenRunBytes: overwritten.runBytes,
    };
  }

  /** The bytes of values to which a run still points, although a newer entry has overwritten or deleted them. */
  get overwrittenBytes(): number {
    return this.#overwrites.in(this.#store.current.runs).valueBytes;
  }

  /** The same for values that a newer range tombstone has deleted. */
  get rangeDeletedBytes(): number {
    return Math.round(this.#deletedParts().reduce((sum, part) => sum + part.bytes - part.runBytes, 0));
  }

  /** The value files to which only entries under a range tombstone point. No read can reach them. */
  get deletedValueFiles(): number[] {
    const deleted = referencesByFile(this.#deletedParts());
    if (deleted.size === 0) return [];
    const used = referencesByFile(this.#store.runs);
    return [...this.#store.current.valueFiles.keys()].filter(
      (file) => deleted.get(file)?.values === used.get(file)?.values,
    );
  }

  /** Never fails. A flush may change the runs meanwhile, and leave the estimates stale again. */
  async update(cancelled: () => boolean): Promise<void> {
    const version = this.#store.current;
    await version.heldDuring(this.#update(version.runs, cancelled));
  }

  async #update(runs: readonly Run[], cancelled: () => boolean): Promise<void> {
    if (this.#lacksRanges()) {
      for (const { file, ranges } of filesUnderRanges(runs)) {
        await this.#deleted.of(file).measure(ranges, this.#reader, cancelled);
      }
      if (!cancelled()) this.#measuredRuns = runs;
    }
    await this.#overwrites.sample(runs, this.#reader, cancelled);
  }

  #deletedParts(): DeletedPart[] {
    return this.#store.current.runFiles.map((file) => this.#deleted.of(file));
  }

  #lacksRanges(): boolean {
    const { runs } = this.#store.current;
    return this.#measuredRuns !== runs && runs.slice(0, -1).some((run) => run.ranges.length > 0);
  }
}
