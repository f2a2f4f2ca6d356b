import { runInNewContext } from 'node:vm';
import { storedSettings } from '@kv/client-sdk/internal';
import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest';
import { type Keyspace, type KvClient, openKv } from './index.ts';

let kv: KvClient;

beforeAll(async () => {
  kv = await openKv();
  await kv.keyspaces.create('strong', { mode: 'strong' });
  await kv.keyspaces.create('siblings', { conflict: 'siblings' });
  await kv.keyspaces.create('expiring', { ttlMs: 60_000 });
});
afterEach(() => void vi.useRealTimers());
afterAll(() => kv.close());

const later = Date.UTC(2200, 0, 1, 2, 3, 4, 5);

const writes: Record<string, (keyspace: Keyspace, key: string, expiresAt: number | Date) => Promise<unknown>> = {
  set: (keyspace, key, expiresAt) => keyspace.set(key, 1, { expiresAt }),
  setMany: (keyspace, key, expiresAt) => keyspace.setMany([[key, 1]], { expiresAt }),
  batch: async (keyspace, key, expiresAt) => {
    const [outcome] = await keyspace.batch([{ type: 'set', key, value: 1, expiresAt }]);
    if (outcome?.ok === false) throw outcome.error;
  },
  update: (keyspace, key, expiresAt) => keyspace.update(key, () => 1, { expiresAt }),
  touch: (keyspace, key, expiresAt) => keyspace.touch(key, { expiresAt }),
  atomic: (keyspace, key, expiresAt) => keyspace.atomic().set(key, 1, { expiresAt }).commit(),
};

it.each(Object.entries(writes))('%s takes the time that a Date has at the call', async (key, write) => {
  await kv.keyspace('strong').set(key, 0);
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

it.each(Object.entries(writes))('%s refuses an expiresAt in seconds, and keeps the value', async (key, write) => {
  const keyspace = kv.keyspace('strong');
  await keyspace.set(key, 0);
  await expect(write(keyspace, key, Math.floor(later / 1000))).rejects.toThrow('multiply seconds by 1000');
  expect(await keyspace.getEntry(key)).toMatchObject({ value: 0, expiresAt: undefined });
});

it('set takes a small expiresAt from a test whose date is in 1970', async () => {
  vi.useFakeTimers({ now: 0 });
  await kv.keyspace('strong').set('faked', 1, { expiresAt: Date.now() + 60_000 });
  expect(await kv.keyspace('strong').has('faked')).toBe(true);
});

it('each write refuses a point in time as ttlMs', async () => {
  const keyspace = kv.keyspace('strong');
  const options = { ttlMs: Date.now() + 3_600_001 };
  const calls = [
    keyspace.set('dated', 1, options),
    keyspace.update('dated', () => 1, options),
    keyspace.touch('dated', options),
    keyspace.increment('dated', 1, options),
    keyspace.atomic().set('dated', 1, options).commit(),
  ];
  await Promise.all(calls.map((call) => expect(call).rejects.toThrow('subtract Date.now()')));
  expect(await keyspace.has('dated')).toBe(false);
});

it('a keyspace refuses a point in time as ttlMs, unless a backup has it', async () => {
  const settings = { ttlMs: Date.now() + 3_600_001 };
  const { keyspaces } = kv;
  for (const call of [
    () => keyspaces.create('dated', settings),
    () => keyspaces.ensure('dated', settings),
    () => keyspaces.alter('default', settings),
  ]) {
    await expect(call()).rejects.toMatchObject({ code: 'INVALID_TTL', outcome: 'rejected' });
  }
  const restoring = { timeoutMs: 60_000, [storedSettings]: true };
  expect(await keyspaces.create('dated', settings, restoring)).toMatchObject(settings);
});

it('the settings of a keyspace cannot be a Date', async () => {
  await expect(kv.keyspaces.ensure('timed', new Date() as never)).rejects.toThrow('an object of the class Date');
});

it.each([50, 70, 100])('set takes a ttlMs of %i years', async (years) => {
  await kv.keyspace().set('long', 1, { ttlMs: years * 365 * 86_400_000 });
  expect(await kv.keyspace().has('long')).toBe(true);
});

it('touch takes expiresAt in an eventual keyspace, and update does with siblings', async () => {
  await kv.keyspace().set('until', 1);
  await kv.keyspace().touch('until', { expiresAt: later });
  await kv.keyspace('siblings').update('until', () => 1, { expiresAt: later, r: 1, w: 1 });
  for (const name of ['default', 'siblings']) {
    expect(await kv.keyspace(name).getEntry('until')).toMatchObject({ expiresAt: later });
  }
});

it.each(['default', 'strong'])('touch removes a deadline only with ttlMs: 0 (%s)', async (name) => {
  const keyspace = kv.keyspace(name);
  await keyspace.set('session', 1, { expiresAt: later });
  await expect(keyspace.touch('session')).rejects.toMatchObject({ code: 'INVALID_TTL', outcome: 'rejected' });
  expect(await keyspace.getEntry('session')).toMatchObject({ expiresAt: later });
  await keyspace.touch('session', { ttlMs: 0 });
  expect(await keyspace.getEntry('session')).toMatchObject({ value: 1, expiresAt: undefined });
  expect([await keyspace.touch('session'), await keyspace.touch('no session')]).toEqual([true, false]);
});

it('touch without ttlMs applies the default of the keyspace', async () => {
  await kv.keyspace('expiring').set('session', 1, { expiresAt: later });
  await kv.keyspace('expiring').touch('session');
  const entry = await kv.keyspace('expiring').getEntry('session');
  expect(entry.found && entry.expiresAt).toBeLessThan(later);
});

it('each call rounds a fractional time to live up', async () => {
  const strong = kv.keyspace('strong');
  const ttlMs = 60_000.25;
  await strong.set('jitter/touch', 1);
  await strong.touch('jitter/touch', { ttlMs });
  await strong.set('jitter/set', 1, { ttlMs });
  await strong.update('jitter/update', () => 1, { ttlMs });
  await strong.increment('jitter/increment', 1, { ttlMs });
  await strong.atomic().set('jitter/atomic', 1, { ttlMs }).commit();
  await using _lock = await strong.lock('jitter/lock', { ttlMs });
  const entries = await Array.fromAsync(strong.scan({ prefix: 'jitter/', values: false }));
  expect(entries.map(({ expiresAt }) => Number.isInteger(expiresAt))).toEqual(Array(6).fill(true));
  expect(await kv.keyspaces.ensure('jitter', { ttlMs: 0.25 })).toMatchObject({ ttlMs: 1 });
});
