/** A sliding window over slots. A long window averages neighbouring slots, so its time and memory do not grow with its length. */

const bucketsInWindow = 60;

export class Window {
  /** Oldest first. It keeps twice the window, because the window may become longer. */
  readonly #buckets: { slots: number; sum: number }[] = [];

  /** @param length of the window, in slots */
  add(value: number, length: number): void {
    const last = this.#buckets.at(-1);
    if (last !== undefined && last.slots < length / bucketsInWindow) {
      last.slots += 1;
      last.sum += value;
    } else if (this.#buckets.push({ slots: 1, sum: value }) > 2 * bucketsInWindow) this.#buckets.shift();
  }

  /** Returns how many more low slots it takes until this fraction of the window is at most `max`; 0 if that is so. */
  slotsUntil(length: number, fraction: number, max: number): number {
    let [covered, high] = [0, 0];
    for (let at = this.#buckets.length - 1; at >= 0 && covered < length; at -= 1) {
      const { slots, sum } = this.#buckets[at] as { slots: number; sum: number };
      if (!(sum <= max * slots)) high += slots;
      if (length - high < fraction * length) break;
      covered += slots;
    }
    return Math.max(0, length - covered);
  }
}
