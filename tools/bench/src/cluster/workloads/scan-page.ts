/** Reads pages of a hundred entries, in the order of their keys. */
import { runCallers } from '../../run/effort.ts';
import { Histogram } from '../../measurement/histogram.ts';
import { Random } from '../../measurement/random.ts';
import { transactionalEngines } from '../engines.ts';
import type { Workload } from './workload.ts';

const pageEntries = 100;
const groups = 5;
const groupKeys = 200;

/** Keys of a group begin with the same hash tag, so that they lie in order beside each other. */
const groupName = (group: number): string => `{group ${group}}/`;
const keyOf = (group: number, number: number): string => groupName(group) + String(number).padStart(6, '0');

export const scanPage: Omit<Workload, 'callers'> = {
  name: 'scan-page',
  engines: transactionalEngines,
  async prepare({ records, openOrdered }) {
    const client = await openOrdered();
    const all = { operations: groups * groupKeys, seconds: Number.POSITIVE_INFINITY };
    await runCallers(64, all, new Histogram(), (number, caller) => {
      const key = keyOf(number % groups, Math.floor(number / groups));
      return client.put(caller, key, records.anyValue());
    });
    const random = new Random(1);
    return {
      async operate() {
        const group = random.below(groups);
        const from = keyOf(group, random.below(groupKeys - pageEntries));
        const read = await client.readPage(groupName(group), from, pageEntries);
        if (read !== pageEntries) throw new Error(`a page had ${read} entries`);
      },
      finish: () => client.close(),
    };
  },
};
