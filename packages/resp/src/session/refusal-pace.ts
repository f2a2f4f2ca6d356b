/**
 * Spaces out the `TRYAGAIN` replies of a store. A Redis client sends its next command as soon as it has a reply. Thousands of
 * connections that are refused promptly would leave the server no time for the commands that it can serve.
 */
import type { Store } from '../store/store.ts';

/** So many refusals at once are not delayed. */
const burst = 200;
const gapMs = 5;
const maxDelayMs = 3000;

/** When the last refusal of each store is due, on the clock of `performance.now()`. */
const lastDueAt = new WeakMap<Store, number>();

/** Records a refusal, and returns the milliseconds by which to delay it. */
export function paceRefusal(store: Store): number {
  const now = performance.now();
  const earliest = Math.max(now - burst * gapMs, lastDueAt.get(store) ?? Number.NEGATIVE_INFINITY);
  const dueAt = Math.min(now + maxDelayMs, earliest + gapMs);
  lastDueAt.set(store, dueAt);
  return Math.max(0, dueAt - now);
}
