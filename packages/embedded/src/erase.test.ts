import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { openKv } from './index.ts';

const dayMs = 86_400_000;
let data: string;

beforeEach(() => {
  data = mkdtempSync(join(tmpdir(), 'kv-erase-'));
});
afterEach(() => {
  vi.useRealTimers();
  rmSync(data, { recursive: true });
});

/** Random bytes do not compress, so a search finds them in any file. */
const secret = (bytes = 64): Buffer => randomBytes(bytes);

function isOnDisk(value: Buffer): boolean {
  const files = readdirSync(data, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  // Closing a file would release the locks that SQLite has on it.
  const searched = files.filter(({ name }) => /\.(?:log|run|values)$/.test(name));
  return searched.some(({ parentPath, name }) => readFileSync(join(parentPath, name)).includes(value.subarray(16, 48)));
}

it('erase removes deleted, replaced, expired and dropped values of all kinds of keyspace', async () => {
  await using kv = await openKv({ data });
  await kv.keyspaces.create('strong', { mode: 'strong' });
  await kv.keyspaces.create('carts', { conflict: 'siblings' });
  await kv.keyspaces.create('dropped');
  const gone = new Map<string, Buffer>();
  const note = (name: string, value: Buffer): Buffer => (gone.set(name, value), value);
  const kept = secret(20_000);
  for (const name of ['default', 'strong']) {
    const keyspace = kv.keyspace(name);
    await keyspace.set('deleted', note(`${name} deleted`, secret(20_000)));
    await keyspace.delete('deleted');
    await keyspace.set('replaced', note(`${name} replaced`, secret()));
    await keyspace.set('replaced', kept);
    await keyspace.set('expired', note(`${name} expired`, secret()), { ttlMs: 60_000 });
  }
  const carts = kv.keyspace('carts');
  await carts.set('cart', note('expired sibling', secret()), { ttlMs: 60_000 });
  await carts.set('cart', kept);
  await kv.keyspace('dropped').set('key', note('dropped', secret()));
  await kv.keyspaces.drop('dropped', { confirm: 'dropped' });
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 3_600_000 });
  expect([...gone.values()].every(isOnDisk)).toBe(true);

  await kv.erase();
  expect([...gone].filter(([, value]) => isOnDisk(value)).map(([name]) => name)).toEqual([]);
  for (const name of ['default', 'strong'])
    expect(kept.equals((await kv.keyspace<Uint8Array>(name).get('replaced')) as Uint8Array)).toBe(true);
  expect((await carts.getSiblings('cart')).siblings).toHaveLength(1);
});

it.each([
  [{}, 25 * dayMs],
  [{ eraseWithinMs: dayMs }, 0.9 * dayMs],
])('a store with the options %j erases a deleted value by itself', { tags: 'thorough' }, async (options, ms) => {
  const value = secret();
  await using kv = await openKv({ data, ...options });
  await kv.keyspace().set('key', value);
  await kv.keyspace().delete('key');
  expect(isOnDisk(value)).toBe(true);
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + ms });
  await expect.poll(() => isOnDisk(value)).toBe(false);
});

it('erase is not held back by the checkpoint of a backup that was killed', async () => {
  await (await openKv({ data })).close();
  const checkpoint = join(data, 'node-1', 'checkpoints', 'embedded-backup-1');
  mkdirSync(checkpoint, { recursive: true });
  writeFileSync(join(checkpoint, 'manifest.db'), '');
  await using kv = await openKv({ data });
  await expect(kv.erase()).resolves.toBeUndefined();
});

it('erase names a file that holds it back', { tags: 'thorough' }, async () => {
  await using kv = await openKv({ data });
  writeFileSync(join(data, 'node-1', '0000000001.log.1.lost'), 'old');
  await expect(kv.erase()).rejects.toThrow('0000000001.log.1.lost');
});

it('erase names a stopped node, and completes after its start', { tags: 'thorough' }, async () => {
  await using kv = await openKv({ nodes: 3 });
  await kv.node(2).stop();
  await expect(kv.erase()).rejects.toThrow('node-2 is stopped');
  await kv.node(2).start();
  await expect(kv.erase()).resolves.toBeUndefined();
});

it('close does not wait for erase, which then fails', async () => {
  const kv = await openKv({ data });
  const erasing = kv.erase().catch((error: unknown) => error);
  await kv.close();
  expect(await erasing).toMatchObject({ code: 'CLOSED' });
});
