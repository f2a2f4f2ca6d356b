import { beforeEach, describe, expect, it } from 'vitest';
import { FakeCluster } from '../../testing/fake-cluster.ts';
import { createClientWith, type KvClient } from '../api/client.ts';

let cluster: FakeCluster;
let kv: KvClient;

beforeEach(() => {
  cluster = new FakeCluster();
  kv = createClientWith(cluster.ports, 'kv://127.0.0.1:7400');
});

describe('a client that has not connected', () => {
  it('dials nothing, has no topology, and can be closed', async () => {
    expect(() => kv.cluster).toThrow(expect.objectContaining({ code: 'NOT_READY' }));
    await kv.close();
    expect((await cluster.failure(kv.keyspace().get('key'))).code).toBe('CLOSED');
    expect((await cluster.failure(kv.keyspace().watch('key').next())).code).toBe('CLOSED');
    expect(cluster.dials).toEqual([]);
  });

  it('connects once for all its first calls, and keeps the order of their writes', async () => {
    const written = await cluster.settle(Promise.all([1, 2, 3].map((value) => kv.keyspace().set('key', value))));
    const versions = written.map(({ version }) => version);
    expect(versions).toEqual(versions.toSorted());
    expect(cluster.nodes.flatMap((node) => node.got('topology-request'))).toHaveLength(1);
    expect(kv.cluster.members).toHaveLength(3);
  });

  it('lists keyspaces as its first call', async () => {
    expect(await cluster.settle(kv.keyspaces.list())).toMatchObject([{ name: 'default' }]);
  });

  it('retries until the deadline of a call, reports the cause, and connects for the next call', async () => {
    cluster.stop(cluster.node(0));
    for (const write of [() => kv.keyspace().set('key', 1), () => kv.keyspaces.create('new')]) {
      expect(await cluster.failure(write())).toMatchObject({
        ...{ code: 'UNREACHABLE', outcome: 'rejected' },
        message: 'no node answered at 127.0.0.1:7400 (connection refused): is it running?',
      });
    }
    expect(cluster.dials.length).toBeLessThan(45);
    cluster.time.set(2000, () => (cluster.node(0).isUp = true));
    expect((await cluster.settle(kv.keyspace().set('key', 1))).outcome).toBe('applied');
  });

  it.each(['kv://127.0.0.1:7400,127.0.0.1:7401?timeout=500ms', 'ws://a,ws://b'])(
    'reaches the second address of %s in time if the first is silent',
    async (target) => {
      cluster.node(0).isDumb = true;
      cluster.route = () => cluster.node(cluster.dials.length > 1 ? 1 : 0);
      const client = createClientWith(cluster.ports, target);
      expect(await cluster.settle(client.keyspaces.list())).toMatchObject([{ name: 'default' }]);
    },
  );

  it('keeps the order of writes that are made before, during and after its connection', async () => {
    cluster.stop(cluster.node(0));
    cluster.time.set(700, () => (cluster.node(0).isUp = true));
    const writes: Promise<{ version: string }>[] = [];
    for (let atMs = 0; atMs < 2000; atMs += 50)
      cluster.time.set(atMs, () => writes.push(kv.keyspace().set('key', atMs)));
    await cluster.settle(new Promise<void>((resolve) => cluster.time.set(2000, resolve)));
    const versions = (await cluster.settle(Promise.all(writes))).map(({ version }) => version);
    expect(versions).toEqual(versions.toSorted());
  });

  it('stops dialling if it is closed between two attempts', async () => {
    cluster.stop(cluster.node(0));
    cluster.time.set(100, () => void kv.close());
    expect(await cluster.failure(kv.keyspace().set('key', 1))).toMatchObject({ code: 'CLOSED', outcome: 'rejected' });
    expect(cluster.dials).toHaveLength(1);
  });

  it('does not try again if its token is refused', async () => {
    cluster.tokens = new Set(['another']);
    expect((await cluster.failure(kv.keyspace().get('key'))).code).toBe('UNAUTHENTICATED');
    expect(cluster.dials).toHaveLength(1);
  });

  it('ends a call to a silent node at its timeout, its abort, or close()', async () => {
    cluster.node(0).isDumb = true;
    const late = await cluster.failure(kv.keyspace().get('key', { timeoutMs: 100 }));
    expect(late).toMatchObject({ code: 'TIMEOUT', message: 'no node answered within 100 ms at 127.0.0.1:7400' });
    const stop = new AbortController();
    cluster.time.set(10, () => stop.abort());
    expect((await cluster.failure(kv.keyspace().get('key', { signal: stop.signal }))).code).toBe('ABORTED');
    cluster.time.set(10, () => void kv.close());
    expect((await cluster.failure(kv.keyspace().get('key'))).code).toBe('CLOSED');
  });
});
