/** Makes the writes of `kv restore --prefix`. Only the internal entry exports it, so no bundle for browsers has it. */
import type { Version } from '@kv/quorum';
import type { SetOptions } from '../values/options.ts';
import type { WriteResult } from '../values/receipt.ts';
import type { EncodedValue } from '../values/value.ts';
import { PreparedCalls } from './calls.ts';
import { clustersOfClients, type KvClient } from './client.ts';
import type { Cluster } from './cluster.ts';

export class BackdatedWriter {
  readonly #cluster: Cluster;
  readonly #calls: PreparedCalls;

  /** @param client from `connect` or `connectWith` */
  constructor(client: KvClient, keyspace: string) {
    const cluster = clustersOfClients.get(client);
    if (cluster === undefined) throw new TypeError('backdated writes need a client that has connected');
    this.#cluster = cluster;
    this.#calls = new PreparedCalls(cluster, keyspace);
  }

  /** Returns the version of a write at this moment, by the clock of the nodes. */
  now(): Version {
    return this.#cluster.watching.clock.stamp();
  }

  /**
   * In a last-write-wins keyspace: writes with a version just above `above`, so that all later writes win. As for `touch`, the
   * version is at most 15 minutes old, because replicas refuse much older ones.
   * @throws KvError as `set`
   */
  setAbove(
    key: Uint8Array,
    { contentType, bytes }: Pick<EncodedValue, 'contentType' | 'bytes'>,
    above: Version,
    options: SetOptions,
  ): Promise<WriteResult> {
    const value = { contentType, bytes, version: above, deadline: undefined };
    return this.#calls.write('set', { key, options }, (own) => (call) => call.rewrite(own, value, options))();
  }
}
