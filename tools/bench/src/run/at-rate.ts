/** Operations that begin at a steady rate, whether or not those before them have ended: load that does not give way. */
import { setTimeout } from 'node:timers/promises';
import type { Histogram } from '../measurement/histogram.ts';

export interface Rate {
  readonly perSecond: number;
  readonly seconds: number;
  /** What is due while so many are under way is left out: a process that began it too would run out of memory, or of time. */
  readonly mostUnderWay: number;
  /** When the first operation is due, by `performance.now()`. Default: now. */
  readonly startsAt?: number;
  /** The least time between two wakes of the generator. Default 1. */
  readonly tickMs?: number;
  /** Ends the run before its time. */
  readonly until?: AbortSignal;
  /** Makes the run reject. */
  readonly signal?: AbortSignal;
}

/** At high rates the generator wakes less often than each millisecond, because each wake takes a processor from the nodes. */
const tickMsPerRate = 1 / 2500;

export interface RateOutcome {
  readonly begun: number;
  readonly leftOut: number;
}

/**
 * Latency is of those that succeed, and counts from the moment at which each was due: an operation that began late because
 * this process had too much to do has waited as well.
 *
 * @param operate may reject
 * @returns when all have ended
 */
export async function runAtRate(
  { perSecond, seconds, mostUnderWay, startsAt = performance.now(), tickMs = 1, until, signal }: Rate,
  latency: Pick<Histogram, 'record'>,
  operate: (dueAt: number) => Promise<unknown>,
): Promise<RateOutcome> {
  let underWay = 0;
  let allEnded: (() => void) | undefined;
  const end = (): void => {
    underWay -= 1;
    if (underWay === 0) allEnded?.();
  };
  const begin = (dueAt: number): void => {
    underWay += 1;
    operate(dueAt).then(() => {
      latency.record((performance.now() - dueAt) * 1e6);
      end();
    }, end);
  };
  let [elapsed, next, leftOut] = [0, 0, 0];
  while (elapsed < seconds && until?.aborted !== true) {
    await setTimeout(Math.max(tickMs, perSecond * tickMsPerRate, startsAt - performance.now()));
    signal?.throwIfAborted();
    elapsed = (performance.now() - startsAt) / 1000;
    for (const due = Math.min(elapsed, seconds) * perSecond; next < due; next++) {
      if (underWay < mostUnderWay) begin(startsAt + (next / perSecond) * 1000);
      else leftOut += 1;
    }
  }
  if (underWay > 0) await new Promise<void>((resolve) => (allEnded = resolve));
  return { begun: next - leftOut, leftOut };
}
