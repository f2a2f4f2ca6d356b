interface QueuedEvent {
  readonly at: number;
  readonly run: () => void;
}

/** A queue of events in virtual time, which jumps from one event to the next. */
export class EventQueue {
  /** The pending events, sorted by descending time, so that the next event is the last element. */
  readonly #events: QueuedEvent[] = [];
  #now = 0;

  get now(): number {
    return this.#now;
  }

  /** Events with the same time run in the order in which they were scheduled. */
  schedule(at: number, run: () => void): void {
    const event = { at: Math.max(at, this.#now), run };
    const later = this.#events.findLastIndex((other) => other.at > event.at);
    this.#events.splice(later + 1, 0, event);
  }

  /** Runs the next event that is due by `until`. If there is none, sets the time to `until` and returns false. */
  runNext(until: number): boolean {
    const next = this.#events.at(-1);
    if (next === undefined || next.at > until) {
      this.#now = Math.max(this.#now, until);
      return false;
    }
    this.#events.pop();
    this.#now = next.at;
    next.run();
    return true;
  }
}
