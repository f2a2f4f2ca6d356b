/**
 * Captures Node's timers when the engine is loaded. Some test tools put fake timers into Node's modules, and the engine
 * would then wait until the test advances the clock.
 */

import * as timers from 'node:timers';
import * as promises from 'node:timers/promises';

export const clearInterval: typeof timers.clearInterval = timers.clearInterval;
export const clearTimeout: typeof timers.clearTimeout = timers.clearTimeout;
export const setInterval: typeof timers.setInterval = timers.setInterval;
export const setTimeout: typeof timers.setTimeout = timers.setTimeout;
export const pause: typeof promises.setTimeout = promises.setTimeout;

const { setImmediate } = timers;

/** Resolves in the next turn of the event loop. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(resolve);
  });
}
