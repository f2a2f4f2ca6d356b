/** Which ranges hold deletions: only those are worth a round, and a look through what they store. */
import { numberOfRange, type Range, rangeNumbered } from '../../base/range.ts';

export class Deletions {
  /** By number of the range. The ranges are kept as objects, because the purger goes through all of them in every tick. */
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

  /** A look through the range begins: what it finds, or what is stored meanwhile, is noted again. */
  forget(range: Range): void {
    this.#ranges.delete(numberOfRange(range));
  }
}
