/** The calls on many keys in PostgreSQL: one statement for each, and `COPY` for a load. */
import { pipeline } from 'node:stream/promises';
import { from as copyFrom } from 'pg-copy-streams';
import type { BulkClient, Entry } from './client.ts';
import { endOf, PostgresPool, postgresOptions } from './postgres-pool.ts';

/** Each chunk of a `COPY` is a write to the socket, so a chunk has many rows. */
const chunkBytes = 64 * 1024;

export async function openPostgresBulk(addresses: readonly string[], name: string): Promise<BulkClient> {
  const pool = new PostgresPool(addresses);
  const table = `"${name}"`;
  await pool.query(`CREATE TABLE IF NOT EXISTS ${table} (key text PRIMARY KEY, value bytea NOT NULL)`);
  const upserts = new Map<number, string>();
  // `pg` sends a single Buffer as it is, but an array of them as hexadecimal text.
  const upsertOf = (count: number): string => {
    const rows = Array.from({ length: count }, (_, row) => `($${2 * row + 1}, $${2 * row + 2})`);
    return `INSERT INTO ${table} VALUES ${rows.join()} ON CONFLICT (key) DO UPDATE SET value = excluded.value`;
  };
  const range = `FROM ${table} WHERE key >= $1 AND key < $2`;
  return {
    options: postgresOptions,
    getMany: async (keys) => (await pool.run(`SELECT key, value FROM ${table} WHERE key = ANY($1)`, keys)).rows.length,
    setMany: (entries) => pool.run(upserts.getOrInsertComputed(entries.length, upsertOf), ...entries.flat()),
    async load(entries) {
      const client = await pool.connect();
      try {
        await pipeline(binaryRows(entries), client.query(copyFrom(`COPY ${table} FROM STDIN (FORMAT binary)`)));
      } finally {
        client.release();
      }
    },
    deletePrefix: async (prefix) => (await pool.run(`DELETE ${range}`, prefix, endOf(prefix))).rowCount ?? 0,
    async readFirst(prefix, count) {
      return (await pool.run(`SELECT key, value ${range} ORDER BY key LIMIT $3`, prefix, endOf(prefix), count)).rows
        .length;
    },
    close: () => pool.end(),
  };
}

/** Encodes the entries in the binary format of `COPY`: a header, each row's number of fields and its fields, and a trailer. */
function* binaryRows(entries: Iterable<Entry>): Generator<Buffer> {
  const chunk: Buffer[] = [Buffer.from('PGCOPY\n\xff\r\n\0', 'latin1'), Buffer.alloc(8)];
  const twoFields = Buffer.of(0, 2);
  let bytes = 0;
  for (const [key, value] of entries) {
    chunk.push(twoFields, ...field(Buffer.from(key)), ...field(value));
    bytes += key.length + value.length;
    if (bytes < chunkBytes) continue;
    yield Buffer.concat(chunk.splice(0));
    bytes = 0;
  }
  yield Buffer.concat([...chunk, Buffer.of(0xff, 0xff)]);
}

function field(bytes: Buffer): Buffer[] {
  const length = Buffer.allocUnsafe(4);
  length.writeInt32BE(bytes.length);
  return [length, bytes];
}
