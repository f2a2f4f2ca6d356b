/** The load that the client processes generate, and its outcome. */
import { Histogram, type Recorded } from '../measurement/histogram.ts';

/** A closed loop: each caller begins its next call when its last one has ended. The calls have default options. */
export interface CallersStage {
  readonly callers: number;
  readonly seconds: number;
}

/** An open loop: calls begin on schedule, whether or not earlier ones have ended. */
export interface RateStage {
  readonly perSecond: number;
  readonly seconds: number;
  readonly timeoutMs: number;
  /** The calls that are due within this time begin together. */
  readonly tickMs?: number;
}

export type Stage = CallersStage | RateStage;

/** The job of a client process. */
export interface Job {
  readonly stages: readonly Stage[];
  /** Bounds the calls that the process runs at once. Default: the client is left to itself. */
  readonly maxRunning?: number;
}

/** Between processes, the latency is `Recorded`. */
export interface Outcome<Latency = Histogram> {
  /** A closed loop lasts until its last success. An open loop lasts as long as calls are due. */
  readonly seconds: number;
  readonly begun: number;
  /** Calls that were due, but that the client process was too busy to begin. */
  readonly leftOut: number;
  readonly succeeded: number;
  /** The successes within `seconds`. Later ones belong to the backlog, and would inflate the rate. */
  readonly succeededInTime: number;
  /** Failed writes that may have been made. */
  readonly unknown: number;
  /** All failed calls, by the code of the error. */
  readonly failed: Readonly<Record<string, number>>;
  /** The latency of the successes. In an open loop it counts from the time at which a call was due. */
  readonly latency: Latency;
}

/** Adds the outcomes of processes that ran at the same time. */
export function addUp(outcomes: readonly Outcome<Recorded>[]): Outcome {
  const failed: Record<string, number> = {};
  const latency = new Histogram();
  for (const outcome of outcomes) {
    for (const [code, count] of Object.entries(outcome.failed)) failed[code] = (failed[code] ?? 0) + count;
    latency.add(outcome.latency);
  }
  const sum = (name: Exclude<keyof Outcome, 'failed' | 'latency'>): number =>
    outcomes.reduce((all, one) => all + one[name], 0);
  return {
    seconds: Math.max(...outcomes.map(({ seconds }) => seconds)),
    begun: sum('begun'),
    leftOut: sum('leftOut'),
    succeeded: sum('succeeded'),
    succeededInTime: sum('succeededInTime'),
    unknown: sum('unknown'),
    failed,
    latency,
  };
}
