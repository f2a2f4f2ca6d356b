/** The clock, timers and randomness of this process. */
import type { Clock, Random, Timers } from '@kv/cluster-node';

export const systemClock: Clock = {
  wallMs: () => Date.now(),
  monotonicMs: () => performance.now(),
};

export const systemTimers: Timers = {
  set(delayMs, run) {
    const timeout = setTimeout(run, Math.max(0, delayMs));
    return { cancel: () => clearTimeout(timeout) };
  },
};

/** Not for secrets. A member uses it to choose gossip partners and delays. */
export const systemRandom: Random = { next: () => Math.random() };
