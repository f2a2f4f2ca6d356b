/**
 * Runs steps one at a time, each after all promise jobs of the previous one. This is how virtual time drives the
 * promises of the code under test.
 *
 * Node drains its promise jobs between any two immediates. A batch of immediates therefore runs many drained steps in
 * one turn of the event loop (0.3 instead of 6 µs a step).
 */
import { setImmediate } from 'node:timers';

const batchSize = 64;

/**
 * Calls `step` until it returns false, and then resolves. All promise jobs run between two calls, including nested
 * ones. Rejects if `step` throws.
 */
export function runSteps(step: () => boolean): Promise<void> {
  return new Promise((resolve, reject) => {
    let finished = false;
    const runOne = (): void => {
      if (finished) return;
      try {
        finished = !step();
        if (finished) resolve();
      } catch (error) {
        finished = true;
        reject(error instanceof Error ? error : new Error(String(error)));
      }
    };
    const runBatch = (): void => {
      if (finished) return;
      for (let index = 0; index < batchSize; index += 1) setImmediate(runOne);
      setImmediate(runBatch);
    };
    runBatch();
  });
}
