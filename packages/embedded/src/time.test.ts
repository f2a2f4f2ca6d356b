import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { type Keyspace, openKv } from './index.ts';

const hourMs = 3_600_000;

afterEach(() => void vi.useRealTimers());

async function expectExpiry(keyspace: Keyspace, key: string): Promise<void> {
  await keyspace.set(key, 'value', { ttlMs: hourMs });
  vi.advanceTimersByTime(hourMs / 2);
  expect(await keyspace.get(key)).toBe('value');
  vi.advanceTimersByTime(hourMs / 2);
  expect(await keyspace.get(key)).toBeUndefined();
}

describe.each([1, 3])('%i node(s) under fake timers', (nodes) => {
  it.each([0, Date.UTC(2001, 0), Date.UTC(2100, 0)])(
    'expire keys of all kinds when the date was %i',
    { tags: 'thorough' },
    async (now) => {
      vi.useFakeTimers({ now });
      await using kv = await openKv({ nodes });
      await kv.keyspaces.create('strong', { mode: 'strong' });
      await kv.keyspaces.create('siblings', { conflict: 'siblings' });
      for (const name of ['default', 'strong', 'siblings']) await expectExpiry(kv.keyspace(name), 'key');
      await kv.node(1).stop();
      await kv.node(1).start();
      expect(await kv.keyspace('strong').set('key', 1, { ifAbsent: true })).toMatchObject({ outcome: 'applied' });
      expect(vi.getTimerCount()).toBe(0);
    },
  );

  it('follow each test that sets an earlier date, and keep keys between the tests', async () => {
    await using kv = await openKv({ nodes });
    const keyspace = kv.keyspace('default');
    await keyspace.set('lasting', 'value', { ttlMs: 24 * hourMs });
    for (const key of ['first', 'second']) {
      vi.useFakeTimers({ now: 0 });
      await expectExpiry(keyspace, key);
      vi.useRealTimers();
      expect(await keyspace.get('lasting')).toBe('value');
    }
  });
});

it.each(['memory', 'a folder'])(
  'follows a date in the past that is set while the store in %s is open',
  async (place) => {
    using data = mkdtempDisposableSync(join(tmpdir(), 'kv-embedded-'));
    await using kv = await openKv(place === 'memory' ? {} : { data: data.path });
    await kv.keyspaces.create('strong', { mode: 'strong' });
    await kv.keyspaces.create('siblings', { conflict: 'siblings' });
    await kv.keyspace('strong').get('key');
    for (const now of [Date.UTC(2001, 0), Date.UTC(1999, 0), undefined]) {
      if (now === undefined) vi.useRealTimers();
      else vi.useFakeTimers().setSystemTime(now);
      const expiresAt = Date.now() + hourMs;
      await kv.keyspace('strong').atomic().set('atomic', 1, { expiresAt }).commit();
      expect(await kv.keyspace('strong').getEntry('atomic')).toMatchObject({ value: 1, expiresAt });
      for (const name of ['default', 'strong', 'siblings']) {
        const keyspace = kv.keyspace(name);
        await keyspace.set('key', 1, { expiresAt });
        expect(await keyspace.getEntry('key')).toMatchObject({ value: 1, expiresAt });
        expect((await keyspace.scanPage({ prefix: 'key' })).entries).toMatchObject([{ expiresAt }]);
      }
      await (await kv.keyspace('strong').lock('lock')).release();
      if (now === undefined) continue;
      vi.advanceTimersByTime(hourMs + 2000);
      for (const name of ['default', 'strong', 'siblings']) expect(await kv.keyspace(name).get('key')).toBeUndefined();
    }
  },
);

it('counts a time to live from the advanced time, however small the steps were', async () => {
  vi.useFakeTimers();
  await using kv = await openKv();
  const keyspace = kv.keyspace('default');
  for (const stepMs of [900, 1000, 5000]) {
    await keyspace.set('before', 'value', { ttlMs: hourMs });
    vi.advanceTimersByTime(stepMs);
    await keyspace.set('after', 'value', { ttlMs: hourMs });
    const [before, after] = await Promise.all([keyspace.getEntry('before'), keyspace.getEntry('after')]);
    const expiry = (entry: typeof before): number => Number(entry.found && entry.expiresAt);
    expect(expiry(after) - expiry(before)).toBeGreaterThanOrEqual(stepMs - 1);
  }
});

it('completes calls that are under way while the time advances', async () => {
  vi.useFakeTimers();
  await using kv = await openKv({ nodes: 3 });
  await kv.keyspaces.create('strong', { mode: 'strong' });
  const counters = kv.keyspace<number>('strong');
  const calls: Promise<unknown>[] = [];
  setInterval(() => calls.push(counters.update('runs', (runs = 0) => runs + 1)), 60_000);
  await vi.advanceTimersByTimeAsync(10 * 60_000);
  await Promise.all(calls);
  expect(await counters.get('runs')).toBe(10);
});

it.each([500, hourMs])(
  'completes concurrent calls while the time advances in steps of %i ms',
  { tags: 'thorough' },
  async (stepMs) => {
    vi.useFakeTimers();
    await using kv = await openKv({ nodes: 3, timeoutMs: 60_000 });
    await kv.keyspaces.create('strong', { mode: 'strong' });
    const strong = kv.keyspace<number>('strong');
    const calls = Array.from({ length: 5 }, (_, number) => [
      strong.update('updated', (count = 0) => count + 1),
      strong.increment('incremented'),
      strong.atomic().increment('left').increment('right').commit(),
      kv.keyspace('default').set('set', number),
    ]);
    const settled = Promise.allSettled(calls.flat());
    // The store notices a step when a call reads its clock.
    const reads: Promise<unknown>[] = [];
    setInterval(() => reads.push(kv.keyspace('default').get('other')), stepMs);
    vi.advanceTimersByTime(130 * stepMs);
    await vi.advanceTimersByTimeAsync(30 * stepMs);
    await Promise.all(reads);
    expect((await settled).filter(({ status }) => status === 'rejected')).toEqual([]);
    expect(await strong.getMany(['updated', 'incremented', 'left', 'right'], { values: true })).toEqual([5, 5, 5, 5]);
    expect(await kv.keyspace('default').get('set')).toBe(4);
  },
);

it.each(['memory', 'a folder'])(
  'a loop of any read of a store in %s lets the event loop turn',
  { tags: 'thorough' },
  async (place) => {
    using data = mkdtempDisposableSync(join(tmpdir(), 'kv-turns-'));
    await using kv = await openKv(place === 'memory' ? {} : { data: data.path });
    const keyspace = kv.keyspace('default');
    await keyspace.set('key', 'value');
    const reads: (() => Promise<unknown>)[] = [
      () => keyspace.get('key'),
      () => keyspace.get('missing'),
      () => keyspace.has('key'),
      () => keyspace.getMany(['key']),
      () => keyspace.scanPage({ prefix: 'none' }),
    ];
    for (const read of reads) {
      let hasTurned = false;
      setImmediate(() => (hasTurned = true));
      for (let count = 0; !hasTurned && count < 10_000; count += 1) await read();
      expect(hasTurned).toBe(true);
    }
  },
);
