import { encodeRecordMeta, features } from '@kv/wire';
import { beforeEach, describe, expect, it } from 'vitest';
import { aVersion, writeReply } from '../../testing/fake-answers.ts';
import { FakeCluster } from '../../testing/fake-cluster.ts';
import type { StandardSchema } from '../values/standard-schema.ts';
import type { KvClient } from './client.ts';

let cluster: FakeCluster;
let kv: KvClient;

beforeEach(async () => {
  cluster = new FakeCluster();
  const [first] = cluster.topology().keyspaces;
  const strong = { ...first!, mode: 'strong', sloppy: false } as const;
  cluster.further.push({ ...strong, id: 2, name: 'strong' });
  cluster.further.push({ ...strong, id: 3, name: 'strong-expiring', ttlMs: 60_000 });
  cluster.further.push({ ...first!, id: 4, name: 'default-expiring', ttlMs: 60_000 });
  for (const node of cluster.nodes) node.features |= features.deadlines;
  kv = await cluster.connect();
});

/** Every key has this value, and every write succeeds. */
function serve(text: string, contentType = 'application/json', expiry: { deadline?: number } = {}): void {
  const value = new TextEncoder().encode(text);
  const meta = encodeRecordMeta({
    kind: 'value',
    version: aVersion,
    codec: 0,
    rawLength: value.length,
    contentType,
    ...expiry,
  });
  cluster.everywhere((message, node) => {
    const receipt = cluster.receipt(2, 2);
    if (message.type === 'get') return { type: 'get-reply', found: 'found', meta, value, receipt };
    if (message.type === 'change') return { type: 'change-reply', outcome: 'applied', version: aVersion, receipt };
    return writeReply(cluster, 'applied')(message, node);
  });
}

describe('an update whose function returns undefined', () => {
  interface User {
    visits: number;
    tags: unknown[];
  }
  const stored = '{ "visits": 1, "tags": [] }';
  const writes = () => cluster.nodes.flatMap((node) => node.got('change')).map(({ to }) => to.type);

  it.each<[string, (user: User) => unknown]>([
    ['a field', (user) => user.visits--],
    ['a list inside', (user) => user.tags.push('new')],
    ['it to what cannot be stored', (user) => user.tags.push(new Map())],
  ])('deletes the key, and warns if the function has changed %s', async (_what, change) => {
    serve(stored);
    await cluster.settle(kv.keyspace<User>('strong').update('a', (user) => void change(user!)));
    expect([writes(), cluster.warnings]).toEqual([['delete'], ['KV_UPDATE_DELETES']]);
  });

  it('warns if the function has changed the result of a schema', async () => {
    serve(stored);
    const schema: StandardSchema<User> = {
      '~standard': { version: 1, vendor: 'test', validate: (value) => ({ value: value as User }) },
    };
    await cluster.settle(kv.keyspace('strong', { schema }).update('a', (user) => void user!.visits++));
    expect(cluster.warnings).toEqual(['KV_UPDATE_DELETES']);
  });

  it('warns if the function has changed bytes', async () => {
    serve('abc', 'application/octet-stream');
    await cluster.settle(kv.keyspace<Uint8Array>('strong').update('a', (bytes) => void bytes?.fill(0)));
    expect(cluster.warnings).toEqual(['KV_UPDATE_DELETES']);
  });

  it('does not warn if the function has changed nothing, whatever the schema makes of the value', async () => {
    serve(stored);
    await cluster.settle(kv.keyspace('strong').update('a', () => undefined));
    let reads = 0;
    for (const make of [() => ({ read: reads++ }), () => new Map([[1, 2]]), () => 1n]) {
      const schema: StandardSchema = {
        '~standard': { version: 1, vendor: 'test', validate: () => ({ value: make() }) },
      };
      await cluster.settle(kv.keyspace('strong', { schema }).update('a', () => undefined));
    }
    expect([writes(), cluster.warnings]).toEqual([Array(4).fill('delete'), []]);
  });

  it('is not confused with one that returns its changed argument', async () => {
    serve(stored);
    await cluster.settle(kv.keyspace<User>('strong').update('a', (user) => Object.assign(user!, { visits: 2 })));
    expect([writes(), cluster.warnings]).toEqual([['put'], []]);
  });
});

describe.each(['default', 'strong'])('a touch in the keyspace %s', (name) => {
  const expiring = () => serve('1', undefined, { deadline: cluster.time.clock.wallMs() + 1000 });

  it('warns if it takes the time to live away without being told to', async () => {
    expiring();
    expect(await cluster.settle(kv.keyspace(name).touch('a'))).toBe(true);
    expect(cluster.warnings).toEqual(['KV_TOUCH_REMOVES_TTL']);
  });

  it('does not warn with a ttlMs, with a default of the keyspace, or for a value that never expires', async () => {
    expiring();
    await cluster.settle(kv.keyspace(name).touch('a', { ttlMs: 0 }));
    await cluster.settle(kv.keyspace(name).touch('a', { ttlMs: 5000 }));
    await cluster.settle(kv.keyspace(`${name}-expiring`).touch('a'));
    serve('1');
    await cluster.settle(kv.keyspace(name).touch('a'));
    expect(cluster.warnings).toEqual([]);
  });
});
