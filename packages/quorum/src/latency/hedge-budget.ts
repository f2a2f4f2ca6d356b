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
   * @param burst the hedges that may come at once after a quiet time
   */
  constructor(share: number, burst = 10) {
    checkAtLeast('share', share, 0);
    checkAtLeast('burst', burst, 0);
    this.#share = Number(share);
    this.#burst = burst;
    this.#tokens = burst;
  }

  /** Call this when a read starts. */
  earn(): void {
    this.#tokens = Math.min(this.#burst, this.#tokens + this.#share);
  }

  /** Takes a token, and returns true, if a read may be hedged now. */
  take(): boolean {
    if (this.#tokens < 1) return false;
    this.#tokens -= 1;
    return true;
  }

  /** Returns a token that was not used. */
  giveBack(): void {
    this.#tokens = Math.min(this.#burst, this.#tokens + 1);
  }
}
