/** Clocks and timers that advance only when a test says so. All pending promise callbacks run between two timer events. */
import type { Clock, Timer, Timers } from '../core/index.ts';

interface Event {
  readonly at: number;
  readonly run: () => void;
}

export class VirtualTime implements Timers {
  /** How far the wall clock is ahead of the time since the test began. */
  wallAheadMs = 1_700_000_000_000;
  #now = 0;
  /** Events that are due at the same time run in the order of this set. */
  readonly #events = new Set<Event>();

  get now(): number {
    return this.#now;
  }

  get pending(): number {
    return this.#events.size;
  }

  readonly clock: Clock = {
    wallMs: () => this.wallAheadMs + this.#now,
    monotonicMs: () => this.#now,
  };

  set(delayMs: number, run: () => void): Timer {
    const event = { at: this.#now + Math.max(0, delayMs), run };
    this.#events.add(event);
    return { cancel: () => void this.#events.delete(event) };
  }

  /** Lets time pass until the promise settles. Fails when nothing is left that could settle it. */
  async until<T>(promise: Promise<T>): Promise<T> {
    let settled = false;
    const watch = promise.finally(() => (settled = true));
    watch.catch(() => undefined);
    for (;;) {
      await macrotask();
      if (settled) return watch;
      if (!this.#runNext()) throw new Error('nothing is left that could settle the promise');
    }
  }

  /** Simulates a blocked process: time advances without running timers, so they fire late. */
  stall(ms: number): void {
    this.#now += ms;
  }

  /** Advances the time by `ms`, and runs the timers that become due. */
  async pass(ms: number): Promise<void> {
    await this.until(new Promise<void>((resolve) => this.set(ms, resolve)));
  }

  #runNext(): boolean {
    let next: Event | undefined;
    for (const event of this.#events) if (next === undefined || event.at < next.at) next = event;
    if (next === undefined) return false;
    this.#events.delete(next);
    this.#now = Math.max(this.#now, next.at);
    next.run();
    return true;
  }
}

function macrotask(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
