import { runInNewContext } from 'node:vm';
import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest';
import { type Keyspace, type KvClient, openKv } from './index.ts';

let kv: KvClient;

beforeAll(async () => {
  kv = await openKv();
  await kv.keyspaces.create('strong', { mode: 'strong' });
});
afterEach(() => void vi.useRealTimers());
afterAll(() => kv.close());

const later = Date.UTC(2200, 0, 1, 2, 3, 4, 5);

const writes: Record<string, (keyspace: Keyspace, key: string, expiresAt: number | Date) => Promise<unknown>> = {
  set: (keyspace, key, expiresAt) => keyspace.set(key, 1, { expiresAt }),
  setMany: (keyspace, key, expiresAt) => keyspace.setMany([[key, 1]], { expiresAt }),
  batch: (keyspace, key, expiresAt) => keyspace.batch([{ type: 'set', key, value: 1, expiresAt }]),
  atomic: (keyspace, key, expiresAt) => keyspace.atomic().set(key, 1, { expiresAt }).commit(),
};

it.each(Object.entries(writes))('%s takes the time that a Date has at the call', async (key, write) => {
  const date = new Date(later);
  const written = write(kv.keyspace('strong'), key, date);
  date.setUTCFullYear(2300);
  await written;
  expect(await kv.keyspace('strong').getEntry(key)).toMatchObject({ expiresAt: later });
});

it('set takes a Date of another realm', async () => {
  await kv.keyspace().set('realm', 1, { expiresAt: runInNewContext(`new Date(${later})`) as Date });
  expect(await kv.keyspace().getEntry('realm')).toMatchObject({ expiresAt: later });
});

it.each(['set', 'atomic'])('%s refuses an invalid Date', async (name) => {
  await expect(writes[name]!(kv.keyspace('strong'), 'invalid', new Date('soon'))).rejects.toMatchObject({
    code: 'INVALID_TTL',
    message: expect.stringContaining('Invalid Date') as unknown,
  });
});

it('a time in seconds is applied, and the process is warned once', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  const keyspace = kv.keyspace('strong');
  await keyspace.set('past', 1, { expiresAt: Date.UTC(2001, 0) });
  vi.useFakeTimers({ now: 0 });
  await keyspace.set('faked', 1, { expiresAt: Date.now() + 60_000 });
  vi.useRealTimers();
  expect(warn).not.toHaveBeenCalled();

  for (const [key, write] of Object.entries(writes)) {
    await write(keyspace, key, Math.floor(later / 1000));
    expect(await keyspace.has(key)).toBe(false);
  }
  expect(warn.mock.calls).toEqual([[expect.stringContaining('seconds'), { code: 'KV_EXPIRES_AT_SECONDS' }]]);
});
