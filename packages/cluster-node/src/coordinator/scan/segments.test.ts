import { setImmediate } from 'node:timers/promises';
import { tokenOf } from '@kv/hash-ring';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { TestCluster } from '../../testing/test-cluster.ts';
import type { ScanRequest } from './scan-request.ts';

const keyspaces = ['plain', 'strong', 'carts'];
const keys = Array.from({ length: 60 }, (_, at) => (at < 50 ? `key ${at}` : `{tag}/${at}`));
const live = keys.filter((_, at) => at % 7 !== 0).sort();
const indexOf = (key: string, count: number) => Math.floor((tokenOf(key) * count) / 2 ** 32);

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start({
    turn: () => setImmediate(),
    keyspaces: [
      { name: 'plain', replicas: 3 },
      { name: 'strong', replicas: 3, mode: 'strong' },
      { name: 'carts', replicas: 3, conflict: 'siblings' },
    ],
  });
  await cluster.elapse(4000);
  const member = cluster.members[0]!;
  for (const keyspace of keyspaces) {
    for (const key of keys) {
      const ttlMs = live.includes(key) ? 0 : 1000;
      const to = { type: 'put', value: Uint8Array.of(1), contentType: 'text/plain', ttlMs } as const;
      if (keyspace === 'strong') await cluster.change(member, key, 'value', { to });
      else await cluster.put(member, key, 'value', { keyspace, ttlMs });
    }
  }
  await cluster.elapse(12_000);
});
afterAll(() => cluster.close());

async function scanAll(request: Partial<ScanRequest>) {
  const found: string[] = [];
  let cursor: Uint8Array | undefined;
  for (let pages = 0; pages === 0 || cursor !== undefined; pages += 1) {
    const result = await cluster.scan(cluster.members[pages % 3]!, { limit: 7, ...request, cursor });
    if (result.outcome !== 'page') throw new Error(`the page is ${result.outcome}`);
    found.push(...result.entries.map(({ key }) => new TextDecoder().decode(key)));
    cursor = result.cursor;
  }
  return found;
}

describe('a segment of a scan', () => {
  it.each(keyspaces)(
    'returns exactly the keys in its token range in the keyspace %s, with and without an order',
    async (keyspace) => {
      for (const count of [1, 5, 37]) {
        for (let index = 0; index < count; index += 1) {
          const request = { keyspace, segment: { index, count } };
          const own = live.filter((key) => indexOf(key, count) === index);
          expect((await scanAll(request)).sort()).toEqual(own);
          expect(await scanAll({ ...request, order: 'descending' })).toEqual(own.toReversed());
        }
      }
    },
  );

  it.each([undefined, 'ascending'] as const)('has all keys of a hash tag or none, in the order %s', async (order) => {
    const prefix = new TextEncoder().encode('{tag}/');
    const scan = (index: number) => scanAll({ keyspace: 'plain', prefix, order, segment: { index, count: 1024 } });
    expect(await scan(indexOf('{tag}', 1024))).toEqual(live.filter((key) => key.startsWith('{tag}')));
    expect(await scan(indexOf('{tag}', 1024) ^ 1)).toEqual([]);
  });

  it('refuses the cursor of another segment', async () => {
    const request = { keyspace: 'plain', limit: 1 };
    const page = await cluster.scan(cluster.members[0]!, { ...request, segment: { index: 0, count: 2 } });
    const { cursor } = page as { cursor: Uint8Array };
    for (const segment of [undefined, { index: 1, count: 2 }, { index: 0, count: 3 }]) {
      const next = async () => await cluster.scan(cluster.members[1]!, { ...request, segment, cursor });
      await expect(next()).rejects.toMatchObject({ code: 'INVALID_CURSOR' });
    }
  });
});
