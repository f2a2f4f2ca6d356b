/** The store under test, through `@kv/client-sdk`. */
import type * as Sdk from '@kv/client-sdk';
import { connect, type Keyspace, type KvClient, KvError } from '@kv/client-sdk';
import { importFrom } from '../servers/checkout.ts';
import type { Access } from '../servers/servers.ts';
import type { Caller, Entry, OrderedClient, ReadLevel, Version } from './client.ts';

const levels = { one: 1, quorum: 2 } as const;
/** A load of gigabytes must outlast the moments in which the storage engine holds writes back. */
const loadOptions = { w: 3, timeoutMs: 60_000 };

export class OurClient implements OrderedClient {
  readonly options: string = 'three copies, put with W=2 synced, gets with R=1 or R=2';
  readonly #client: KvClient;
  readonly #plain: Keyspace<Uint8Array>;
  readonly #strong: Keyspace<Uint8Array>;
  readonly #counters: Keyspace<number>;

  private constructor(client: KvClient) {
    this.#client = client;
    this.#plain = client.keyspace('default');
    this.#strong = client.keyspace('strong');
    this.#counters = client.keyspace('strong');
  }

  /** @param checkout the checkout whose SDK is used. Default: this one */
  static async open(nodes: readonly string[], access?: Access, checkout?: string): Promise<OurClient> {
    const secured = access && { tls: { ca: access.ca }, token: access.token };
    const sdk = await importFrom<typeof Sdk>('@kv/client-sdk', checkout);
    return new OurClient(await sdk.connect({ nodes, ...secured }));
  }

  static async openOrdered(nodes: readonly string[]): Promise<OurClient> {
    const client = await connect({ nodes });
    await client.keyspaces.ensure('strong', { mode: 'strong' });
    return new OurClient(client);
  }

  put(_caller: Caller, key: string, value: Buffer): Promise<unknown> {
    return this.#plain.set(key, value, { w: 2 });
  }

  insert(entries: readonly Entry[]): Promise<unknown> {
    return Promise.all(entries.map(([key, value]) => this.#plain.set(key, value, loadOptions)));
  }

  get(_caller: Caller, key: string, level: ReadLevel): Promise<Uint8Array | undefined> {
    return this.#plain.get(key, { r: levels[level] });
  }

  strongPut(_caller: Caller, key: string, value: Buffer): Promise<unknown> {
    return this.#strong.set(key, value);
  }

  async compareAndSet(_caller: Caller, key: string, value: Buffer, version: Version): Promise<Version> {
    const condition = version === undefined ? { ifAbsent: true } : { ifMatch: version };
    return (await this.#strong.set(key, value, condition)).version;
  }

  async increment(key: string): Promise<boolean | undefined> {
    try {
      await this.#counters.increment(key);
      return true;
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      return error.outcome === 'unknown' ? undefined : error.outcome === 'applied';
    }
  }

  async transfer(from: string, to: string): Promise<boolean> {
    const change = this.#counters.atomic();
    const move = async (key: string, amount: number): Promise<void> => {
      const entry = await this.#counters.getEntry(key);
      change.check(key, entry.version).set(key, (entry.found ? entry.value : 0) + amount);
    };
    await Promise.all([move(from, -1), move(to, 1)]);
    try {
      await change.commit();
      return true;
    } catch (error) {
      if (error instanceof KvError && error.code === 'CONFLICT') return false;
      throw error;
    }
  }

  saveAndCount(row: string, counter: string): Promise<unknown> {
    return this.#counters.atomic().set(row, 1).increment(counter).commit();
  }

  async readCounter(key: string): Promise<number> {
    return (await this.#counters.get(key)) ?? 0;
  }

  async readPage(group: string, from: string, count: number): Promise<number> {
    let read = 0;
    let cursor: string | undefined;
    do {
      const page = await this.#plain.scanPage({ prefix: group, range: { gte: from }, limit: count - read, cursor });
      read += page.entries.length;
      cursor = page.cursor;
    } while (read < count && cursor !== undefined);
    return read;
  }

  close(): Promise<void> {
    return this.#client.close();
  }
}
