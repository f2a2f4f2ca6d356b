/**
 * Runs long work in short steps, so that it does not block requests. All such work shares one time slice per turn of
 * the event loop, and continues after the events that arrived meanwhile.
 */
import type { Clock, Timers } from './ports.ts';

/** A computation that yields between its steps. */
export type Steps<Result> = Generator<void, Result, void>;

/** Requests wait at most this long, plus the rest of the current step. */
const sliceMs = 2;

interface TimeSlicesParts {
  readonly clock: Clock;
  readonly ready: () => boolean;
  readonly timers: Timers;
}

export class TimeSlices {
  readonly #parts: TimeSlicesParts;
  /** Resolves in a later turn of the event loop, when the next slice may begin. */
  #sliceEnded: Promise<void> | undefined;
  /** When the present slice ends, in monotonic milliseconds. */
  #until = 0;

  constructor(parts: TimeSlicesParts) {
    this.#parts = parts;
  }

  /** Call it only while this member is ready. The promise never settles if the member stops first. */
  async run<Result>(steps: Steps<Result>): Promise<Result> {
    for (;;) {
      const step = await this.do(() => steps.next());
      if (step.done === true) return step.value;
    }
  }

  /** Runs one step as soon as a slice has time for it. The conditions of {@link run} apply. */
  do<Result>(step: () => Result): Promise<Result> {
    return this.#inSlice(step, this.#parts.ready);
  }

  /** Like {@link do}, but the step runs even if the member stops first, because a caller waits for its answer. */
  answer(step: () => void): Promise<void> {
    return this.#inSlice(step, () => true);
  }

  async #inSlice<Result>(step: () => Result, isWanted: () => boolean): Promise<Result> {
    while (this.#sliceEnded !== undefined && this.#parts.clock.monotonicMs() >= this.#until) {
      await this.#sliceEnded;
      if (!isWanted()) return new Promise<never>(() => undefined);
    }
    this.#sliceEnded ??= this.#begin();
    return step();
  }

  #begin(): Promise<void> {
    const { clock, timers } = this.#parts;
    this.#until = clock.monotonicMs() + sliceMs;
    return new Promise((resume) => {
      timers.set(0, () => {
        this.#sliceEnded = undefined;
        resume();
      });
    });
  }
}

/** Runs all steps synchronously. */
export function atOnce<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}
