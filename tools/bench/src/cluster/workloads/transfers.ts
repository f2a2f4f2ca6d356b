/** Each caller reads two random accounts, and moves 1 from one to the other on condition that neither has changed. */
import { Histogram } from '../../measurement/histogram.ts';
import { runCallers } from '../../run/effort.ts';
import { transactionalEngines } from '../engines.ts';
import { manyCallers, type Workload } from './workload.ts';

const unlimited = Number.POSITIVE_INFINITY;

export const transfers: Workload = {
  name: 'atomic-2',
  callers: manyCallers,
  engines: transactionalEngines,
  valueBytes: 100,
  async prepare({ records, runInSeconds, openOrdered }) {
    const client = await openOrdered();
    const account = (number: number): string => `account:${records.key(number)}`;
    const run = (operations: number, seconds: number, operate: (number: number) => Promise<unknown>) =>
      runCallers(manyCallers, { operations, seconds }, new Histogram(), operate);
    let applied = 0;
    const operate = async (): Promise<void> => {
      const [from, to] = [`account:${records.anyKey()}`, `account:${records.anyKey()}`];
      if (from !== to && (await client.transfer(from, to))) applied += 1;
    };
    // The first pass creates every account. The second runs until the nodes have compiled the code of transfers.
    await run(records.count / 2, unlimited, (pair) => client.transfer(account(2 * pair), account(2 * pair + 1)));
    await run(unlimited, runInSeconds, operate);
    return {
      operate,
      applied: () => applied,
      async finish() {
        const balances: number[] = [];
        await run(records.count, unlimited, async (number) => balances.push(await client.readCounter(account(number))));
        await client.close();
        const sum = balances.reduce((total, balance) => total + balance, 0);
        if (sum !== 0) throw new Error(`the accounts have the sum ${sum} after ${applied} transfers`);
      },
    };
  },
};
