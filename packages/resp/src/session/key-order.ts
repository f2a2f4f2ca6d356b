import type { Job } from '../commands/command.ts';

interface Place {
  readonly keys: readonly string[];
  readonly keepsKeyOrder: NonNullable<Job['keepsKeyOrder']>;
  hasStarted: boolean;
  wake: (() => void) | undefined;
}

/**
 * Orders the jobs of one connection by their keys. A job waits for the end of all earlier jobs that share a key with
 * it. If the executor keeps both in order, it waits only for their start, so that they can share a write.
 */
export class KeyOrder {
  /** For each key, the unfinished jobs in the order of their commands. */
  readonly #lines = new Map<string, Place[]>();
  #waiting = 0;

  async run<Result>(job: Job, work: () => Promise<Result>): Promise<Result> {
    const place = this.#enter(job);
    if (!this.#mayStart(place)) {
      this.#waiting += 1;
      await new Promise<void>((resolve) => (place.wake = resolve));
      this.#waiting -= 1;
    }
    try {
      const result = work();
      place.hasStarted = true;
      this.#wakeNext(place);
      return await result;
    } finally {
      this.#leave(place);
      this.#wakeNext(place);
    }
  }

  #enter({ needs, keepsKeyOrder = false }: Job): Place {
    const only = needs.length === 1 ? needs[0]?.keys : undefined;
    const keys = only?.length === 1 ? only : [...new Set(needs.flatMap((need) => need.keys))];
    const place: Place = { keys, keepsKeyOrder, hasStarted: false, wake: undefined };
    for (const key of keys) {
      const line = this.#lines.get(key);
      if (line === undefined) this.#lines.set(key, [place]);
      else line.push(place);
    }
    return place;
  }

  #leave(place: Place): void {
    for (const key of place.keys) {
      const line = this.#lines.get(key) ?? [];
      if (line.length === 1) this.#lines.delete(key);
      else line.splice(line.indexOf(place), 1);
    }
  }

  #mayStart(place: Place): boolean {
    return place.keys.every((key) => {
      const line = this.#lines.get(key) ?? [];
      if (line[0] === place) return true;
      const before = line[line.lastIndexOf(place) - 1];
      return place.keepsKeyOrder !== false && before?.keepsKeyOrder === place.keepsKeyOrder && before.hasStarted;
    });
  }

  #wakeNext({ keys }: Place): void {
    if (this.#waiting === 0) return;
    const next = new Set(keys.map((key) => this.#lines.get(key)?.find(({ hasStarted }) => !hasStarted)));
    for (const place of next) if (place !== undefined && this.#mayStart(place)) place.wake?.();
  }
}
