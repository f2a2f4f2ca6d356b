/**
 * Node's own timers and monotonic clock. Tests of applications replace the global timers with fakes that stand still. The client talks to
 * real servers, so it needs timers that keep running.
 */
import { performance } from 'node:perf_hooks';
import * as timers from 'node:timers';

// Some fakes also patch these modules, so the functions are taken when the client is loaded.
export const setTimeout: typeof timers.setTimeout = timers.setTimeout;
export const clearTimeout: typeof timers.clearTimeout = timers.clearTimeout;
export const setImmediate: typeof timers.setImmediate = timers.setImmediate;
export const clearImmediate: typeof timers.clearImmediate = timers.clearImmediate;
export const monotonicMs: () => number = performance.now.bind(performance);
