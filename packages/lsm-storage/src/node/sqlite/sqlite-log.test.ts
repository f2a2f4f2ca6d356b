import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import Database from 'better-sqlite3';
import { temporaryDirectory } from '../testing/temporary-directory.ts';
import { withLog } from './sqlite-log.ts';

it('withLog applies exactly the committed transactions of the write-ahead log', async () => {
  await using directory = await temporaryDirectory();
  const path = join(directory.path, 'database');
  const database = new Database(path);
  database.pragma('journal_mode = WAL');
  database.exec('CREATE TABLE t (i INTEGER, b BLOB)');
  const read = async (): Promise<[Buffer, Buffer]> => [await readFile(path), await readFile(`${path}-wal`)];
  const rowsIn = ([file, log]: readonly [Buffer, Buffer]): unknown[] => {
    const copy = new Database(withLog(file, log));
    const rows = copy.prepare('SELECT i, length(b) AS bytes FROM t ORDER BY i').all();
    copy.close();
    return rows;
  };
  const insert = database.prepare('INSERT INTO t VALUES (?, zeroblob(?))');
  for (let i = 0; i < 30; i++) {
    insert.run(i, 700 * i);
    // After a checkpoint, SQLite reuses the log file, so stale frames follow the new ones.
    if (i === 10) database.pragma('wal_checkpoint');
    if (i === 20) database.exec('DELETE FROM t WHERE i < 5');
    expect(rowsIn(await read())).toEqual(database.prepare('SELECT i, length(b) AS bytes FROM t ORDER BY i').all());
  }
  const [file, log] = await read();
  const whole = rowsIn([file, log]);
  expect(rowsIn([file, Buffer.alloc(0)])).toHaveLength(11);
  // A transaction that a crash cut short is ignored.
  expect(rowsIn([file, log.subarray(0, log.length - 1)])).toEqual(whole.slice(0, -1));
  database.close();
  expect(rowsIn([await readFile(path), Buffer.alloc(0)])).toEqual(whole);
});
