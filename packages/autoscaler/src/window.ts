/** A sliding window over slots. A long window averages neighbouring slots, so its time and memory do not grow with its length. */

const bucketsInWindow = 60;

interface Bucket {
  slots: number;
  sum: number;
  peak: number;
}

export class Window {
  /** Oldest first. It keeps twice the window, because the window may become longer. */
  readonly #buckets: Bucket[] = [];

  /** @param length of the window, in slots */
  add(value: number, length: number): void {
    const last = this.#buckets.at(-1);
    if (last !== undefined && last.slots < length / bucketsInWindow) {
      last.slots += 1;
      last.sum += value;
      last.peak = Math.max(last.peak, value);
    } else if (this.#buckets.push({ slots: 1, sum: value, peak: value }) > 2 * bucketsInWindow) this.#buckets.shift();
  }

  /**
   * Returns how many more low slots it takes until this fraction of the window is at most `max`, and all of it is at most
   * `maxPeak`. Returns 0 if that is so.
   */
  slotsUntil(length: number, fraction: number, max: number, maxPeak: number = Number.POSITIVE_INFINITY): number {
    let [covered, high] = [0, 0];
    for (let at = this.#buckets.length - 1; at >= 0 && covered < length; at -= 1) {
      const { slots, sum, peak } = this.#buckets[at] as Bucket;
      if (!(sum <= max * slots)) high += slots;
      if (length - high < fraction * length || peak > maxPeak) break;
      covered += slots;
    }
    return Math.max(0, length - covered);
  }
}
