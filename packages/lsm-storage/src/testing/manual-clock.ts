/** A clock that advances only when the test tells it to. */

import type { StorageClock } from '../core/index.ts';
import { isSettled } from './turns.ts';

interface Sleeper {
  readonly until: number;
  readonly wake: () => void;
  readonly idle: boolean;
}

/** The step of `until`: long enough to end the engine's pauses quickly, and short compared with the deadlines in tests. */
const STEP_MS = 500;

export class ManualClock implements StorageClock {
  #now: number;
  #sleepers: Sleeper[] = [];

  constructor(now: number = 1_000_000) {
    this.#now = now;
  }

  now(): number {
    return this.#now;
  }

  pause(milliseconds: number, idle = false): Promise<void> {
    return new Promise((wake) => this.#sleepers.push({ until: this.#now + milliseconds, wake, idle }));
  }

  /** The number of pending pauses, without the idle ones. */
  get sleeping(): number {
    return this.#sleepers.filter(({ idle }) => !idle).length;
  }

  advance(milliseconds: number): void {
    this.#now += milliseconds;
    const awake = this.#sleepers.filter(({ until }) => until <= this.#now);
    this.#sleepers = this.#sleepers.filter(({ until }) => until > this.#now);
    for (const { wake } of awake) wake();
  }

  /** Advances the clock while `work` is unsettled and a pause is pending. Settles as `work` does. */
  async until<T>(work: Promise<T>): Promise<T> {
    while (!(await isSettled(work)) && this.#sleepers.length > 0) this.advance(STEP_MS);
    return work;
  }
}
