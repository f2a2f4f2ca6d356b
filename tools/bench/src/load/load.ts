/** Makes calls until it is stopped, at a fixed rate or from callers that wait for their answers, and measures them in phases. */
import { setTimeout as delay } from 'node:timers/promises';
import { KvError } from '@kv/client-sdk';
import { Histogram } from '../measurement/histogram.ts';

export interface Phase {
  readonly seconds: number;
  readonly done: number;
  /** Counts the failed calls by the code of their error, or by its text if it is no `KvError`. */
  readonly failed: Readonly<Record<string, number>>;
  /** From the moment at which the call was due. */
  readonly p50Us: number | undefined;
  readonly p99Us: number | undefined;
}

type Call = (turn: number) => Promise<void>;

const paceMs = 2;
/** While no node runs, every call fails at once. */
const pauseAfterFailureMs = 20;
const retryForMs = 60_000;
const keysAtOnce = 64;

export class Load implements AsyncDisposable {
  /** Counts the successful calls of all phases. */
  done = 0;
  /** The errors that are no `KvError`. No failure of a node excuses them. */
  readonly unexpectedErrors: Set<string> = new Set();
  readonly #running = new Set<Promise<unknown>>();
  readonly #timers: NodeJS.Timeout[] = [];
  #phase = new PhaseMeter();
  #window = new PhaseMeter();
  #isStopped = false;

  /** Begins calls on schedule, whether or not the earlier ones have ended. */
  addRate(perSecond: number, call: Call): void {
    const startedAt = performance.now();
    let turn = 0;
    const beginDue = (): void => {
      const due = ((performance.now() - startedAt) / 1000) * perSecond;
      for (; turn < due; turn += 1) this.#track(this.#measure(call, turn, startedAt + (turn * 1000) / perSecond));
    };
    this.#timers.push(setInterval(beginDue, paceMs));
  }

  /** @param meanPauseMs before each call; the pauses are random, so that the callers do not call at the same moment */
  addCaller(meanPauseMs: number, call: Call): void {
    const repeat = async (): Promise<void> => {
      for (let turn = 0; !this.#isStopped; turn += 1) {
        if (meanPauseMs > 0) await delay(Math.random() * 2 * meanPauseMs);
        if (!(await this.#measure(call, turn, performance.now()))) await delay(pauseAfterFailureMs);
      }
    };
    this.#track(repeat());
  }

  /** Returns the figures since the end of the last phase, or since the start. */
  endPhase(): Phase {
    const phase = this.#phase;
    this.#phase = new PhaseMeter();
    return phase.result();
  }

  /** Like {@link endPhase}, for a series of short windows that is independent of the phases. */
  endWindow(): Phase {
    const window = this.#window;
    this.#window = new PhaseMeter();
    return window.result();
  }

  /** Resolves when the last call has ended. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const timer of this.#timers) clearInterval(timer);
    await Promise.all(this.#running);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  /** Resolves with true if the call succeeded. A call counts in the phase in which it ends, because earlier phases are closed. */
  async #measure(call: Call, turn: number, dueAt: number): Promise<boolean> {
    try {
      await call(turn);
      this.done += 1;
      this.#phase.countSuccess(dueAt);
      this.#window.countSuccess(dueAt);
      return true;
    } catch (error) {
      if (!(error instanceof KvError)) this.unexpectedErrors.add(String(error));
      const code = error instanceof KvError ? error.code : String(error);
      this.#phase.countFailure(code);
      this.#window.countFailure(code);
      return false;
    }
  }

  #track(work: Promise<unknown>): void {
    this.#running.add(work);
    void work.then(() => this.#running.delete(work));
  }
}

/** Repeats a call that fails with a `KvError`, for up to a minute. */
export async function retry<Result>(call: () => Promise<Result>): Promise<Result> {
  const deadline = performance.now() + retryForMs;
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (!(error instanceof KvError) || performance.now() > deadline) throw error;
      await delay(pauseAfterFailureMs);
    }
  }
}

/** Works on several keys at once. */
export async function forEachKey(keys: readonly string[], work: (key: string) => Promise<void>): Promise<void> {
  const waiting = keys.values();
  const caller = async (): Promise<void> => {
    for (const key of waiting) await work(key);
  };
  await Promise.all(Array.from({ length: keysAtOnce }, caller));
}

class PhaseMeter {
  readonly #startedAt = performance.now();
  readonly #latencies = new Histogram();
  readonly #failed: Record<string, number> = {};

  countSuccess(dueAt: number): void {
    this.#latencies.record((performance.now() - dueAt) * 1e6);
  }

  countFailure(code: string): void {
    this.#failed[code] = (this.#failed[code] ?? 0) + 1;
  }

  result(): Phase {
    const latencies = this.#latencies;
    const us = (share: number): number | undefined => {
      const ns = latencies.percentileNs(share);
      return ns === undefined ? undefined : ns / 1000;
    };
    const seconds = (performance.now() - this.#startedAt) / 1000;
    return { seconds, done: latencies.count, failed: this.#failed, p50Us: us(0.5), p99Us: us(0.99) };
  }
}
