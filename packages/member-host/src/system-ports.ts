/** The clock, timers and randomness of this process. */
// The global `performance` is a getter, and a request reads the clock many times.
import { performance } from 'node:perf_hooks';
import type { Clock, Random, Timers } from '@kv/cluster-node';

export const systemClock: Clock = {
  wallMs: () => Date.now(),
  monotonicMs: () => performance.now(),
  busyMs: () => performance.eventLoopUtilization().active,
};

export const systemTimers: Timers = {
  set(delayMs, run) {
    const timeout = setTimeout(run, Math.max(0, delayMs));
    return { cancel: () => clearTimeout(timeout) };
  },
  nextTurn: () => new Promise((resolve) => setImmediate(resolve)),
};

/** Not for secrets. A member uses it to choose gossip partners and delays. */
export const systemRandom: Random = { next: () => Math.random() };
