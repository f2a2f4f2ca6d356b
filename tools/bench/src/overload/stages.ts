/** Generates the load of one client process, and counts how its calls end. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Histogram, type Recorded } from '../measurement/histogram.ts';
import { runAtRate } from '../run/at-rate.ts';
import type { CallersStage, Outcome, RateStage, Stage } from './outcome.ts';
import type { Work } from './workloads.ts';

/** A caller that is refused at once would otherwise spin. */
const pauseAfterFailureMs = 100;
/** A process that began every late call in one burst would never get to read an answer. */
const maxLatenessMs = 500;

/**
 * A stage at a rate does not wait for the calls of the stage before it, so the backlog of an overload delays the calls after it.
 * @returns when all calls have ended
 */
export function runStages(work: Work, stages: readonly Stage[]): Promise<Outcome<Recorded>[]> {
  let next = performance.now();
  return Promise.all(
    stages.map((stage) => {
      const startsAt = next;
      next += 1000 * stage.seconds;
      return 'callers' in stage ? runClosedLoop(work, stage) : runOpenLoop(work, stage, startsAt);
    }),
  );
}

async function runClosedLoop(work: Work, { callers, seconds }: CallersStage): Promise<Outcome<Recorded>> {
  const tally = new Tally(work, Infinity);
  const startsAt = performance.now();
  const caller = async (): Promise<void> => {
    while (performance.now() < startsAt + 1000 * seconds) {
      if (!(await tally.call(performance.now(), undefined))) await sleep(pauseAfterFailureMs);
    }
  };
  await Promise.all(Array.from({ length: callers }, caller));
  // Refusals may come seconds after the last success. No caller offers work then, so that time does not count.
  return tally.outcome(Math.max(seconds, (tally.lastSuccessAt - startsAt) / 1000), 0);
}

async function runOpenLoop(work: Work, stage: RateStage, startsAt: number): Promise<Outcome<Recorded>> {
  const tally = new Tally(work, startsAt + 1000 * stage.seconds);
  let leftOut = 0;
  await runAtRate({ ...stage, startsAt, mostUnderWay: Infinity }, { record: () => undefined }, (dueAt) => {
    if (performance.now() - dueAt <= maxLatenessMs) return tally.call(dueAt, stage.timeoutMs);
    leftOut += 1;
    return Promise.resolve();
  });
  return tally.outcome(stage.seconds, leftOut);
}

class Tally {
  lastSuccessAt = 0;
  readonly #work: Work;
  readonly #endsAt: number;
  readonly #counts = { begun: 0, succeeded: 0, succeededInTime: 0, unknown: 0 };
  readonly #failed: Record<string, number> = {};
  readonly #latency = new Histogram();
  #defect: Error | undefined;

  constructor(work: Work, endsAt: number) {
    this.#work = work;
    this.#endsAt = endsAt;
  }

  /** Resolves to whether the call succeeded. */
  async call(dueAt: number, timeoutMs: number | undefined): Promise<boolean> {
    this.#counts.begun += 1;
    try {
      await this.#work.call(timeoutMs);
    } catch (error) {
      const failure = this.#work.explain(error);
      if (failure === undefined) this.#defect ??= new Error('a call failed, and not for overload', { cause: error });
      else this.#failed[failure.code] = (this.#failed[failure.code] ?? 0) + 1;
      if (failure?.isUnknown === true) this.#counts.unknown += 1;
      return false;
    }
    const now = performance.now();
    this.#latency.record((now - dueAt) * 1e6);
    this.lastSuccessAt = now;
    this.#counts.succeeded += 1;
    if (now <= this.#endsAt) this.#counts.succeededInTime += 1;
    return true;
  }

  /** @throws if a call failed for another reason than overload */
  outcome(seconds: number, leftOut: number): Outcome<Recorded> {
    if (this.#defect !== undefined) throw this.#defect;
    return { seconds, leftOut, ...this.#counts, failed: this.#failed, latency: this.#latency.recorded };
  }
}
