/** Tracks the ranges that may hold tombstones. Only these need purge rounds and sweeps. */
import { numberOfRange, type Range, rangeNumbered } from '../../base/range.ts';

export class Deletions {
  /** By range number. The ranges are kept as objects, because the purger iterates over all of them in every tick. */
  readonly #ranges = new Map<number, Range>();
  /** By range number: how many keys have a promise but no value, as far as this incarnation wrote them. */
  readonly #barePromises = new Map<number, number>();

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

  /** Bare promises start no purge round, because every new key has one for a moment. The next incarnation purges those that stay. */
  countBarePromises(range: Range, change: number): void {
    const number = numberOfRange(range);
    const count = (this.#barePromises.get(number) ?? 0) + change;
    if (count > 0) this.#barePromises.set(number, count);
    else this.#barePromises.delete(number);
  }

  hasBarePromises(range: Range): boolean {
    return this.#barePromises.has(numberOfRange(range));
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
