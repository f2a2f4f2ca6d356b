/**
 * Work that takes long is done in short steps, so that requests need not wait for its end. All of it together gets one slice of time in a
 * turn of the event loop, and goes on behind what has come meanwhile.
 */
import type { Clock, Timers } from './ports.ts';

/** Work in short steps, and what comes of it. */
export type Steps<Result> = Generator<void, Result, void>;

/** In milliseconds. Requests wait as long, and until the step that is under way then is over. */
const sliceMs = 2;

interface TimeSlicesParts {
  readonly clock: Clock;
  readonly ready: () => boolean;
  readonly timers: Timers;
}

export class TimeSlices {
  readonly #parts: TimeSlicesParts;
  /** The end of the present slice. It resolves in a later turn of the event loop, but never if this member has stopped by then. */
  #sliceEnded: Promise<void> | undefined;
  /** When the present slice ends, in monotonic milliseconds. */
  #until = 0;

  constructor(parts: TimeSlicesParts) {
    this.#parts = parts;
  }

  /** Only while this member is ready. Never settles if it stops first. */
  async run<Result>(steps: Steps<Result>): Promise<Result> {
    for (;;) {
      const step = await this.do(() => steps.next());
      if (step.done === true) return step.value;
    }
  }

  /** One step, as soon as there is time for it. As {@link run}. */
  async do<Result>(step: () => Result): Promise<Result> {
    while (this.#sliceEnded !== undefined && this.#parts.clock.monotonicMs() >= this.#until) await this.#sliceEnded;
    this.#sliceEnded ??= this.#begin();
    return step();
  }

  #begin(): Promise<void> {
    const { clock, ready, timers } = this.#parts;
    this.#until = clock.monotonicMs() + sliceMs;
    return new Promise((resume) => {
      timers.set(0, () => {
        this.#sliceEnded = undefined;
        if (ready()) resume();
      });
    });
  }
}

/** All steps at once. */
export function atOnce<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}
