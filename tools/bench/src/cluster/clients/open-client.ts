import type { System } from '../run/job.ts';
import { CeilingClient } from './ceiling.ts';
import type { BulkClient, Client, OrderedClient } from './client.ts';
import { EtcdClient } from './etcd.ts';
import { HttpClient } from './http.ts';
import { MongodbClient } from './mongodb.ts';
import { openOurBulk } from './ours-bulk.ts';
import { OurClient } from './ours.ts';
import { openPostgresBulk } from './postgres-bulk.ts';
import { PostgresClient } from './postgres.ts';
import { RedisClient } from './redis.ts';

type Target = Pick<System, 'engine' | 'checkout' | 'addresses' | 'access'>;

/** A client as a program would make it. */
export async function openClient(target: Target): Promise<Client> {
  const { engine, checkout, addresses, access } = target;
  if (engine === 'ceiling') return new CeilingClient(addresses);
  if (engine === 'valkey') return new RedisClient(addresses);
  if (engine === 'mongodb') return new MongodbClient(addresses);
  if (engine === 'hono') return new HttpClient(addresses);
  if (engine === 'ours' || engine === 'baseline' || engine === 'plain')
    return OurClient.open(addresses, access, checkout);
  return openOrderedClient(target);
}

/** @throws for a system that has no linearizable changes and no scans */
export async function openOrderedClient({ engine, addresses }: Target): Promise<OrderedClient> {
  if (engine === 'ours') return OurClient.openOrdered(addresses);
  if (engine === 'etcd') return new EtcdClient(addresses);
  if (engine === 'postgres') return PostgresClient.open(addresses);
  throw new Error(`${engine} has no such operations`);
}

/** @param name of the keyspace or the table, which is created if it is missing */
export function openBulkClient({ engine, addresses, checkout }: Target, name: string): Promise<BulkClient> {
  return engine === 'postgres' ? openPostgresBulk(addresses, name) : openOurBulk(addresses, name, checkout);
}
