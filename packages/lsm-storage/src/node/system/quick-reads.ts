/**
 * Decides whether a read is tried within the call. One from the page cache takes a few microseconds, the way through the
 * thread pool 30 to 50; one from a disk stops the thread for far longer. Nobody says in advance which it will be. So slow
 * reads are paid from a budget, which quick reads and the passing of time fill. While it is overdrawn, all reads go to the pool.
 */

/** A slower read came from a disk, or the thread was not given a processor. */
const SLOW_MS = 0.05;
/** A quick read earns a part of the time that it saves. */
const EARNED_MS = 0.01;
/** The share of the time that may go to finding out whether reads are quick again. */
const TRIAL_SHARE = 0.01;
const MAX_BUDGET_MS = 10;
/** Five seconds pay off the debt of even a very long read. */
const MAX_DEBT_MS = 50;

export class QuickReads {
  readonly #nowMs: () => number;
  #budgetMs = 0;
  #earnedUntil: number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
    this.#earnedUntil = nowMs();
  }

  mayTry(): boolean {
    if (this.#budgetMs >= 0) return true;
    const now = this.#nowMs();
    this.#earn((now - this.#earnedUntil) * TRIAL_SHARE);
    this.#earnedUntil = now;
    return this.#budgetMs >= 0;
  }

  /** A read within a call took so long. */
  took(milliseconds: number): void {
    if (milliseconds < SLOW_MS) this.#earn(EARNED_MS);
    else this.#budgetMs = Math.max(-MAX_DEBT_MS, this.#budgetMs - milliseconds);
  }

  #earn(milliseconds: number): void {
    this.#budgetMs = Math.min(MAX_BUDGET_MS, this.#budgetMs + milliseconds);
  }
}
