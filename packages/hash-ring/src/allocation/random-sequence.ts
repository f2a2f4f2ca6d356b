const increment = 0x6d2b79f5;

/**
 * A fixed pseudo-random sequence (Mulberry32, Tommy Ettinger, public domain). It uses only exactly rounded arithmetic,
 * so the same input gives the same ring everywhere.
 */
export class RandomSequence {
  #state: number;

  constructor(seed: number) {
    this.#state = seed >>> 0;
  }

  /** A number from 0 to just below 1. */
  next(): number {
    this.#state = (this.#state + increment) >>> 0;
    let mixed = Math.imul(this.#state ^ (this.#state >>> 15), this.#state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  }

  /** Has the effect of `count` calls of {@link next}. */
  skip(count: number): void {
    this.#state = (this.#state + Math.imul(count, increment)) >>> 0;
  }

  /** An integer from 0 to just below `bound`. */
  below(bound: number): number {
    return Math.floor(this.next() * bound);
  }
}
