/** Estimates what newer runs delete and overwrite in older ones, for planning compactions and for the statistics. */

import { referencedBytes } from '../compaction/compaction-plan.ts';
import { Overwrites } from '../compaction/overwrites.ts';
import { type RangeDeleted, rangeDeletedOf } from '../compaction/range-deleted.ts';
import type { DiskReader } from '../io/read-queue.ts';
import type { SortedRun } from '../sorted-run/sorted-run.ts';
import type { Store } from '../store/store.ts';

export class Estimates {
  readonly #store: Store;
  readonly #reader: DiskReader;
  readonly #overwrites: Overwrites = new Overwrites();
  #ranges: { readonly runs: readonly SortedRun[]; readonly deleted: readonly (RangeDeleted | undefined)[] } = {
    runs: [],
    deleted: [],
  };

  constructor(store: Store, reader: DiskReader) {
    this.#store = store;
    this.#reader = reader;
  }

  /** True if the current runs need an {@link update}. */
  get areStale(): boolean {
    return this.#lacksRanges() || this.#overwrites.lacksSample(this.#store.current.runs);
  }

  /** For each current run, the part that newer range tombstones delete. Empty if that is not known yet. */
  get rangeDeleted(): readonly (RangeDeleted | undefined)[] {
    return this.#ranges.runs === this.#store.current.runs ? this.#ranges.deleted : [];
  }

  /** The bytes of values to which a run still points, although a newer entry has overwritten or deleted them. */
  get overwrittenBytes(): number {
    return this.#overwrites.bytesIn(this.#store.current.runs);
  }

  /** The same for values that a newer range tombstone has deleted. */
  get rangeDeletedBytes(): number {
    const { runs, deleted } = this.#ranges;
    let bytes = 0;
    for (const [i, run] of runs.entries()) {
      if (!this.#store.current.runs.includes(run)) continue;
      const referenced = referencedBytes(run.description);
      bytes += ((deleted[i]?.bytes ?? 0) * referenced) / (referenced + run.description.bytes);
    }
    return Math.round(bytes);
  }

  /** Never fails. A flush may change the runs meanwhile, and leave the estimates stale again. */
  async update(cancelled: () => boolean): Promise<void> {
    const version = this.#store.current;
    await version.heldDuring(this.#update(version.runs, cancelled));
  }

  async #update(runs: readonly SortedRun[], cancelled: () => boolean): Promise<void> {
    if (this.#lacksRanges()) this.#ranges = { runs, deleted: await rangeDeletedOf(runs, this.#reader) };
    await this.#overwrites.sample(runs, this.#reader, cancelled);
  }

  #lacksRanges(): boolean {
    const { runs } = this.#store.current;
    return this.#ranges.runs !== runs && runs.slice(0, -1).some((run) => run.ranges.length > 0);
  }
}
