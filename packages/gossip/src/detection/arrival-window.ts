/**
 * The latest intervals between arrivals, with their mean and deviation.
 *
 * It starts with two artificial intervals, 0.5 and 1.5 times the expected one. So it has the expected mean and a wide
 * deviation before the first arrival. Real intervals push them out.
 */
export class ArrivalWindow {
  readonly #capacity: number;
  readonly #intervals: number[];

  constructor(capacity: number, expectedIntervalMs: number) {
    this.#capacity = capacity;
    this.#intervals = [expectedIntervalMs / 2, (expectedIntervalMs * 3) / 2];
  }

  /** The number of intervals, including the two artificial ones. */
  get size(): number {
    return this.#intervals.length;
  }

  get meanMs(): number {
    return this.#intervals.reduce((sum, interval) => sum + interval, 0) / this.size;
  }

  /** The population standard deviation of the intervals. */
  get deviationMs(): number {
    const mean = this.meanMs;
    return Math.sqrt(this.#intervals.reduce((sum, interval) => sum + (interval - mean) ** 2, 0) / this.size);
  }

  /** Adds an interval, in milliseconds. A full window drops its oldest one. */
  add(intervalMs: number): void {
    if (this.size >= this.#capacity) this.#intervals.shift();
    this.#intervals.push(intervalMs);
  }
}
