/**
 * A Jest test of an application that uses `@kv/lsm-storage`, as text. It flushes and compacts, so the engine needs its worker threads.
 * Under jsdom, its bytes are not of the class that Node uses.
 */
export const engineJestTest = `
const { mkdtempSync } = require('node:fs');
const { openStorage, StorageError } = require('@kv/lsm-storage');

test('the engine stores and compacts', async () => {
  expect(require('@kv/lsm-storage/core').StorageError).toBe(StorageError);
  expect(require('@kv/lsm-storage/contract').CrashableFileSystem).toBeDefined();
  const folder = mkdtempSync('engine-');
  const storage = await openStorage(folder);
  for (const byte of [1, 2]) {
    await storage.batch([{ type: 'put', key: Uint8Array.of(byte), value: Uint8Array.of(byte, 7) }]);
    await storage.flush();
  }
  await storage.compact();
  await storage.close();
  const reopened = await openStorage(folder);
  expect([...reopened.scan({ gte: Uint8Array.of(1) })].map(({ value }) => [...value])).toEqual([[1, 7], [2, 7]]);
  await reopened.close();
}, 60_000);
`;
