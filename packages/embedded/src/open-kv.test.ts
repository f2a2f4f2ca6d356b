import { createHook } from 'node:async_hooks';
import { KvClient } from '@kv/client-sdk';
import { KeyvKv } from '@kv/client-sdk/keyv';
import Keyv from 'keyv';
import { describe, expect, it, vi } from 'vitest';
import { EmbeddedError, openKv, type OpenKvOptions } from './index.ts';

describe.each([1, 3])('a store in memory with %i node(s)', (nodes) => {
  it('is the client of connect, with every kind of keyspace', async () => {
    await using kv = await openKv({ nodes });
    expect(kv).toBeInstanceOf(KvClient);
    expect(kv.cluster.keyspaces).toMatchObject([{ name: 'default', replicas: nodes }]);

    await kv.keyspaces.create('accounts', { mode: 'strong' });
    const accounts = kv.keyspace<number>('accounts');
    await Promise.all(Array.from({ length: 20 }, () => accounts.increment('ada', 1)));
    expect(await accounts.get('ada')).toBe(20);
    await expect(accounts.set('ada', 0, { ifAbsent: true })).rejects.toMatchObject({ code: 'CONFLICT' });

    await kv.keyspaces.create('carts', { conflict: 'siblings' });
    await Promise.all(['milk', 'tea'].map((item) => kv.keyspace('carts').set('cart', [item])));
    const carts = kv.keyspace<string[]>('carts', { resolve: (values) => values.flat().sort() });
    expect(await carts.get('cart')).toEqual(['milk', 'tea']);
  });

  it('scans more data than its memtables hold', { tags: 'thorough' }, async () => {
    await using kv = await openKv({ nodes, memoryBudget: 16, timeoutMs: 60_000 });
    const files = kv.keyspace<Uint8Array>('default');
    const keys = Array.from({ length: 120 }, (_, index) => `file:${index}`);
    await Promise.all(keys.map((key, index) => files.set(key, new Uint8Array(50_000).fill(index))));
    await kv.node(1).stop();
    await kv.node(1).start();
    const found = new Map<unknown, number | undefined>();
    for await (const { key, value } of files.scan({ prefix: 'file:' })) found.set(key, value.at(-1));
    expect(found).toEqual(new Map(keys.map((key, index) => [key, index])));
    const last = await files.scanPage({ order: 'descending', limit: 3 });
    expect(last.entries.map(({ key }) => key)).toEqual(['file:99', 'file:98', 'file:97']);
  });

  it('opens no socket or process, and leaves no timer after close', async () => {
    const types = new Set<string>();
    const timers = new Set<number>();
    const hook = createHook({
      init(id, type) {
        types.add(type);
        if (type === 'Timeout' && /embedded\/(src|dist)\/time\./.test(new Error().stack ?? '')) timers.add(id);
      },
      destroy: (id) => void timers.delete(id),
    }).enable();
    const kv = await openKv({ nodes });
    await kv.keyspace('default').set('key', 1, { ttlMs: 60_000 });
    expect(timers.size).toBeGreaterThan(0);
    await kv.close();
    await new Promise((resolve) => setTimeout(resolve, 0));
    await new Promise(setImmediate);
    hook.disable();
    expect(timers.size).toBe(0);
    expect([...types].filter((type) => /TCP|UDP|PROCESS|WORKER|GETADDR/.test(type))).toEqual([]);
  });
});

describe('a store in memory', () => {
  it('shares nothing with another store, or with the bytes of its caller', async () => {
    await using first = await openKv();
    await using second = await openKv();
    const bytes = new Uint8Array([1, 2]);
    const keyspace = first.keyspace<Uint8Array>('default');
    await keyspace.set('key', bytes);
    bytes.fill(0);
    (await keyspace.get('key'))?.fill(0);
    expect(await keyspace.get('key')).toEqual(new Uint8Array([1, 2]));
    expect(await second.keyspace('default').get('key')).toBeUndefined();
  });

  it('is a store of Keyv', async () => {
    await using kv = await openKv();
    const cache = new Keyv({ store: new KeyvKv(kv.keyspace('default')) });
    await cache.set('page', { title: 'Home' });
    expect(await cache.get('page')).toEqual({ title: 'Home' });
    await cache.clear();
    expect(await cache.has('page')).toBe(false);
  });

  it('lets calls end within the timeout of close, and refuses later ones', async () => {
    const kv = await openKv();
    const writing = kv.keyspace('default').set('key', 1);
    await Promise.all([kv.close({ timeoutMs: 60_000 }), kv.close({ timeoutMs: 60_000 })]);
    expect(await writing).toMatchObject({ outcome: 'applied' });
    expect(kv.node(1).running).toBe(false);
    await expect(kv.keyspace('default').get('key')).rejects.toMatchObject({ code: 'CLOSED' });
    await expect(kv.node(1).start()).rejects.toMatchObject({ code: 'CLOSED' });
  });
});

it('openKv refuses data: undefined, and says how to get a store in memory', async () => {
  const message = expect.stringContaining('leave out the option data') as string;
  await expect(openKv({ data: undefined })).rejects.toMatchObject({ code: 'INVALID_OPTION', message });
});

describe('a program for a cluster of three', () => {
  it('runs on one node, which says that it has one replica', async () => {
    await using kv = await openKv();
    const settings = { replicas: 3, writeLevel: 'two' } as const;
    await kv.keyspaces.create('orders', settings);
    expect(await kv.keyspaces.ensure('orders', settings)).toMatchObject({ replicas: 1, differences: [] });
    expect(await kv.keyspaces.alter('orders', { replicas: { berlin: 3, paris: 2 } })).toMatchObject({ replicas: 1 });
    const orders = kv.keyspace('orders');
    const receipt = { needed: 1, got: 1, replicas: [{ name: 'node-1' }] };
    expect(await orders.set('key', 1, { w: 2 })).toMatchObject({ receipt });
    expect(await orders.getEntry('key', { level: 'three' })).toMatchObject({ value: 1, receipt });
    expect((await orders.scanPage({ r: 3 })).entries).toHaveLength(1);
    for (const w of [0, 1.5, 99]) await expect(orders.set('key', 1, { w })).rejects.toThrow('w must be');
    await expect(kv.keyspaces.create('none', { replicas: 0 })).rejects.toMatchObject({ code: 'INVALID_KEYSPACE' });
  });

  it('is refused by two nodes', async () => {
    await using kv = await openKv({ nodes: 2 });
    await expect(kv.keyspaces.create('orders', { replicas: 3 })).rejects.toMatchObject({ code: 'INVALID_KEYSPACE' });
    await expect(kv.keyspace().set('key', 1, { w: 3 })).rejects.toMatchObject({ code: 'INVALID_QUORUM' });
  });
});

describe('stopped nodes', () => {
  it('fail calls that need them, and come back with their data', { tags: 'thorough' }, async () => {
    await using kv = await openKv({ nodes: 3 });
    await kv.keyspaces.create('strong', { mode: 'strong' });
    for (const name of ['default', 'strong']) {
      const keyspace = kv.keyspace(name);
      for (const node of kv.nodes) {
        await node.stop();
        await keyspace.set('key', node.name);
        await node.start();
        expect(await keyspace.get('key')).toBe(node.name);
      }
      await Promise.all(kv.nodes.map((node) => node.stop()));
      expect(kv.nodes.map(({ running }) => running)).toEqual([false, false, false]);
      await expect(keyspace.get('key', { timeoutMs: 200 })).rejects.toThrow(/node-\d is stopped/);
      await kv.node(3).start();
      await kv.node(1).start();
      expect(await keyspace.get('key')).toBe('node-3');
      await kv.node(2).start();
    }
  });

  it('get the writes that they missed', async () => {
    await using kv = await openKv({ nodes: 3 });
    const keyspace = kv.keyspace('default');
    await kv.node(3).stop();
    await keyspace.set('key', 'missed');
    await kv.node(3).start();
    expect(await keyspace.get('key', { r: 3 })).toBe('missed');
    await Promise.all([kv.node(1).stop(), kv.node(2).stop()]);
    await vi.waitFor(async () => expect(await keyspace.get('key', { r: 1 })).toBe('missed'));
  });

  it('take starts and stops in the order of the calls', async () => {
    await using kv = await openKv({ nodes: 2 });
    const node = kv.node(2);
    await Promise.all([node.start(), node.stop(), node.stop(), node.start()]);
    expect(await kv.keyspace('default').set('key', 1, { w: 2 })).toMatchObject({ outcome: 'applied' });
    expect(() => kv.node(0)).toThrow('there is no node 0: the numbers are 1 to 2');
  });
});

it.each([
  ['./data', "the options of openKv must be an object such as { data: './data' }, got a string"],
  [null, 'got null'],
  [new URL('file:///data'), 'the options of openKv must be an object'],
  [
    { dir: './data' },
    'openKv has no option dir: its options are data, nodes, memoryBudget, timeoutMs, eraseWithinMs, tracer',
  ],
  [
    { eraseWithinMs: 30 },
    'eraseWithinMs must be at least 10000 milliseconds, or Infinity to erase only on request, got 30',
  ],
  [{ nodes: 0 }, 'nodes must be a whole number from 1 to 32, got 0'],
  [{ nodes: '3' }, "got '3'"],
  [{ memoryBudget: 64 * 1024 * 1024 }, 'memoryBudget must be a whole number from 16 to 1048576'],
  [{ timeoutMs: Number.NaN }, 'timeoutMs must be'],
  [{ tracer: null }, 'tracer must be'],
  [{ data: '' }, "data must be the path of a directory, got ''"],
  [{ data: null }, 'got null'],
  [{ data: new URL('kvs://host?token=secret') }, /got \[object URL\]$/],
  [{ data: 's3://bucket/data' }, 'data takes a path on this machine, but got a URL (s3://…)'],
  [{ data: ':memory:' }, 'leave out the option data'],
  [{ data: './data', nodes: 3 }, 'a store in a directory has one node'],
])('refuses the options %j', async (options, message) => {
  const opening = openKv(options as OpenKvOptions);
  await expect(opening).rejects.toThrow(EmbeddedError);
  await expect(opening).rejects.toThrow(message);
  await expect(opening).rejects.toMatchObject({ code: 'INVALID_OPTION' });
});
