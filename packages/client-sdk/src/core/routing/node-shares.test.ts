import { beforeEach, describe, expect, it } from 'vitest';
import { found, refuse, writeReply } from '../../testing/fake-answers.ts';
import { type Behaviour, FakeCluster, type FakeNode } from '../../testing/fake-cluster.ts';
import type { KvClient } from '../api/client.ts';
import type { Keyspace } from '../api/keyspace.ts';
import type { CallOptions } from '../values/options.ts';
import { NodeShares } from './node-shares.ts';
import { maxBytesInFlight } from './send-queue.ts';

let cluster: FakeCluster;
let kv: KvClient;
let values: Keyspace;
let serve: Behaviour;
/** The first owner of the key `hot`. */
let hotNode: FakeNode;
/** Keys that have another first owner. */
let others: string[];

beforeEach(async () => {
  cluster = new FakeCluster(4);
  kv = await cluster.connect();
  values = kv.keyspace();
  const [read, written] = [found(cluster, 'text/plain', new Uint8Array(0)), writeReply(cluster, 'applied')];
  serve = (message, node) => (message.type === 'get' ? read : written)(message, node);
  const owners = new Map<string, FakeNode>();
  cluster.everywhere((message, node) => {
    if (message.type === 'put') owners.set(new TextDecoder().decode(message.key), node);
    return serve(message, node);
  });
  const keys = Array.from({ length: 40 }, (_, n) => `${n}`);
  for (const key of ['hot', ...keys]) await cluster.settle(values.set(key, 1));
  hotNode = owners.get('hot')!;
  others = keys.filter((key) => owners.get(key) !== hotNode);
  cluster.everywhere(serve);
});

const uses = {
  get: (key: string, options?: CallOptions) => values.get(key, options),
  set: (key: string, options?: CallOptions) => values.set(key, 1, options),
};

async function millisecondsOf(call: () => Promise<unknown>): Promise<number> {
  const startedAt = cluster.time.now;
  await cluster.settle(call());
  return cluster.time.now - startedAt;
}

/** Makes every node refuse the key `hot` as busy. */
function refuseHotKey(): void {
  cluster.everywhere((message, node) =>
    ('key' in message && message.key.length === 'hot'.length ? refuse('BUSY') : serve)(message, node),
  );
}

describe.each(['get', 'set'] as const)('NodeShares beside a backlog of %s for a hot key', (name) => {
  const use = uses[name];

  it('sends a burst to other nodes at once, although BUSY answers have lowered the shared send limit', async () => {
    const burst = () => Promise.all(others.map((key) => use(key)));
    for (let round = 0; round < 10; round++) await cluster.settle(burst());
    const calmMs = await millisecondsOf(burst);
    refuseHotKey();
    for (let n = 0; n < 1200; n++) use('hot').catch(() => undefined);
    await cluster.time.pass(2000);
    expect(await millisecondsOf(burst)).toBe(calmMs);
  });

  it('does not refuse calls to other nodes early', async () => {
    const options = { timeoutMs: 400 };
    refuseHotKey();
    const calls = [];
    for (let n = 0; n < 300; n++) {
      for (let hot = 0; hot < 3; hot++) use('hot', options).catch(() => undefined);
      calls.push(use(others[n % others.length]!, options).catch(() => 'failed'));
      await cluster.time.pass(3);
    }
    expect(await cluster.settle(Promise.all(calls))).not.toContain('failed');
  });
});

describe('NodeShares', () => {
  it('sends a value that is larger than a share while small writes to other nodes fill the common limit', async () => {
    const slow = new FakeCluster(24);
    slow.partitions = 128;
    const keyspace = (await slow.connect()).keyspace();
    slow.everywhere(writeReply(slow, 'applied'));
    // Late answers cut the common limit below the number of nodes.
    for (const node of slow.nodes) node.worksForMs = 1200;
    let isDone = false;
    const keepWriting = async (key: string): Promise<void> => {
      while (!isDone) await keyspace.set(key, 1).catch(() => undefined);
    };
    for (let n = 0; n < 100; n++) void keepWriting(`${n}`);
    await slow.time.pass(20_000);
    let outcome = 'waiting';
    void keyspace.set('large', new Uint8Array(200_000)).then((result) => (outcome = result.outcome));
    await slow.time.pass(30_000);
    isDone = true;
    expect(outcome).toBe('applied');
  });

  it('offers a large request to its unused share when a request to another node frees the bytes', () => {
    const topology = { info: { members: Array.from({ length: 24 }) }, nameAt: () => 'node' };
    const shares = new NodeShares(() => topology as never);
    const requestTo = (node: string, bytes: number) =>
      ({ request: { kind: 'write', bytes, to: { keyspaceId: 1, replicas: [node] } } }) as never;
    const [filling, large, wait] = [requestTo('a', maxBytesInFlight), requestTo('b', 1_000_000), {} as never];
    shares.count(filling, 1);
    shares.waits(large, wait);
    expect(shares.next(large)).toBeUndefined();
    shares.count(filling, -1);
    expect(shares.next(filling)).toBe(wait);
  });

  it('keeps large values within the common limit of bytes', async () => {
    const large = new Uint8Array(1_000_000);
    let sent = 0;
    cluster.everywhere((message) => ((sent += Number(message.type === 'put')), 'silence'));
    for (const key of [...others.slice(0, 12), 'hot']) values.set(key, large).catch(() => undefined);
    await cluster.time.pass(10);
    expect(sent).toBe(8);
  });

  it('keeps the writes of a key in call order when its first owner changes while they wait', async () => {
    hotNode.worksForMs = 20;
    const calls = Array.from({ length: 300 }, (_, n) => values.set('hot', n));
    await cluster.time.pass(1);
    hotNode.isFormer = true;
    cluster.epoch += 1;
    await cluster.settle(kv.keyspaces.list());
    expect(hotNode.got('put').length).toBeLessThan(200);
    calls.push(...Array.from({ length: 5 }, () => values.set('hot', 'later')));
    const versions = (await cluster.settle(Promise.all(calls))).map(({ version }) => version);
    expect(versions).toEqual(versions.toSorted());
  });
});
