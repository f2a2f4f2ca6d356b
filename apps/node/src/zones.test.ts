// @module-tag thorough
/** Counts the bytes that reads move between real nodes in three racks, and to their clients. */
import { createHash } from 'node:crypto';
import { get, type IncomingMessage } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { zstdDecompressSync } from 'node:zlib';
import { connect, type Keyspace, type KvClient } from '@kv/client-sdk';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { TestCluster } from './testing/test-cluster.ts';

const keys = Array.from({ length: 40 }, (_, index) => `doc/${index}`);
/** 20 kB that shrink to about a fifth. */
const textOf = (key: string) => createHash('shake256', { outputLength: 2000 }).update(key).digest('hex').repeat(5);
const plainBytes = keys.length * textOf('').length;
const keyspaces = ['default', 'strong', 'siblings'];

let cluster: TestCluster;
let plain: KvClient;
let compressed: KvClient;

const urlOf = (node: number, path: string) => `http://127.0.0.1:${cluster.ports[node]}${path}`;

beforeAll(async () => {
  cluster = await TestCluster.start({
    nodes: 4,
    racks: ['a', 'a', 'b', 'c'],
    keyspaces: [
      { id: 2, name: 'strong', replicas: 3, mode: 'strong' },
      { id: 3, name: 'siblings', replicas: 3, conflict: 'siblings' },
    ],
  });
  plain = await connect(`kv://127.0.0.1:${cluster.ports[0]}?timeout=60s`);
  compressed = await connect(`kv://127.0.0.1:${cluster.ports[0]}?timeout=60s&rack=b&compression=true`);
  const entries = keys.map((key) => [key, textOf(key)] as const);
  for (const name of keyspaces) await plain.keyspace(name).setMany(entries, name === 'strong' ? {} : { level: 'all' });
});
afterAll(async () => {
  await Promise.all([plain.close(), compressed.close()]);
  await cluster.close();
});

/** Returns how much the samples that match the pattern grow during `work`, over all nodes. */
async function growthOf(sample: RegExp, work: () => Promise<unknown>): Promise<number> {
  const read = async () => {
    const pages = await Promise.all(
      cluster.ports.map(async (_, node) => (await fetch(urlOf(node, '/metrics'))).text()),
    );
    const lines = pages.flatMap((page) => page.split('\n')).filter((line) => sample.test(line));
    const sum = lines.reduce((total, line) => total + Number(line.split(' ').at(-1)), 0);
    return { sum, ownBytes: pages.join('').length };
  };
  const before = await read();
  await work();
  const { sum } = await read();
  return sum - before.sum - (sample === toClients ? before.ownBytes : 0);
}

const toClients = /^kv_sent_bytes_total\{to="client"\}/;

async function scanned(values: Keyspace, order?: 'ascending'): Promise<unknown[]> {
  return Array.fromAsync(values.scan({ prefix: 'doc/', order }));
}

describe.each(keyspaces)('in the keyspace %s', (name) => {
  const reads: Record<string, (values: Keyspace) => Promise<unknown[]>> = {
    getMany: (values) => values.getMany(keys, { values: true }),
    scan: (values) => scanned(values),
    'an ordered scan': (values) => scanned(values, 'ascending'),
    ...(name === 'strong' && { 'an atomic read': (values) => values.getMany(keys, { values: true, atomic: true }) }),
  };

  it.each(Object.entries(reads))(
    '%s returns the same with compression, in under half of the bytes',
    async (_, read) => {
      const expected = await read(plain.keyspace(name));
      expect(expected).toHaveLength(keys.length);
      const sent = await growthOf(toClients, async () =>
        expect(await read(compressed.keyspace(name))).toEqual(expected),
      );
      expect(sent).toBeGreaterThan(plainBytes / 20);
      expect(sent).toBeLessThan(plainBytes / 2);
    },
  );

  it('changes and watches return the same with compression, in under half of the bytes', async () => {
    const copy = `${name}-feed`;
    const kind = { strong: { mode: 'strong' }, siblings: { conflict: 'siblings' } } as const;
    await plain.keyspaces.create(copy, { ...kind[name as keyof typeof kind], changesKeptMs: 60_000 });
    const values = compressed.keyspace<string>(copy);
    let cursor: string | undefined;
    for await ({ cursor } of values.changes()) break;
    await plain.keyspace(copy).setMany(keys.map((key) => [key, textOf(key)] as const));
    const follow = async (from: string | undefined) => {
      const missing = new Set(keys);
      for await (const change of values.changes({ cursor: from })) {
        if (change.type === 'set')
          expect([change.value, change.length]).toEqual([textOf(change.key as string), 20_000]);
        if (missing.delete(change.key as string) && missing.size === 0) return;
      }
    };
    const watch = async (key: string) => {
      for await (const entry of values.watch(key)) return expect(entry).toMatchObject({ value: textOf(key) });
    };
    for (const read of [() => follow(undefined), () => follow(cursor), () => Promise.all(keys.map(watch))])
      expect(await growthOf(toClients, read)).toBeLessThan(plainBytes / 2);
  });

  it('the metric of the keyspace counts uncompressed bytes', async () => {
    const sample = new RegExp(`^kv_keyspace_bytes_total\\{keyspace="${name}"`);
    for (const read of Object.values(reads))
      expect(await growthOf(sample, () => read(compressed.keyspace(name)))).toBeGreaterThanOrEqual(plainBytes);
  });

  const ask = async (method: string, headers: Record<string, string>) => {
    const url = urlOf(0, `/v1/keyspaces/${name}/keys/${encodeURIComponent(keys[0]!)}`);
    const answer = await new Promise<IncomingMessage>((resolve) => get(url, { method, headers }, resolve));
    return { status: answer.statusCode, headers: answer.headers, body: await buffer(answer) };
  };

  it('a GET that names zstd first gets the stored bytes, with the same ETag', async () => {
    const { etag } = (await ask('GET', {})).headers;
    const { headers, body } = await ask('GET', { 'accept-encoding': 'ZSTD;q=0.5, gzip' });
    expect(headers).toMatchObject({ etag, vary: 'accept-encoding', 'content-encoding': 'zstd' });
    expect(zstdDecompressSync(body).toString()).toBe(textOf(keys[0]!));
    const again = await ask('GET', { 'accept-encoding': 'zstd', 'if-none-match': etag! });
    expect(again).toMatchObject({ status: 304, headers: { vary: 'accept-encoding' } });
  });

  it.each([
    ['GET', 'zstd;q=0, gzip'],
    ['GET', '*'],
    ['GET', 'br, gzip, deflate, zstd'],
    ['GET', 'gzip;q=0.5, zstd'],
    ['HEAD', 'zstd'],
  ])('a %s that accepts %s gets the length of the value itself', async (method, accepted) => {
    const { headers } = await ask(method, { 'accept-encoding': accepted });
    expect(headers).toMatchObject({ 'content-length': '20000', vary: 'accept-encoding' });
    expect(headers['content-encoding']).toBeUndefined();
  });
});

it('a client that asks for compression reads and updates several siblings', async () => {
  const values = compressed.keyspace<string>('siblings', { resolve: (all) => all.join('') });
  for (const part of 'ab') await values.set('both', textOf(part));
  expect((await values.update('both', (text) => `${text}!`)).value).toBe(`${textOf('a')}${textOf('b')}!`);
  expect(await values.get('both')).toHaveLength(40_001);
});

it('the metric of sent bytes counts the replicas of a put by rack', async () => {
  const put = () => plain.keyspace().set('random', crypto.getRandomValues(new Uint8Array(60_000)), { level: 'all' });
  expect(await growthOf(/^kv_sent_bytes_total\{to="other-rack"\}/, put)).toBeGreaterThan(120_000);
  expect(await growthOf(/^kv_sent_bytes_total\{to="other-data-centre"\}/, put)).toBe(0);
});
