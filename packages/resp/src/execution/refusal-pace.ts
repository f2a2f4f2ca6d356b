/**
 * Spaces out the `TRYAGAIN` replies of a store. A Redis client sends its next command as soon as it has a reply. Thousands of
 * connections that are refused promptly would leave the server no time for the commands that it can serve.
 */
import { ReplyError } from '../protocol/reply.ts';

/** So many refusals at once are not delayed. */
const burst = 200;
const gapMs = 5;
const maxDelayMs = 3000;

export class RefusalPace {
  /** When the last refusal is due, on the clock of `performance.now()`. */
  #lastAt = Number.NEGATIVE_INFINITY;

  /** Calls `reject` with the error: at once, unless it is one of many refusals. */
  pass(error: unknown, reject: (error: unknown) => void): void {
    if (!(error instanceof ReplyError) || error.code !== 'TRYAGAIN') return reject(error);
    const now = performance.now();
    this.#lastAt = Math.min(now + maxDelayMs, Math.max(now - burst * gapMs, this.#lastAt) + gapMs);
    if (this.#lastAt <= now) reject(error);
    else setTimeout(reject, this.#lastAt - now, error).unref();
  }
}
