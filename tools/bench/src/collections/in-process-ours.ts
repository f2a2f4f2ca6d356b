/** Our store in the process, with the calls that every measured store offers. */
import { collection, openDatabase } from '@kv/collections';
import { openKv } from '@kv/embedded';
import { z } from 'zod';

export interface Order {
  readonly number: string;
  readonly customer: string;
  readonly at: number;
  readonly note: string;
}

export interface Store {
  /** Stores a record with a unique index and another one. */
  insert(order: Order): unknown;
  /** Checks that the first key is absent, and writes both. */
  change(keys: readonly [string, string], order: Order): unknown;
  /** Reads a key that `change` has written. */
  get(key: string): unknown;
  close(): unknown;
}

export async function openOurs(data?: string): Promise<Store> {
  const kv = await openKv({ ...(data !== undefined && { data }), timeoutMs: 60_000 });
  const schema = z.object({ number: z.string(), customer: z.string(), at: z.number(), note: z.string() });
  const orders = collection(schema, { indexes: { byCustomer: ['customer', 'at'] }, unique: { number: 'number' } });
  const db = await openDatabase(kv, 'bench', { orders });
  await db.ready();
  const keyspace = kv.keyspace('bench');
  return {
    insert: (order) => db.orders.insert(order),
    change: ([a, b], order) => keyspace.atomic().check(a, undefined).set(a, order).set(b, order).commit(),
    get: (key) => keyspace.get(key),
    close: () => db.close().then(() => kv.close()),
  };
}
