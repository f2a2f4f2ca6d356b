/** The calls on many keys of `@kv/client-sdk`. */
import type * as Sdk from '@kv/client-sdk';
import { importFrom } from '../servers/checkout.ts';
import type { BulkClient } from './client.ts';

/** @param checkout the checkout whose SDK is used. Default: this one */
export async function openOurBulk(nodes: readonly string[], name: string, checkout?: string): Promise<BulkClient> {
  const { connect, bulkLoad, deletePrefix } = await importFrom<typeof Sdk>('@kv/client-sdk', checkout);
  // A load of gigabytes must outlast the moments in which the storage engine holds writes back.
  const client = await connect({ nodes, timeoutMs: 60_000 });
  await client.keyspaces.ensure(name, {});
  const keyspace = client.keyspace<Uint8Array>(name);
  return {
    options: 'three copies, writes with W=2 synced, reads with R=2',
    async getMany(keys) {
      return (await keyspace.getMany(keys, { values: true })).filter((value) => value !== undefined).length;
    },
    setMany: (entries) => keyspace.setMany(entries),
    load: (entries) => bulkLoad(keyspace, entries),
    deletePrefix: (prefix) => deletePrefix(keyspace, prefix),
    async readFirst(prefix, limit) {
      return (await Array.fromAsync(keyspace.scan({ prefix, order: 'ascending', limit }))).length;
    },
    close: () => client.close(),
  };
}
