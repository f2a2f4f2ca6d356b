/**
 * The latest intervals between arrivals, with their mean and deviation.
 *
 * It starts with two artificial intervals, 0.5 and 1.5 times the expected one. So it has the expected mean and a wide
 * deviation before the first arrival. Real intervals push them out.
 */
export class ArrivalWindow {
  readonly #capacity: number;
  readonly #expectedMs: number;
  /** Each interval minus the expected one, which keeps the sum of squares small and accurate. It becomes a ring buffer once full. */
  readonly #excesses: number[];
  #oldest = 0;
  #sum = 0;
  #sumOfSquares: number;

  constructor(capacity: number, expectedIntervalMs: number) {
    const half = expectedIntervalMs / 2;
    this.#capacity = capacity;
    this.#expectedMs = expectedIntervalMs;
    this.#excesses = [-half, half];
    this.#sumOfSquares = 2 * half * half;
  }

  /** The number of intervals, including the two artificial ones. */
  get size(): number {
    return this.#excesses.length;
  }

  get meanMs(): number {
    return this.#expectedMs + this.#sum / this.size;
  }

  /** The population standard deviation of the intervals. */
  get deviationMs(): number {
    return Math.sqrt(Math.max(0, this.#sumOfSquares / this.size - (this.#sum / this.size) ** 2));
  }

  /** Adds an interval, in milliseconds. A full window drops its oldest one. */
  add(intervalMs: number): void {
    const excess = intervalMs - this.#expectedMs;
    const isFull = this.size >= this.#capacity;
    const dropped = isFull ? (this.#excesses[this.#oldest] as number) : 0;
    this.#sum += excess - dropped;
    this.#sumOfSquares += excess * excess - dropped * dropped;
    if (!isFull) return void this.#excesses.push(excess);
    this.#excesses[this.#oldest] = excess;
    this.#oldest = (this.#oldest + 1) % this.size;
    if (this.#oldest === 0) this.#addUp();
  }

  /** Recomputes both sums, so that rounding errors do not accumulate. */
  #addUp(): void {
    this.#sum = this.#excesses.reduce((sum, excess) => sum + excess, 0);
    this.#sumOfSquares = this.#excesses.reduce((sum, excess) => sum + excess * excess, 0);
  }
}
