/**
 * Decides whether to try a read synchronously. A read from the page cache takes a few microseconds, and a trip through
 * the thread pool 30 to 50. But a read from disk blocks the thread far longer, and the kind is not known in advance. So
 * slow reads spend a budget, which quick reads and elapsed time refill. While it is negative, all reads go to the pool.
 */

/** A read that takes longer than this went to the disk, or the thread was descheduled. */
const SLOW_MS = 0.05;
/** The credit that a quick read earns towards slow reads: a part of the time that it saves. */
const EARNED_MS = 0.01;
/** The budget refills by this share of the elapsed time, so that an occasional synchronous read tests whether reads are quick again. */
const TRIAL_SHARE = 0.01;
const MAX_BUDGET_MS = 10;
/** The time debt of slow reads is capped, so that even a very long read stops synchronous reads for at most five seconds. */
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

  /** Records the duration of a synchronous read. */
  took(milliseconds: number): void {
    if (milliseconds < SLOW_MS) this.#earn(EARNED_MS);
    else this.#budgetMs = Math.max(-MAX_DEBT_MS, this.#budgetMs - milliseconds);
  }

  #earn(milliseconds: number): void {
    this.#budgetMs = Math.min(MAX_BUDGET_MS, this.#budgetMs + milliseconds);
  }
}
