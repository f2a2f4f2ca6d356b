/** The connections of one client to the primary of PostgreSQL. */
import { Pool, type QueryArrayResult } from 'pg';

/** PostgreSQL has a process for each connection, and is fastest with a few of them for each core. Further callers wait. */
const connections = 16;

export const postgresOptions: string =
  'a primary and two standbys, of which one syncs each commit; reads from the primary; ' +
  `prepared statements on ${connections} connections; values are bytea, compressed with lz4`;

export class PostgresPool extends Pool {
  readonly #names = new Map<string, string>();

  constructor([primary]: readonly string[]) {
    super({ connectionString: `postgres://postgres@${primary}`, max: connections, idleTimeoutMillis: 0 });
  }

  /** Runs a statement, which each connection prepares once. */
  run<Row extends unknown[]>(text: string, ...values: unknown[]): Promise<QueryArrayResult<Row>> {
    const name = this.#names.getOrInsert(text, `statement ${this.#names.size}`);
    return this.query<Row>({ name, text, values, rowMode: 'array' });
  }
}

/** Returns a bound above all keys with this prefix. */
export function endOf(prefix: string): string {
  return `${prefix}\u{10FFFF}`;
}
