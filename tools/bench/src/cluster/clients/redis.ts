/** Valkey, or our nodes, through `ioredis`. Each caller has a connection for its writes, because `WAITAOF` delays all commands behind it. */
import { setTimeout as delay } from 'node:timers/promises';
import { Redis } from 'ioredis';
import type { Caller, Client, Entry } from './client.ts';

const waitMs = 10_000;
const askEveryMs = 2;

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
  #asking: Redis | undefined;
  #reading: Redis | undefined;
  #waitingPuts = 0;
  #lastPutAt = 0;
  #isAsking = false;

  /** @param ours set for our nodes, which all serve clients and need no `WAITAOF`. Otherwise only the first address is used */
  constructor(addresses: readonly string[], ours?: { readonly database: number }) {
    this.#addresses = ours === undefined ? addresses.slice(0, 1) : addresses;
    this.#ours = ours;
    this.options =
      ours === undefined
        ? 'a primary and two replicas, AOF synced always, SET and WAITAOF 1 1 (two copies are synced), GET from the primary with auto pipelining'
        : `ioredis through all nodes, ${ours.database === 0 ? 'a strong keyspace' : 'an eventual keyspace at r=1'}`;
  }

  async put(caller: Caller, key: string, value: Buffer): Promise<void> {
    if (this.#ours !== undefined) return void (await this.#connection(caller).set(key, value));
    [this.#waitingPuts, this.#lastPutAt] = [this.#waitingPuts + 1, performance.now()];
    if (!this.#isAsking) void this.#askReplicas();
    const pipeline = this.#connection(caller).pipeline().set(key, value).call('WAITAOF', 1, 1, waitMs);
    const results = await pipeline.exec().finally(() => (this.#waitingPuts -= 1));
    const [set, wait] = results ?? [];
    const [primary = 0, replicas = 0] = (wait?.[1] ?? []) as number[];
    if (set?.[1] !== 'OK' || primary < 1 || replicas < 1)
      throw new Error(`SET and WAITAOF answered ${JSON.stringify(results)}`);
  }

  /** Valkey 9.1 can leave the commands unread that wait behind a `WAITAOF`, so a connection never has two puts. */
  async insert(entries: readonly Entry[]): Promise<void> {
    const connection = this.#connection(0);
    await Promise.all(entries.map(([key, value]) => connection.set(key, value)));
  }

  async get(caller: Caller, key: string): Promise<Uint8Array | undefined> {
    // Valkey advises pipelining, which halves the CPU time of a get. Our SDK also sends the calls of all callers together.
    const connection =
      this.#ours === undefined
        ? (this.#reading ??= new Redis(`redis://${this.#addresses[0]}`, { enableAutoPipelining: true }))
        : this.#connection(caller);
    return (await connection.getBuffer(key)) ?? undefined;
  }

  /** Counts a call by the limiter's script, which ioredis sends as `EVALSHA`. Only for our nodes: it waits for no replica. */
  async limit(caller: Caller, key: string): Promise<void> {
    const connection = this.#connection(caller) as Redis & { limit?(key: string, windowMs: number): Promise<number[]> };
    if (connection.limit === undefined) connection.defineCommand('limit', { numberOfKeys: 1, lua: limiter });
    const [calls = 0, leftMs = -1] = (await connection.limit?.(key, limiterWindowMs)) ?? [];
    if (calls < 1 || leftMs < 0) throw new Error(`the limiter answered ${calls} calls and ${leftMs} ms`);
  }

  async close(): Promise<void> {
    for (const connection of [...this.#connections, this.#asking, this.#reading]) connection?.disconnect();
  }

  /**
   * A replica reports a sync only when the primary next asks it, or after a second. The primary asks for each `WAIT` that blocks. So the last
   * puts of a burst would wait for that second, which says nothing about the speed of Valkey.
   */
  async #askReplicas(): Promise<void> {
    this.#isAsking = true;
    this.#asking ??= new Redis(`redis://${this.#addresses[0]}`);
    do {
      await delay(askEveryMs);
      // There are only two replicas, so this blocks. A lost connection fails the puts too.
      if (performance.now() - this.#lastPutAt >= askEveryMs) await this.#asking.wait(3, 1).catch(() => undefined);
    } while (this.#waitingPuts > 0);
    this.#isAsking = false;
  }

  #connection(caller: Caller): Redis {
    const address = this.#addresses[caller % this.#addresses.length];
    return (this.#connections[caller] ??= new Redis(`redis://${address}/${this.#ours?.database ?? 0}`));
  }
}
