/** Each caller writes a key of its own and counts in one shared key, in one atomic change. The sum must be right in the end. */
import { Histogram } from '../../measurement/histogram.ts';
import { runCallers } from '../../run/effort.ts';
import { manyCallers, type Workload } from './workload.ts';

export const atomicHot: Workload = {
  name: 'atomic-hot',
  callers: manyCallers,
  engines: ['ours'],
  valueBytes: 100,
  async prepare({ runInSeconds, openOrdered }) {
    const client = await openOrdered();
    const before = await client.readCounter('total');
    let applied = 0;
    const operate = async (caller: number): Promise<void> => {
      await client.saveAndCount?.(`row:${caller % manyCallers}`, 'total');
      applied += 1;
    };
    await runCallers(manyCallers, { operations: Infinity, seconds: runInSeconds }, new Histogram(), operate);
    return {
      operate,
      async finish() {
        const counted = (await client.readCounter('total')) - before;
        await client.close();
        if (counted !== applied) throw new Error(`the counter rose by ${counted} in ${applied} changes`);
      },
    };
  },
};
