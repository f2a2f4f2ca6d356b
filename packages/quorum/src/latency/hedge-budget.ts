import { checkAtLeast } from '../base/arguments.ts';

/**
 * A token bucket that limits hedges (extra reads for a slow replica) to a share of all reads, so that overloaded
 * replicas do not get even more work (Dean, Barroso 2013).
 */
export class HedgeBudget {
  readonly #share: number;
  readonly #burst: number;
  #tokens: number;

  /**
   * @param share the fraction of reads that may be hedged, 0 to 1
   * @param burst the number of hedges that may start at once after a quiet time
   */
  constructor(share: number, burst = 10) {
    checkAtLeast('share', share, 0);
    checkAtLeast('burst', burst, 0);
    this.#share = Number(share);
    this.#burst = burst;
    this.#tokens = burst;
  }

  /** Adds a fraction of a token. Call this when a read starts. */
  earn(): void {
    this.#tokens = Math.min(this.#burst, this.#tokens + this.#share);
  }

  /** Takes a token, and returns true, if a read may be hedged now. */
  take(): boolean {
    if (this.#tokens < 1) return false;
    this.#tokens -= 1;
    return true;
  }

  /** Puts an unused token back into the bucket. */
  giveBack(): void {
    this.#tokens = Math.min(this.#burst, this.#tokens + 1);
  }
}
