/**
 * Keeps a moving average of the duration of a consensus round. Proposers that were outbid back off in proportion to it.
 */
const firstGuessMs = 4;
const minMs = 1;
/** The weight of the latest round in the average. */
const weight = 0.2;

export class RoundTimer {
  roundMs: number = firstGuessMs;
  readonly #maxMs: number;

  /** @param maxMs a longer round counts as this long */
  constructor(maxMs = 250) {
    this.#maxMs = maxMs;
  }

  record(ms: number): void {
    const bounded = Math.min(this.#maxMs, Math.max(minMs, ms));
    this.roundMs += weight * (bounded - this.roundMs);
  }
}
