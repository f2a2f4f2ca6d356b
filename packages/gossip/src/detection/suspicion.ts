/**
 * The time between suspicion and conviction (Dadgar, Phillips, Currey: "Lifeguard", 2017, section IV-B): it starts long, in case
 * only this observer is cut off, and shrinks with each distinct peer that suspects the same member.
 */

/** The minimum and maximum time from suspect to down, in milliseconds, and the number of confirmations that gives the minimum. */
export interface SuspicionBounds {
  readonly minMs: number;
  readonly maxMs: number;
  /** 0 if no peer is left that could confirm. The lower bound then applies at once. */
  readonly expectedConfirmations: number;
}

/** max - (max - min) * log(confirmations + 1) / log(expected + 1), never below min. */
export function suspicionTimeoutMs(bounds: SuspicionBounds, confirmations: number): number {
  const { minMs, maxMs, expectedConfirmations } = bounds;
  if (confirmations >= expectedConfirmations) return minMs;
  return maxMs - ((maxMs - minMs) * Math.log(confirmations + 1)) / Math.log(expectedConfirmations + 1);
}

export class Suspicion {
  readonly #bounds: SuspicionBounds;
  /** The peers that have confirmed the suspicion, at most `expectedConfirmations` of them. */
  readonly #confirmedBy = new Set<string>();
  #startedAt: number;

  constructor(bounds: SuspicionBounds, now: number) {
    this.#bounds = bounds;
    this.#startedAt = now;
  }

  get confirmations(): number {
    return this.#confirmedBy.size;
  }

  /** Records that the peer suspects the member too. Each peer counts once. */
  confirm(peer: string): void {
    if (this.#confirmedBy.size < this.#bounds.expectedConfirmations) this.#confirmedBy.add(peer);
  }

  /** The time at which the member is declared down. */
  get deadline(): number {
    return this.#startedAt + suspicionTimeoutMs(this.#bounds, this.#confirmedBy.size);
  }

  /** Subtracts the observer's own pause from the elapsed time. The start never moves past `now`. */
  excuse(pausedMs: number, now: number): void {
    this.#startedAt = Math.min(now, this.#startedAt + pausedMs);
  }
}
