/** Tracks the ranges that may hold tombstones. Only these need purge rounds and sweeps. */
import { numberOfRange, type Range, rangeNumbered } from '../../base/range.ts';

export class Deletions {
  /** By range number. The ranges are kept as objects, because the purger iterates over all of them in every tick. */
  readonly #ranges = new Map<number, Range>();

  get hasAny(): boolean {
    return this.#ranges.size > 0;
  }

  get ranges(): Range[] {
    return [...this.#ranges.values()];
  }

  has(range: Range): boolean {
    return this.#ranges.has(numberOfRange(range));
  }

  note(range: Range): void {
    const number = numberOfRange(range);
    if (!this.#ranges.has(number)) this.#ranges.set(number, rangeNumbered(number));
  }

  /** Forgets ranges of which this member has no copy. */
  retain(hasCopy: (range: Range) => boolean): void {
    for (const range of this.ranges) if (!hasCopy(range)) this.forget(range);
  }

  /**
   * Called when a sweep of the range begins. Tombstones that it finds, or that are written meanwhile, note the range
   * again.
   */
  forget(range: Range): void {
    this.#ranges.delete(numberOfRange(range));
  }
}
