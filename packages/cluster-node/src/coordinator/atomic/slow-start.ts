/**
 * Lets a burst of large atomic changes begin a few at a time. If all began at once, all would end at once, and nothing
 * would be answered until then. Clients and members take that silence for a failure, and repeat the work elsewhere.
 *
 * While changes wait, the limit doubles at intervals, or halves if this member's rounds are delayed in queues. So it
 * caps no throughput on a slow network, and changes that wait for a key block no others.
 */
import type { Timer, Timers } from '../../base/ports.ts';

/** This many keys of each change do not count, so a small change never waits. */
const freeKeys = 4;
/** In keys. Higher: a burst reaches full speed sooner. Lower: a slow machine gives its first answers sooner. */
const initialLimit = 64;
const adjustEveryMs = 500;
/** Well below the 300 ms after which a member takes over a forwarded step, which needs two rounds. */
const maxDelayMs = 100;

interface Rounds {
  takeDelayMs(): number;
}

export class SlowStart {
  readonly #timers: Timers;
  readonly #rounds: Rounds;
  /** In the order of their arrival. */
  readonly #waiting: { readonly keys: number; readonly begin: () => void }[] = [];
  /** The number of keys that count in the running changes. */
  #running = 0;
  #limit = initialLimit;
  #timer: Timer | undefined;

  constructor(timers: Timers, rounds: Rounds) {
    this.#timers = timers;
    this.#rounds = rounds;
  }

  /** Runs a change of this many keys, now or when its turn has come. */
  async run<Result>(allKeys: number, change: (hasWaited: boolean) => Promise<Result>): Promise<Result> {
    const keys = allKeys - freeKeys;
    if (keys <= 0) return change(false);
    const mustWait = this.#waiting.length > 0 || this.#running >= this.#limit;
    if (mustWait) await new Promise<void>((begin) => this.#wait(keys, begin));
    else this.#running += keys;
    try {
      return await change(mustWait);
    } finally {
      this.#running -= keys;
      this.#admit();
    }
  }

  #wait(keys: number, begin: () => void): void {
    this.#waiting.push({ keys, begin });
    this.#admit();
  }

  #admit(): void {
    while (this.#running < this.#limit) {
      const next = this.#waiting.shift();
      if (next === undefined) break;
      this.#running += next.keys;
      next.begin();
    }
    if (this.#running === 0) this.#limit = initialLimit;
    if (this.#waiting.length > 0) this.#timer ??= this.#timers.set(adjustEveryMs, () => this.#adjust());
  }

  #adjust(): void {
    this.#timer = undefined;
    if (this.#rounds.takeDelayMs() > maxDelayMs) this.#limit = Math.max(initialLimit, this.#limit / 2);
    else if (this.#waiting.length > 0) this.#limit *= 2;
    this.#admit();
  }
}
