/** Reads the first keys of a prefix in order: once where they are spread over all partitions, and once where they share a hash tag. */
import { Random } from '../../measurement/random.ts';
import type { Entry } from '../clients/client.ts';
import { bulkEngines } from '../engines.ts';
import type { Records } from './records.ts';
import type { Workload } from './workload.ts';

const pageEntries = 20;
const prefixKeys = 1000;
/** The keyspace has this many keys for each record of the other workloads: a million, unless the run is quick. */
const keysPerRecord = 100;

const prefixOf = (number: number, hasTag: boolean): string => (hasTag ? `{shop ${number}}/` : `shop ${number}/`);

/** Half of the keys have a hash tag. */
function* entriesOf(prefixes: number, records: Records): Generator<Entry> {
  for (let number = 0; number < 2 * prefixes * prefixKeys; number += 1) {
    const prefix = prefixOf((number >> 1) % prefixes, number % 2 === 0);
    yield [prefix + String(Math.floor(number / (2 * prefixes))).padStart(6, '0'), records.anyValue()];
  }
}

function firstKeys(name: string, hasTag: boolean): Workload {
  return {
    name,
    callers: 1,
    // A hash tag means nothing to PostgreSQL.
    engines: hasTag ? ['ours'] : bulkEngines,
    valueBytes: 100,
    async prepare({ openBulk, records }) {
      const client = await openBulk('ordered');
      const prefixes = (records.count * keysPerRecord) / (2 * prefixKeys);
      // Both workloads read the same keys.
      if ((await client.readFirst(prefixOf(0, false), 1)) === 0) await client.load(entriesOf(prefixes, records));
      const random = new Random(1);
      return {
        options: client.options,
        async operate() {
          const prefix = prefixOf(random.below(prefixes), hasTag);
          const read = await client.readFirst(prefix, pageEntries);
          if (read !== pageEntries) throw new Error(`${prefix} had ${read} keys`);
        },
        finish: () => client.close(),
      };
    },
  };
}

export const orderedScans: readonly Workload[] = [firstKeys('scan-tagged', true), firstKeys('scan-ordered', false)];
