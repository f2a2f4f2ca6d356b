/** Redis through `ioredis`, with a connection for each caller: `WAIT` holds up everything behind it on its own. */
import { Redis } from 'ioredis';
import type { Caller, Client } from './client.ts';

const waitMs = 10_000;

/** A limiter with a fixed window, as the common libraries have it. It returns the calls so far, and the time that is left. */
const limiter = `
  local calls = redis.call('INCR', KEYS[1])
  if calls == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
  return {calls, redis.call('PTTL', KEYS[1])}`;
const limiterWindowMs = 60_000;

export class RedisClient implements Client {
  readonly options: string;
  readonly #addresses: readonly string[];
  readonly #ours: { readonly database: number } | undefined;
  readonly #connections: Redis[] = [];

  /** @param ours set for our nodes, which all serve clients and need no `WAIT`. Otherwise only the first address is used */
  constructor(addresses: readonly string[], ours?: { readonly database: number }) {
    this.#addresses = ours === undefined ? addresses.slice(0, 1) : addresses;
    this.#ours = ours;
    this.options =
      ours === undefined
        ? 'a primary and two replicas, AOF synced always, SET and WAIT 1 (a replica has it in memory), GET from the primary'
        : `ioredis through all nodes, ${ours.database === 0 ? 'a strong keyspace' : 'an eventual keyspace at r=1'}`;
  }

  async put(caller: Caller, key: string, value: Buffer): Promise<void> {
    if (this.#ours !== undefined) return void (await this.#connection(caller).set(key, value));
    const results = await this.#connection(caller).pipeline().set(key, value).wait(1, waitMs).exec();
    const [set, wait] = results ?? [];
    if (set?.[1] !== 'OK' || Number(wait?.[1]) < 1) throw new Error(`SET and WAIT answered ${JSON.stringify(results)}`);
  }

  async get(caller: Caller, key: string): Promise<Uint8Array | undefined> {
    return (await this.#connection(caller).getBuffer(key)) ?? undefined;
  }

  /** Counts a call by the limiter's script, which ioredis sends as `EVALSHA`. Only for our nodes: it does not `WAIT`. */
  async limit(caller: Caller, key: string): Promise<void> {
    const connection = this.#connection(caller) as Redis & { limit?(key: string, windowMs: number): Promise<number[]> };
    if (connection.limit === undefined) connection.defineCommand('limit', { numberOfKeys: 1, lua: limiter });
    const [calls = 0, leftMs = -1] = (await connection.limit?.(key, limiterWindowMs)) ?? [];
    if (calls < 1 || leftMs < 0) throw new Error(`the limiter answered ${calls} calls and ${leftMs} ms`);
  }

  async close(): Promise<void> {
    for (const connection of this.#connections) connection.disconnect();
  }

  #connection(caller: Caller): Redis {
    const address = this.#addresses[caller % this.#addresses.length];
    return (this.#connections[caller] ??= new Redis(`redis://${address}/${this.#ours?.database ?? 0}`));
  }
}
