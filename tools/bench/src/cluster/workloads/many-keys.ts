/** Calls on many keys. Each key counts as one operation, but a latency is that of a whole call. */
import { Histogram } from '../../measurement/histogram.ts';
import { Random } from '../../measurement/random.ts';
import { runCallers } from '../../run/effort.ts';
import type { BulkClient, Entry } from '../clients/client.ts';
import { bulkEngines } from '../engines.ts';
import { speedOf } from '../run/measure.ts';
import { keyOf, type Records } from './records.ts';
import type { CallerWork, Workload } from './workload.ts';

const callKeys = 100;
const callers = 4;
/** A deletion has this many times the keys of the other workloads, so that it takes many ticks of the kernel's CPU clock. */
const deletedFactor = 5;

/** Makes one call, and returns its number of keys. */
type Call = (caller: number) => Promise<number>;

function* entriesOf(prefix: string, count: number, records: Records): Generator<Entry> {
  for (let number = 0; number < count; number += 1) yield [prefix + keyOf(number), records.anyValue()];
}

/** Runs the calls until new nodes have compiled their code, and returns them as work. */
async function runIn(client: BulkClient, call: Call, atOnce: number, seconds: number): Promise<CallerWork> {
  let keys = 0;
  const operate = async (caller: number): Promise<void> => {
    const done = await call(caller);
    keys += done;
  };
  await runCallers(atOnce, { operations: Infinity, seconds }, new Histogram(), (_, caller) => operate(caller));
  return { options: client.options, operate, applied: () => keys, finish: () => client.close() };
}

/** Each caller has keys of its own. Otherwise most calls in PostgreSQL would wait for the row locks of another. */
function onRandomKeys(
  name: string,
  call: (client: BulkClient, keys: string[], records: Records) => Promise<void>,
): Workload {
  return {
    name,
    callers,
    engines: bulkEngines,
    async prepare({ openBulk, records, runInSeconds }) {
      const client = await openBulk(name);
      await client.load(entriesOf('', records.count, records));
      const [random, ownKeys] = [new Random(1), Math.floor(records.count / callers)];
      const callOnce: Call = async (caller) => {
        const keys = new Set<string>();
        while (keys.size < Math.min(callKeys, ownKeys)) keys.add(records.key(callers * random.below(ownKeys) + caller));
        await call(client, [...keys], records);
        return keys.size;
      };
      return runIn(client, callOnce, callers, runInSeconds);
    },
  };
}

const getMany = onRandomKeys('get-many', async (client, keys) => {
  const found = await client.getMany(keys);
  if (found !== keys.length) throw new Error(`only ${found} of ${keys.length} keys had a value`);
});

const setMany = onRandomKeys('set-many', async (client, keys, records) => {
  await client.setMany(keys.map((key) => [key, records.anyValue()]));
});

const bulkLoad: Workload = {
  name: 'bulk-load',
  callers: 1,
  engines: bulkEngines,
  async prepare({ openBulk, records, runInSeconds }) {
    const client = await openBulk('bulk-load');
    let loads = 0;
    const load: Call = async () => {
      await client.load(entriesOf(`${(loads += 1)}/`, records.count, records));
      return records.count;
    };
    return runIn(client, load, 1, runInSeconds);
  },
};

const deletePrefix: Workload = {
  name: 'delete-prefix',
  callers: 1,
  engines: bulkEngines,
  valueBytes: 100,
  async prepare({ openBulk, records }) {
    const client = await openBulk('delete-prefix');
    const count = deletedFactor * records.count;
    let loads = 0;
    const refill = () => client.load(entriesOf(`${(loads += 1)}/`, count, records));
    const deleteAll = async (): Promise<void> => {
      const deleted = await client.deletePrefix(`${loads}/`);
      if (deleted !== count) throw new Error(`${deleted} of ${count} keys were deleted`);
    };
    // The first deletion makes new nodes compile their code.
    await refill().then(deleteAll);
    const once = { operations: 1, seconds: Infinity };
    return {
      options: client.options,
      refill,
      run: () => speedOf(async (latency) => count * (await runCallers(1, once, latency, deleteAll))),
      finish: () => client.close(),
    };
  },
};

export const manyKeys: readonly Workload[] = [getMany, setMany, bulkLoad, deletePrefix];
