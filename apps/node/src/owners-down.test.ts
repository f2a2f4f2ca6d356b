// @module-tag thorough
/** While the only owner of a key is down, no interface reports the key as absent, and sloppy writes still succeed. */
import { connect, type KvClient } from '@kv/client-sdk';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { send } from './testing/raw-http.ts';
import { RespClient } from './testing/resp-client.ts';
import { eventually, memberId, TestCluster } from './testing/test-cluster.ts';

let cluster: TestCluster;
let kv: KvClient;
/** Keys of the stopped node. */
let keys: string[];
const failure = { code: 'TOO_FEW_REPLICAS' };

beforeAll(async () => {
  const keyspaces = [{ id: 2, name: 'carts', replicas: 1, conflict: 'siblings' }] as const;
  cluster = await TestCluster.start({ replicas: 1, keyspaces, redisDatabases: '0=default' });
  kv = await connect({ nodes: [`127.0.0.1:${cluster.ports[0]}`] });
  const { member } = cluster.node(0);
  const { topology } = member;
  const isOfLast = (key: string): boolean =>
    topology.owners(topology.keyspace('default')!, topology.partitionOf(Buffer.from(key)))[0] === memberId(2);
  keys = Array.from({ length: 100 }, (_, number) => `k${number}`)
    .filter(isOfLast)
    .slice(0, 4);
  for (const name of ['default', 'carts']) for (const key of keys) await kv.keyspace(name).set(key, 'stored');
  await cluster.stopNode(2);
  await eventually(() => [0, 1].every((at) => cluster.node(at).member.members.some(({ state }) => state === 'down')));
});
afterAll(async () => {
  await kv.close();
  await cluster.close();
});

it('while the only owner of a key is down, SDK reads fail with TOO_FEW_REPLICAS until the key is written again', async () => {
  const [store, key] = [kv.keyspace('default'), keys[0]!];
  const scan = async () => {
    for await (const _ of store.scan({ prefix: key }));
  };
  const reads = [store.get(key), store.has(key), scan(), kv.keyspace('carts').getSiblings(key)];
  await Promise.all(reads.map((read) => expect(read).rejects.toMatchObject(failure)));
  expect(await store.getMany([key])).toMatchObject([{ ok: false, error: failure }]);
  await store.set(key, 'later');
  expect(await store.get(key)).toBe('later');
});

it('HTTP answers 503 to a GET, a HEAD and a get in a batch', async () => {
  const [port, key] = [cluster.ports[0]!, keys[1]!];
  for (const method of ['GET', 'HEAD'])
    expect((await send({ port, method, path: `/v1/keyspaces/default/keys/${key}` })).status).toBe(503);
  const body = JSON.stringify({ operations: [{ type: 'get', key }] });
  const batch = await send({ port, method: 'POST', path: '/v1/keyspaces/default/batch', body });
  expect(JSON.parse(batch.body.toString())).toMatchObject({ results: [{ status: 503, problem: failure }] });
});

it('Redis reads fail, and the writes behind them in a pipeline succeed', async () => {
  using client = new RespClient(cluster.redisPorts[0]!);
  const [, , read, deleted] = keys;
  const failed: unknown = expect.stringMatching(/^-TRYAGAIN/);
  expect(await client.run(`MGET ${read} ${deleted}`, `DEL ${deleted}`)).toEqual([failed, ':1']);
  const replies = await client.run(`EXISTS ${read}`, `GET ${read}`, `SET ${read} later`, `GET ${read}`);
  expect(replies).toEqual([failed, failed, '+OK', '$later']);
});
