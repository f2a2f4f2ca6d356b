/** Linearizable changes of single keys. */
import type { Version } from '../clients/client.ts';
import { transactionalEngines } from '../engines.ts';
import type { Workload } from './workload.ts';

export const strongPut: Omit<Workload, 'callers'> = {
  name: 'strong-put',
  engines: transactionalEngines,
  async prepare({ records, loadOrdered, openOrdered }) {
    await loadOrdered();
    const client = await openOrdered();
    return {
      operate: (caller) => client.strongPut(caller, records.anyKey(), records.anyValue()),
      finish: () => client.close(),
    };
  },
};

/** Each caller changes a key of its own, on condition that it still has the version of the caller's last write. */
export const compareAndSet: Omit<Workload, 'callers'> = {
  name: 'compare-and-set',
  engines: transactionalEngines,
  async prepare({ records, loadOrdered, openOrdered }) {
    await loadOrdered();
    const client = await openOrdered();
    const versions: Version[] = [];
    const run = Math.random();
    return {
      operate: async (caller) => {
        const key = `compare:${run}:${caller}`;
        versions[caller] = await client.compareAndSet(caller, key, records.anyValue(), versions[caller]);
      },
      finish: () => client.close(),
    };
  },
};
