/**
 * Shares one listener among all calls that use an abort signal. Platforms warn of a memory leak if a signal has more
 * than a few.
 */
import type { Timers } from '../transport/ports.ts';

interface Listener {
  readonly runs: Set<() => void>;
  readonly heard: () => void;
}

const listeners = new WeakMap<AbortSignal, Listener>();
const nothingToForget = (): void => undefined;

/** Calls `run` once the signal aborts. Returns a function that unregisters `run`. */
export function onAbort(signal: AbortSignal | undefined, run: () => void): () => void {
  if (signal === undefined) return nothingToForget;
  const listener = listeners.get(signal) ?? listen(signal);
  listener.runs.add(run);
  return () => {
    listener.runs.delete(run);
    if (listener.runs.size > 0 || listeners.get(signal) !== listener) return;
    listeners.delete(signal);
    signal.removeEventListener('abort', listener.heard);
  };
}

function listen(signal: AbortSignal): Listener {
  const runs = new Set<() => void>();
  const heard = (): void => {
    listeners.delete(signal);
    for (const run of runs) run();
  };
  signal.addEventListener('abort', heard, { once: true });
  const listener = { runs, heard };
  listeners.set(signal, listener);
  return listener;
}

/** Resolves after the delay, or as soon as the signal aborts. */
export function pause(timers: Timers, delayMs: number, signal: AbortSignal | undefined): Promise<void> {
  return new Promise((resume) => {
    if (signal?.aborted === true) return resume();
    const end = (): void => {
      timer.cancel();
      forget();
      resume();
    };
    const timer = timers.set(Math.max(0, delayMs), end);
    const forget = onAbort(signal, end);
  });
}
