import { Histogram } from '../../measurement/histogram.ts';
import { runCallers } from '../../run/effort.ts';
import type { Client, Entry } from '../clients/client.ts';
import { keyOf, type Records } from './records.ts';

const callers = 16;
const batchEntries = 16;

/** Stores the records with the numbers from `from` up to, not including, `to`. None of them may be stored yet. */
export async function storeRecords(
  client: Pick<Client, 'put' | 'insert'>,
  values: Pick<Records, 'anyValue'>,
  from: number,
  to: number,
): Promise<void> {
  const effort = { operations: Math.ceil((to - from) / batchEntries), seconds: Number.POSITIVE_INFINITY };
  await runCallers(callers, effort, new Histogram(), (batch, caller) => {
    const first = from + batch * batchEntries;
    const length = Math.min(batchEntries, to - first);
    const entries = Array.from({ length }, (_, index): Entry => [keyOf(first + index), values.anyValue()]);
    return client.insert?.(entries) ?? Promise.all(entries.map(([key, value]) => client.put(caller, key, value)));
  });
}
