/** Decides when refused calls fail. One timer ends all calls that were refused since it was set. */
import type { Timers } from '../transport/ports.ts';

/** The usual delay before a refused call fails. It is short, because long-lived calls cost the garbage collector more. */
const usualMs = 20;
/** The delay for a caller that retries a refused call at once. With a higher value such callers cost less, but get their turn later. */
const repeatedMs = 250;
const maxShareOfTimeout = 1 / 8;

export class RefusalTimer {
  readonly #timers: Timers;
  #next: { readonly at: number; readonly due: Promise<void> } | undefined;
  /** True while refused calls are being rejected. A call that is refused during this time counts as an immediate retry. */
  #isFailing = false;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Resolves when a call that is refused now must fail. @param now in monotonic milliseconds */
  due(now: number, timeoutMs: number = Number.POSITIVE_INFINITY): Promise<void> {
    const ms = Math.min(this.#isFailing ? repeatedMs : usualMs, maxShareOfTimeout * timeoutMs);
    if (this.#next !== undefined && this.#next.at <= now + ms) return this.#next.due;
    const due = new Promise<void>((resolve) => {
      this.#timers.set(ms, () => {
        if (this.#next?.due === due) this.#next = undefined;
        this.#isFailing = true;
        resolve();
      });
      // Clear the flag in a second timer, which runs only after the rejected callers have had the chance to retry.
      this.#timers.set(ms, () => (this.#isFailing = false));
    });
    this.#next = { at: now + ms, due };
    return due;
  }
}
