/** A clock and timers that advance only when a test says so. */
import type { Uses } from '../base/basics.ts';
import type { Clock, Timer, Timers } from '../base/ports.ts';
import { TimeSlices } from '../base/time-slices.ts';

interface PendingTimer {
  readonly at: number;
  readonly run: () => void;
}

export class VirtualTime implements Clock, Timers {
  /** Milliseconds by which the wall clock is off. */
  wallOffsetMs = 1_700_000_000_000;
  #now = 0;
  readonly #timers = new Set<PendingTimer>();

  wallMs(): number {
    return this.#now + this.wallOffsetMs;
  }

  monotonicMs(): number {
    return this.#now;
  }

  set(delayMs: number, run: () => void): Timer {
    const timer = { at: this.#now + delayMs, run };
    this.#timers.add(timer);
    return { cancel: () => this.#timers.delete(timer) };
  }

  /** Advances the time by `ms`, and runs the timers that become due, the earliest first. */
  advance(ms: number): void {
    const end = this.#now + ms;
    for (let next = this.#dueBy(end); next !== undefined; next = this.#dueBy(end)) {
      this.#timers.delete(next);
      this.#now = Math.max(this.#now, next.at);
      next.run();
    }
    this.#now = end;
  }

  #dueBy(end: number): PendingTimer | undefined {
    return [...this.#timers].filter(({ at }) => at <= end).sort((a, b) => a.at - b.at)[0];
  }
}

/** Parts of a member that is ready and never makes long work wait. */
export const unsliced: Uses<'ready' | 'slices'> = {
  ready: () => true,
  slices: new TimeSlices({ clock: new VirtualTime(), ready: () => true, timers: new VirtualTime() }),
};
