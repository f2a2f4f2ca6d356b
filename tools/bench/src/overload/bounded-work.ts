/** Bounds the calls of a client that does not limit itself, as a careful application would. */
import type { Work } from './workloads.ts';

/** At the capacity of any workload, so many calls wait for less than half of the usual timeout. */
export const maxWaiting = 128;

/** One instance serves all refusals, because a stack trace for each would take CPU time from the nodes. */
const refusal = new Error('too many calls wait');

/**
 * Runs at most `maxRunning` calls at once, and the others wait in order. A call with a timeout is refused without being
 * sent if {@link maxWaiting} calls wait, or if half of its time has passed when its turn comes.
 */
export function boundWork(work: Work, maxRunning: number): Work {
  const waiting: (() => void)[] = [];
  let running = 0;
  return {
    explain: (error) => (error === refusal ? { code: 'NOT_SENT', isUnknown: false } : work.explain(error)),
    async call(timeoutMs) {
      const calledAt = performance.now();
      if (running < maxRunning) running += 1;
      else if (timeoutMs !== undefined && waiting.length >= maxWaiting) throw refusal;
      else await new Promise<void>((resolve) => waiting.push(resolve));
      try {
        if (timeoutMs === undefined) return await work.call(undefined);
        const waitedMs = performance.now() - calledAt;
        if (waitedMs > timeoutMs / 2) throw refusal;
        return await work.call(timeoutMs - waitedMs);
      } finally {
        const next = waiting.shift();
        if (next === undefined) running -= 1;
        else next();
      }
    },
  };
}
