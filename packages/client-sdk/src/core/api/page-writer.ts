/** Sends the pages of `kv restore`. Only the internal entry exports it, so no bundle for browsers has it. */
import type { Message } from '@kv/wire';
import type { PageRecord } from '@kv/wire/internal';
import { judgeWrite } from '../operations/verdict.ts';
import { CallContext } from '../routing/call-context.ts';
import { KeyspaceGone } from '../routing/keyspace-gone.ts';
import { runRequest } from '../routing/request-driver.ts';
import type { Judge, RetryRules } from '../routing/request.ts';
import { KvError } from '../values/errors.ts';
import type { WriteResult } from '../values/receipt.ts';
import { clustersOfClients, type KvClient } from './client.ts';
import type { Cluster } from './cluster.ts';

const rules: RetryRules = { isCostly: true };

const judgePage: Judge<WriteResult> = (message, nameOf) =>
  message.type === 'error' && message.code === 'INVALID_PAGE'
    ? { type: 'refused', error: new KvError('REFUSED', `a node refused: ${message.code}: ${message.message}`) }
    : judgeWrite(message, nameOf);

export class PageWriter {
  readonly #cluster: Cluster;
  readonly #keyspace: string;

  /** @param client from `connect` or `connectWith` @param keyspace the temporary keyspace of a restore */
  constructor(client: KvClient, keyspace: string) {
    const cluster = clustersOfClients.get(client);
    if (cluster === undefined) throw new TypeError('pages need a client that has connected');
    this.#cluster = cluster;
    this.#keyspace = keyspace;
  }

  /**
   * Returns the partition of a key. A page may mix partitions, but its coordinator then may have to forward records that it does not own.
   */
  partitionOf(key: Uint8Array): number {
    return this.#cluster.topology.partitionOf(key);
  }

  /**
   * Resolves when a quorum of the owners has each record on disk. All records get one new version.
   * @param records in ascending order of their keys, within `maxPageRecords` and `maxPageRawBytes`
   * @throws KvError NOT_SUPPORTED if a node cannot read the values, and as a put
   */
  async write(records: readonly PageRecord[], timeoutMs: number): Promise<WriteResult> {
    const { topology, watching: dependencies } = this.#cluster;
    const { clock, ports } = dependencies;
    const to = topology.route(this.#keyspace, records[0]?.key ?? new Uint8Array(0), { name: 'w' });
    const bytes = records.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
    const message = (): Message => ({ type: 'restore-page', version: clock.stamp(), records });
    const call = new CallContext(ports.clock.monotonicMs(), { timeoutMs }, timeoutMs);
    try {
      return await runRequest(dependencies, { kind: 'write', to, bytes, rules, judge: judgePage, message }, call);
    } catch (error) {
      throw error instanceof KeyspaceGone ? error.named(this.#keyspace) : error;
    }
  }
}
