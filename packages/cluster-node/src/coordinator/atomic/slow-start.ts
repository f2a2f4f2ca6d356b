/**
 * Lets a burst of large atomic changes begin a few at a time. If all began at once, all would end at once, and nothing
 * would be answered until then. Clients and members take that silence for a failure, and repeat the work elsewhere.
 *
 * A limit bounds the keys of the running changes. While changes wait, it doubles at intervals, unless this member's
 * rounds have become slower: then it halves. So it soon grows past a slow network, and past changes that wait for a key.
 */
import type { Uses } from '../../base/basics.ts';
import type { Timer } from '../../base/ports.ts';

/** The first keys of a change do not count towards the limit, so a small change never waits. */
const freeKeys = 4;
/** Higher: a burst reaches full speed sooner. Lower: a slow machine gives its first answers sooner. */
const initialLimit = 64;
const adjustEveryMs = 500;
/** Well below the 300 ms after which a member takes over a forwarded step, which needs two rounds. */
const maxSlowdownMs = 100;

interface SlowStartParts extends Uses<'clock' | 'timers'> {
  readonly strong: { readonly roundMs: number };
}

interface Waiter {
  readonly keys: number;
  readonly deadline: Timer;
  readonly begin: () => void;
}

export class SlowStart {
  readonly #parts: SlowStartParts;
  /** In the order of their arrival. */
  readonly #waiters = new Set<Waiter>();
  #runningKeys = 0;
  #limit = initialLimit;
  #isAdjusting = false;

  constructor(parts: SlowStartParts) {
    this.#parts = parts;
  }

  /**
   * Runs a change of this many keys, now or when its turn has come.
   * @param deadline in monotonic milliseconds. The change then runs without its turn, and is expected to fail at once
   */
  async run<Result>(
    allKeys: number,
    deadline: number,
    change: (hasWaited: boolean) => Promise<Result>,
  ): Promise<Result> {
    const keys = allKeys - freeKeys;
    if (keys <= 0) return change(false);
    const mustWait = this.#waiters.size > 0 || this.#runningKeys >= this.#limit;
    if (mustWait) await new Promise<void>((begin) => this.#wait(keys, deadline, begin));
    else this.#runningKeys += keys;
    try {
      return await change(mustWait);
    } finally {
      this.#runningKeys -= keys;
      this.#admit();
    }
  }

  #wait(keys: number, deadline: number, begin: () => void): void {
    const { clock, strong, timers } = this.#parts;
    const leftMs = Math.max(0, deadline - clock.monotonicMs());
    const waiter: Waiter = { keys, deadline: timers.set(leftMs, () => this.#begin(waiter)), begin };
    this.#waiters.add(waiter);
    if (this.#isAdjusting) return;
    this.#isAdjusting = true;
    this.#adjustLater(strong.roundMs);
  }

  #begin(waiter: Waiter): void {
    this.#waiters.delete(waiter);
    this.#runningKeys += waiter.keys;
    waiter.deadline.cancel();
    waiter.begin();
  }

  #admit(): void {
    for (const waiter of this.#waiters) {
      if (this.#runningKeys >= this.#limit) return;
      this.#begin(waiter);
    }
    if (this.#runningKeys === 0) this.#limit = initialLimit;
  }

  /** @param baseMs the lowest usual time of a round since changes began to wait */
  #adjustLater(baseMs: number): void {
    const { strong, timers } = this.#parts;
    timers.set(adjustEveryMs, () => {
      this.#isAdjusting = this.#waiters.size > 0;
      if (!this.#isAdjusting) return;
      const isSlower = strong.roundMs > baseMs + maxSlowdownMs;
      this.#limit = isSlower ? Math.max(initialLimit, this.#limit / 2) : this.#limit * 2;
      this.#admit();
      this.#adjustLater(Math.min(baseMs, strong.roundMs));
    });
  }
}
