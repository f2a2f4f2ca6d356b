/**
 * Timers and clocks that work under the fake timers of test runners. The store does its work by real timers, so calls complete without
 * help. Times to live follow `Date.now()`, so a test can move the time forward.
 */
import { performance } from 'node:perf_hooks';
import * as timers from 'node:timers';
import type { Clock, Timers } from '@kv/cluster-node';

// Some fakes also patch these modules, so the functions are taken at load time.
const { setTimeout, clearTimeout, setImmediate } = timers;
const { timeOrigin } = performance;
const monotonicMs = performance.now.bind(performance);

/** The client notices a jump if its wall clock gains more than a second on its monotonic clock. Rounding can hide one millisecond. */
const maxUnnoticedJumpMs = 1001;

/** Runs a function in the next turn of the event loop. Functions run in the order of the calls. */
export function defer(run: () => void): void {
  setImmediate(run);
}

/** Keeps the process alive until the work has settled. */
export async function keepAlive<Result>(work: Promise<Result>): Promise<Result> {
  const timeout = setTimeout(() => undefined, 2 ** 31 - 1);
  try {
    return await work;
  } finally {
    clearTimeout(timeout);
  }
}

/** A call's timers keep the process alive until the call ends. */
export const foregroundTimers: Timers = {
  set(delayMs, run) {
    let isCancelled = false;
    // Frames that are on their way arrive before the deferred call.
    const timeout = setTimeout(() => defer(() => void (isCancelled || run())), delayMs);
    return {
      cancel: () => {
        isCancelled = true;
        clearTimeout(timeout);
      },
    };
  },
};

/** A member's timers do not keep the process alive, and all end when the member stops. */
export class BackgroundTimers implements Timers {
  readonly #pending = new Set<NodeJS.Timeout>();

  set(delayMs: number, run: () => void): ReturnType<Timers['set']> {
    const cancel = (): void => {
      clearTimeout(timeout);
      this.#pending.delete(timeout);
    };
    const fire = (): void => {
      cancel();
      run();
    };
    const timeout = setTimeout(fire, Math.max(0, delayMs)).unref();
    this.#pending.add(timeout);
    return { cancel };
  }

  cancelAll(): void {
    for (const timeout of this.#pending) clearTimeout(timeout);
    this.#pending.clear();
  }
}

export interface Clocks {
  readonly member: Clock;
  readonly client: Clock;
}

/** A durable store uses the machine's time, as a server does. */
export function systemClocks(): Clocks {
  const clock = { wallMs: () => Date.now(), monotonicMs };
  return { member: clock, client: clock };
}

/**
 * A store in memory uses a wall clock that runs with real time, and also follows each forward jump of `Date.now()`. A member's time never
 * goes back. So by `Date.now()` itself, keys would not expire in a test that sets an earlier date and then advances it.
 */
export function testClocks(): Clocks {
  let last = { source: Date.now, dateMs: Date.now(), atMs: monotonicMs() };
  let wallMs = last.dateMs;
  /** The client's monotonic clock follows the jumps that it cannot notice, so that its deadlines of values stay right. */
  let smallJumpsMs = 0;

  function read(): number {
    const now = { source: Date.now, dateMs: Date.now(), atMs: monotonicMs() };
    const elapsedMs = now.atMs - last.atMs;
    // Fake timers were installed or removed: the way back from a faked date to the real one is no jump.
    const fromMs = now.source === last.source ? last.dateMs : timeOrigin + last.atMs;
    const jumpMs = now.dateMs - fromMs - elapsedMs;
    // `Date.now()` has whole milliseconds, so it can gain one without a jump.
    const hasJumped = jumpMs > 1;
    wallMs += elapsedMs + (hasJumped ? jumpMs : 0);
    if (hasJumped && jumpMs <= maxUnnoticedJumpMs) smallJumpsMs += jumpMs;
    last = now;
    return Math.trunc(wallMs);
  }

  const clientMs = (): number => {
    read();
    return last.atMs + smallJumpsMs;
  };
  return { member: { wallMs: read, monotonicMs }, client: { wallMs: read, monotonicMs: clientMs } };
}
