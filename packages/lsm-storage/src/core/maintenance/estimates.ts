/** Estimates what newer runs delete and overwrite in older ones, for planning compactions and for the statistics. */

import type { CompactionTerms } from '../compaction/compaction-plan.ts';
import { Overwrites } from '../compaction/overwrites.ts';
import { type DeletedPart, DeletedParts, filesUnderRanges, whollyDeleted } from '../compaction/range-deleted.ts';
import type { DiskReader } from '../io/read-queue.ts';
import { bytesOf, referencesByFile } from '../manifest/run-outline.ts';
import type { Run } from '../sorted-run/run.ts';
import type { SortedRun } from '../sorted-run/sorted-run.ts';
import type { Store } from '../store/store.ts';

/**
 * The estimates for the newest run that has range tombstones, and all older runs. Flushes and merges of newer runs do not
 * change which data these tombstones delete, so the estimates stay valid.
 */
interface UnderRanges {
  readonly runs: readonly Run[];
  isMeasured: boolean;
  wholeFiles?: readonly SortedRun[];
  /** The cached totals. They are reset to `undefined` whenever another file has been measured. */
  sums?: DeletedSums | undefined;
}

interface DeletedSums {
  /** The deleted part of each run file, by file number. */
  readonly parts: ReadonlyMap<number, DeletedPart>;
  /** All deleted bytes, for each run. */
  readonly bytesByRun: readonly number[];
  readonly valueBytes: number;
  /** The numbers of the value files that are deleted entirely. They are computed only when disk space is short. */
  wholeValueFiles?: readonly number[];
}

export class Estimates {
  readonly #store: Store;
  readonly #reader: DiskReader;
  readonly #overwrites: Overwrites;
  readonly #deleted: DeletedParts = new DeletedParts();
  #known: UnderRanges = { runs: [], isMeasured: true };

  constructor(store: Store, reader: DiskReader, isSpaceShort: () => boolean) {
    this.#store = store;
    this.#reader = reader;
    this.#overwrites = new Overwrites(isSpaceShort);
  }

  /** True if the current runs need an {@link update}. */
  get areStale(): boolean {
    return !this.#underRanges().isMeasured || this.#overwrites.lacksSample(this.#store.current.runs);
  }

  /** The estimates so far for the current runs. */
  get terms(): Required<Pick<CompactionTerms, 'rangeDeleted' | 'deletedByFile' | 'hiddenBytes' | 'hiddenRunBytes'>> {
    const { runs } = this.#store.current;
    const { parts, bytesByRun } = this.#deletedSums();
    const since = runs.length - bytesByRun.length;
    const overwritten = this.#overwrites.in(runs);
    return {
      rangeDeleted: runs.map((_, i) => (i <= since ? undefined : { since, bytes: bytesByRun[i - since] as number })),
      deletedByFile: parts,
      hiddenBytes: overwritten.valueBytes,
      hiddenRunBytes: overwritten.runBytes,
    };
  }

  /** The bytes of values to which a run still points, although a newer entry has overwritten or deleted them. */
  get overwrittenBytes(): number {
    return this.#overwrites.in(this.#store.current.runs).valueBytes;
  }

  /** The bytes of values to which a run still points, although a newer range tombstone has deleted them. */
  get rangeDeletedBytes(): number {
    return this.#deletedSums().valueBytes;
  }

  /** The run files that newer range tombstones cover entirely. */
  get deletedRunFiles(): readonly SortedRun[] {
    const under = this.#underRanges();
    return (under.wholeFiles ??= whollyDeleted(under.runs));
  }

  /** The value files to which only entries under a range tombstone point. No read can reach them. */
  get deletedValueFiles(): number[] {
    const sums = this.#deletedSums();
    const { values: usage } = this.#store;
    sums.wholeValueFiles ??= [...referencesByFile([...sums.parts.values()]).values()]
      .filter(({ file, values }) => values === usage.usedValuesOf(file))
      .map(({ file }) => file);
    return sums.wholeValueFiles.filter((file) => usage.descriptionOf(file) !== undefined);
  }

  /** Updates the estimates, and never fails. A flush may change the runs meanwhile, and leave the estimates stale again. */
  async update(cancelled: () => boolean): Promise<void> {
    const version = this.#store.current;
    await version.heldDuring(this.#update(version.runs, this.#underRanges(), cancelled));
  }

  async #update(runs: readonly Run[], under: UnderRanges, cancelled: () => boolean): Promise<void> {
    if (!under.isMeasured) {
      for (const { file, ranges } of filesUnderRanges(under.runs)) {
        await this.#deleted.of(file).measure(ranges, this.#reader, cancelled);
        this.#known.sums = undefined;
      }
      under.isMeasured = !cancelled();
    }
    await this.#overwrites.sample(runs, this.#reader, cancelled);
  }

  #underRanges(): UnderRanges {
    const all = this.#store.current.runs;
    const since = all.findIndex((run) => run.ranges.length > 0);
    const runs = since < 0 ? [] : all.slice(since);
    const known = this.#known.runs;
    const isSame = runs.length === known.length && runs.every((run, i) => run === known[i]);
    if (!isSame) this.#known = { runs, isMeasured: runs.length < 2 };
    return this.#known;
  }

  #deletedSums(): DeletedSums {
    const under = this.#underRanges();
    if (under.sums !== undefined) return under.sums;
    const files = under.runs.flatMap((run) => run.files);
    const parts = new Map(files.map((file) => [file.description.number, this.#deleted.of(file)]));
    const bytesByRun = under.runs.map((run) => bytesOf(run.files.map((file) => this.#deleted.of(file))));
    const valueBytes = Math.round([...parts.values()].reduce((sum, part) => sum + part.bytes - part.runBytes, 0));
    return (under.sums = { parts, bytesByRun, valueBytes });
  }
}
