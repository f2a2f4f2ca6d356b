/**
 * Timers and clocks that work under the fake timers of test runners. The store does its work by real timers, so calls complete without
 * help. Times to live follow `Date.now()`, so a test can move the time forward.
 */
import { performance } from 'node:perf_hooks';
import * as timers from 'node:timers';
import { runInNewContext } from 'node:vm';
import type { Clock, Timers } from '@kv/cluster-node';

// Some fakes also patch these modules, so the functions are taken at load time.
const { setTimeout, clearTimeout, setImmediate } = timers;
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
  /** Its monotonic time is real, so it also measures the timeouts of calls. */
  readonly member: Clock;
  /** For the client's timestamps and times to live. */
  readonly client: Clock;
  /** Milliseconds by which the store's time is ahead of `Date.now()`, because a test has set that back. */
  readonly dateOffsetMs: () => number;
}

/** A new realm has a `Date` that no test has faked. */
let machineNow: (() => number) | undefined;

/**
 * The store's time is the machine's, plus each forward jump of a faked `Date.now()`. A member's time never goes back. So by `Date.now()`
 * itself, keys would not expire in a test that sets an earlier date and then advances it.
 */
export function storeClocks(): Clocks {
  const machineMs = (machineNow ??= runInNewContext('Date.now') as () => number);
  /** The last reading: the function `Date.now`, its result, and the machine's time. */
  let [lastSource, lastDateMs, lastRealMs]: [unknown, number, number] = [undefined, 0, 0];
  let jumpsMs = 0;
  /** The client's monotonic clock follows the jumps that it cannot notice, so that its deadlines of values stay right. */
  let smallJumpsMs = 0;
  let offsetMs = 0;

  function wallMs(): number {
    const beforeMs = machineMs();
    const dateMs = Date.now();
    const realMs = dateMs === beforeMs ? beforeMs : machineMs();
    const isFaked = dateMs < beforeMs || dateMs > realMs;
    const isSameFake = Date.now === lastSource;
    // The way back from a faked date to the real one is no jump.
    const aheadBeforeMs = isSameFake ? lastDateMs - lastRealMs : 0;
    const jumpMs = dateMs - realMs - aheadBeforeMs;
    // Both clocks have whole milliseconds, so one can gain a millisecond without a jump.
    if (isFaked && jumpMs > 1) {
      jumpsMs += jumpMs;
      if (jumpMs <= maxUnnoticedJumpMs) smallJumpsMs += jumpMs;
    }
    const storeMs = realMs + jumpsMs;
    // The offset changes only when a test sets another date, so that an `expiresAt` reads back as it was written.
    const isSet = !isSameFake || dateMs < lastDateMs;
    const aheadMs = isFaked ? storeMs - dateMs : jumpsMs;
    if (isSet && Math.abs(aheadMs - offsetMs) > maxUnnoticedJumpMs) offsetMs = Math.trunc(aheadMs);
    lastSource = Date.now;
    lastDateMs = isFaked ? dateMs : realMs;
    lastRealMs = realMs;
    return Math.trunc(storeMs);
  }

  const current = (read: () => number) => (): number => {
    wallMs();
    return read();
  };
  return {
    member: { wallMs, monotonicMs },
    client: { wallMs, monotonicMs: current(() => monotonicMs() + smallJumpsMs) },
    dateOffsetMs: current(() => offsetMs),
  };
}
