/** The current time, and whether this process was paused or late since the last tick. */
export interface Passage {
  /** The current time. It never goes backwards. */
  readonly now: number;
  /** Milliseconds for which this process was paused and could receive nothing; 0 if it ran. */
  readonly pausedMs: number;
  /** True if the tick came so late that it delayed this member's rounds. */
  readonly late: boolean;
}

/**
 * Detects pauses of this process from the gaps between ticks. From inside, a stalled event loop, a stopped process or a
 * frozen machine looks as if all other members were silent (Cassandra's failure detector also refuses to convict after
 * such a pause).
 */
export class TickClock {
  readonly #maxPauseMs: number;
  readonly #lateMs: number;
  #now = 0;
  #lastTickAt: number | null = null;

  constructor(heartbeatIntervalMs: number, maxPauseMs: number) {
    this.#maxPauseMs = maxPauseMs;
    this.#lateMs = heartbeatIntervalMs * 1.5;
  }

  /** The latest time that was passed in. */
  get now(): number {
    return this.#now;
  }

  tick(now: number): Passage {
    const passage = this.#pass(now);
    this.#lastTickAt = passage.now;
    return passage;
  }

  /** A message arrived at `now`. After a pause, queued messages may arrive before the first tick. */
  receive(now: number): Passage {
    const passage = this.#pass(now);
    if (passage.pausedMs > 0) this.#lastTickAt = passage.now;
    return passage;
  }

  #pass(now: number): Passage {
    if (now > this.#now) this.#now = now;
    const gap = this.#lastTickAt === null ? 0 : this.#now - this.#lastTickAt;
    return { now: this.#now, pausedMs: gap > this.#maxPauseMs ? gap : 0, late: gap > this.#lateMs };
  }
}
