/**
 * Keeps a moving average of the duration of a consensus round. Proposers that were outbid back off in proportion to it.
 */
const firstGuessMs = 4;
const minMs = 1;
const maxMs = 250;
/** The weight of the latest round in the average. */
const weight = 0.2;

export class RoundTimer {
  roundMs: number = firstGuessMs;
  #quickestMs = Number.POSITIVE_INFINITY;
  /** Since the last call of `takeDelayMs`. */
  #longestMs = 0;

  /** Returns the longest time that a round has spent in queues since the last call. The quickest round of all spent none. */
  takeDelayMs(): number {
    const delayMs = Math.max(0, this.#longestMs - this.#quickestMs);
    this.#longestMs = 0;
    return delayMs;
  }

  record(ms: number): void {
    this.#quickestMs = Math.min(this.#quickestMs, ms);
    this.#longestMs = Math.max(this.#longestMs, ms);
    const bounded = Math.min(maxMs, Math.max(minMs, ms));
    this.roundMs += weight * (bounded - this.roundMs);
  }
}
