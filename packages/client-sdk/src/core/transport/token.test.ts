/** Tests a client whose token is replaced or revoked while it is connected. */
import { beforeEach, describe, expect, it } from 'vitest';
import { refuse } from '../../testing/fake-answers.ts';
import { FakeCluster } from '../../testing/fake-cluster.ts';
import { connectWith, type KvClient } from '../api/client.ts';
import type { Keyspace } from '../api/keyspace.ts';

const [first, second] = ['kv_abcdefgh_1', 'kv_abcdefgh_2'];

let cluster: FakeCluster;
let token: string;
let kv: KvClient;
let values: Keyspace;
let lost: string[];

beforeEach(async () => {
  cluster = new FakeCluster();
  token = first;
  cluster.tokens = new Set([first]);
  kv = await connect();
  values = kv.keyspace();
  lost = [];
  kv.observe({ nodeLost: ({ address }) => void lost.push(address) });
  // Opens connections to all nodes.
  for (let key = 0; key < 10; key += 1) await cluster.settle(values.set(`${key}`, key));
});

function connect(): Promise<KvClient> {
  return cluster.settle(connectWith(cluster.ports, { nodes: ['127.0.0.1:7400'], token: () => token }));
}

describe('a token', () => {
  it('can be replaced while calls are in flight, and no call fails', async () => {
    token = second;
    cluster.tokens = new Set([first, second]);
    await cluster.settle(values.set('a', 1));
    const calls = Array.from({ length: 50 }, (_, key) => values.set(`${key}`, key));
    cluster.tokens = new Set([second]);
    const results = await cluster.settle(Promise.all(calls));
    expect(new Set(results.map(({ outcome }) => outcome))).toEqual(new Set(['applied']));
    expect(lost).toEqual([]);
    await cluster.settle(values.set('a', 1));
    await kv.close();
    await cluster.time.pass(10_000);
    expect(cluster.time.pending).toBe(0);
  });

  it('makes calls fail soon with UNAUTHENTICATED once it is revoked', async () => {
    cluster.tokens = new Set();
    const startedAt = cluster.time.now;
    for (const call of [values.set('a', 1), values.set('b', 1)]) {
      expect(await cluster.failure(call)).toMatchObject({
        code: 'UNAUTHENTICATED',
        outcome: 'rejected',
        retryable: false,
        message: expect.stringContaining('the token is not valid') as string,
      });
    }
    expect(cluster.time.now - startedAt).toBeLessThan(500);
  });

  it('works at the other nodes if one node does not know it yet', async () => {
    cluster.node(1).isBehind = true;
    cluster.stop(cluster.node(1));
    cluster.node(1).isUp = true;
    await cluster.time.pass(2000);
    for (let key = 0; key < 10; key += 1) await cluster.settle(values.set(`${key}`, key));
  });

  it('makes connect fail with the address and the reason if it is invalid', async () => {
    token = second;
    await expect(connect()).rejects.toMatchObject({
      code: 'UNAUTHENTICATED',
      message: 'no node accepted this client at 127.0.0.1:7400 (the node refused: the token is not valid)',
    });
  });

  it('is not sent to another machine without TLS', async () => {
    const elsewhere = cluster.node(1);
    elsewhere.address = '10.0.0.2:7400';
    elsewhere.received.length = 0;
    const other = (await connect()).keyspace();
    for (let key = 0; key < 10; key += 1) await cluster.settle(other.set(`${key}`, key));
    expect(cluster.dials).toContain(elsewhere.address);
    expect(elsewhere.received).toEqual([]);
  });

  it('makes a call fail with FORBIDDEN, without a retry, if it lacks the permission', async () => {
    cluster.everywhere(refuse('FORBIDDEN'));
    const before = cluster.nodes.flatMap((node) => node.got('put')).length;
    expect(await cluster.failure(values.set('a', 1))).toMatchObject({ code: 'FORBIDDEN', outcome: 'rejected' });
    expect(cluster.nodes.flatMap((node) => node.got('put'))).toHaveLength(before + 1);
  });
});
