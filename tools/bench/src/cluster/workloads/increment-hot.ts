/** Fifty clients count in one key. Only increments that were applied count, and the sum must be right in the end. */
import { transactionalEngines } from '../engines.ts';
import type { Workload } from './workload.ts';

const clients = 50;

export const incrementHot: Workload = {
  name: 'increment-hot',
  callers: clients,
  engines: transactionalEngines,
  // A counter has the size that it has; its row stands with those of the smallest values.
  valueBytes: 100,
  async prepare({ loadOrdered, openOrdered }) {
    await loadOrdered();
    const all = await Promise.all(Array.from({ length: clients }, () => openOrdered()));
    let [applied, unknown] = [0, 0];
    return {
      async operate(caller) {
        const made = await all[caller]?.increment('counter');
        if (made === true) applied += 1;
        if (made === undefined) unknown += 1;
      },
      applied: () => applied,
      async finish() {
        const sum = await all[0]?.readCounter('counter');
        await Promise.all(all.map((client) => client.close()));
        if (sum === undefined || sum < applied || sum > applied + unknown) {
          throw new Error(
            `the counter is ${sum} after ${applied} increments were applied and ${unknown} may have been`,
          );
        }
      },
    };
  },
};
