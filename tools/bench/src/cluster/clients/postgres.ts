/** PostgreSQL through `pg`. Values and counters have a table each, with the key as its primary key. */
import type { Caller, OrderedClient, Version } from './client.ts';
import { endOf, PostgresPool, postgresOptions } from './postgres-pool.ts';

/** Clients open side by side, and the lock keeps them from creating the same table at once. */
const tables = `SELECT pg_advisory_xact_lock(0);
  CREATE TABLE IF NOT EXISTS records (key text PRIMARY KEY, value bytea NOT NULL);
  CREATE TABLE IF NOT EXISTS counters (key text PRIMARY KEY, count integer NOT NULL)`;

/** Changes both counters or none. It locks them in the order of their keys, so that two transfers never deadlock. */
const transfer = `WITH unchanged AS (
    SELECT FROM counters WHERE key IN ($1, $3) AND count = CASE key WHEN $1 THEN $2::integer ELSE $4::integer END
    ORDER BY key FOR UPDATE
  )
  UPDATE counters SET count = count + CASE key WHEN $1 THEN -1 ELSE 1 END
  WHERE key IN ($1, $3) AND (SELECT count(*) FROM unchanged) = 2`;

export class PostgresClient implements OrderedClient {
  readonly options: string = postgresOptions;
  readonly #pool: PostgresPool;

  private constructor(pool: PostgresPool) {
    this.#pool = pool;
  }

  static async open(addresses: readonly string[]): Promise<PostgresClient> {
    const pool = new PostgresPool(addresses);
    await pool.query(tables);
    return new PostgresClient(pool);
  }

  put(_caller: Caller, key: string, value: Buffer): Promise<unknown> {
    const upsert = 'INSERT INTO records VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET value = excluded.value';
    return this.#pool.run(upsert, key, value);
  }

  async get(_caller: Caller, key: string): Promise<Uint8Array | undefined> {
    return (await this.#pool.run<[Buffer]>('SELECT value FROM records WHERE key = $1', key)).rows[0]?.[0];
  }

  strongPut(caller: Caller, key: string, value: Buffer): Promise<unknown> {
    return this.put(caller, key, value);
  }

  /** The version of a row is the transaction that wrote it. */
  async compareAndSet(_caller: Caller, key: string, value: Buffer, version: Version): Promise<Version> {
    const insert = 'INSERT INTO records VALUES ($1, $2) RETURNING xmin';
    const update = 'UPDATE records SET value = $2 WHERE key = $1 AND xmin = $3 RETURNING xmin';
    const { rows } = await (version === undefined
      ? this.#pool.run<[string]>(insert, key, value)
      : this.#pool.run<[string]>(update, key, value, version));
    if (rows[0] === undefined) throw new Error(`${key} no longer had version ${version}`);
    return rows[0][0];
  }

  async increment(key: string): Promise<boolean> {
    const add = 'INSERT INTO counters VALUES ($1, 1) ON CONFLICT (key) DO UPDATE SET count = counters.count + 1';
    await this.#pool.run(add, key);
    return true;
  }

  async transfer(from: string, to: string): Promise<boolean> {
    const read = await this.#pool.run<[string, number]>(
      'SELECT key, count FROM counters WHERE key IN ($1, $2)',
      from,
      to,
    );
    const counts = new Map(read.rows);
    for (const key of [from, to]) {
      if (!counts.has(key)) await this.#pool.run('INSERT INTO counters VALUES ($1, 0) ON CONFLICT DO NOTHING', key);
    }
    return (await this.#pool.run(transfer, from, counts.get(from) ?? 0, to, counts.get(to) ?? 0)).rowCount === 2;
  }

  async readCounter(key: string): Promise<number> {
    return (await this.#pool.run<[number]>('SELECT count FROM counters WHERE key = $1', key)).rows[0]?.[0] ?? 0;
  }

  async readPage(group: string, from: string, count: number): Promise<number> {
    const page = 'SELECT key, value FROM records WHERE key >= $1 AND key < $2 ORDER BY key LIMIT $3';
    return (await this.#pool.run(page, from, endOf(group), count)).rows.length;
  }

  close(): Promise<void> {
    return this.#pool.end();
  }
}
