import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { inlineJobs } from '../core/index.ts';
import { openStorage } from './open-storage.ts';
import { repairStorage } from './repair-storage.ts';

function directoryWith(names: string[]) {
  const directory = mkdtempSync(join(tmpdir(), 'foreign-store-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  for (const name of names) writeFileSync(join(directory, name), '');
  return directory;
}

it.each([
  ['LevelDB', ['000003.log', 'CURRENT', 'LOCK', 'LOG', 'MANIFEST-000002']],
  ['Pebble', ['000004.sst', 'MANIFEST-000001', 'OPTIONS-000003']],
  ['LMDB', ['data.mdb', 'lock.mdb']],
  ['Badger', ['000001.vlog', 'KEYREGISTRY', 'MANIFEST']],
  ['WiredTiger', ['WiredTiger', 'WiredTiger.wt']],
  ['PostgreSQL', ['PG_VERSION']],
])('a directory of %s is refused before anything is written', async (database, names) => {
  const directory = directoryWith(names);
  const refusal = { code: 'UNSUPPORTED_FORMAT', message: expect.stringContaining(database) as string };
  await expect(openStorage(directory)).rejects.toMatchObject(refusal);
  await expect(openStorage(directory, { readOnly: true })).rejects.toMatchObject(refusal);
  await expect(repairStorage(directory)).rejects.toMatchObject(refusal);
  expect(readdirSync(directory).sort()).toEqual(names);
});

it('a store is created beside unknown files, and opens beside the files of LevelDB', async () => {
  const directory = directoryWith(['CURRENT', 'MANIFEST', 'notes.txt']);
  const key = Buffer.from('key');
  const created = await openStorage(directory, { jobs: inlineJobs });
  await created.put(key, key);
  await created.close();
  writeFileSync(join(directory, 'MANIFEST-000002'), '');
  await using reopened = await openStorage(directory, { jobs: inlineJobs });
  expect(await reopened.get(key)).toBeDefined();
});
