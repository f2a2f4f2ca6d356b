import type { Message, TopologyKeyspace } from '@kv/wire';
import { beforeEach, describe, expect, it } from 'vitest';
import { refuse } from '../../testing/fake-answers.ts';
import { type Behaviour, FakeCluster, type FakeNode } from '../../testing/fake-cluster.ts';
import type { KvClient } from '../api/client.ts';
import type { Keyspace } from '../api/keyspace.ts';

let cluster: FakeCluster;
let kv: KvClient;
let orders: Keyspace;
let serve: Behaviour;

beforeEach(async () => {
  cluster = new FakeCluster();
  serve = cluster.node(0).behaviour;
  renew(2);
  kv = await cluster.connect();
  orders = kv.keyspace('orders');
});

/** Drops the keyspace, and creates it again with this id unless the id is undefined. */
function renew(id: number | undefined, more: Partial<TopologyKeyspace> = {}): void {
  const [first] = cluster.topology().keyspaces;
  cluster.epoch += 1;
  cluster.further.length = 0;
  if (id !== undefined) cluster.further.push({ ...first!, id, name: 'orders', ...more });
  const known = new Set([1, id]);
  cluster.everywhere((message, node) => {
    const asked = node.received.at(-1)?.header.keyspaceId ?? 0;
    return (known.has(asked) ? answer : refuse('UNKNOWN_KEYSPACE'))(message, node);
  });
}

/** Creates the keyspace again. Only the node that gets the next request knows the new topology, and it answers later than the others. */
function renewAtFirstNode(): void {
  const staleTopology = cluster.topology();
  renew(3);
  const { behaviour } = cluster.node(0);
  for (const node of cluster.nodes) node.staleTopology = staleTopology;
  cluster.everywhere((message, node) => {
    Object.assign(node, { staleTopology: undefined, worksForMs: 20 });
    cluster.everywhere(behaviour);
    return behaviour(message, node);
  });
}

function answer(message: Message, node: FakeNode): Message | 'silence' | 'break' {
  const receipt = cluster.receipt(2, 2);
  switch (message.type) {
    case 'scan':
      return { type: 'scan-reply', entries: [] };
    case 'get-siblings':
      return { type: 'siblings', siblings: [], receipt };
    case 'watch': {
      const states = message.add.map((key) => ({ key, values: [], receipt }));
      return { type: 'watch-reply', watcher: 1, sent: 1, states, refused: [], stalled: false };
    }
    case 'change':
      return { type: 'change-reply', outcome: 'applied', version: message.operation!, receipt };
    default:
      return serve(message, node);
  }
}

/** The ids of the keyspaces that requests asked for, in the order of the nodes. */
function askedIds(): number[] {
  return cluster.nodes.flatMap(({ received }) =>
    received.filter(({ message }) => message.type !== 'topology-request').map(({ header }) => header.keyspaceId),
  );
}

const strong = { mode: 'strong', sloppy: false } as const;
const calls: readonly [string, Partial<TopologyKeyspace>, () => Promise<unknown>][] = [
  ['get', {}, () => orders.get('a')],
  ['get', { conflict: 'siblings' }, () => orders.get('a')],
  ['get', strong, () => orders.get('a')],
  ['getSiblings', { conflict: 'siblings' }, () => orders.getSiblings('a')],
  ['scanPage', {}, () => orders.scanPage()],
  ['set', {}, () => orders.set('a', 1)],
  ['set', { conflict: 'siblings' }, () => orders.set('a', 1)],
  ['set', strong, () => orders.set('a', 1)],
  ['delete', {}, () => orders.delete('a')],
  ['update', strong, () => orders.update('a', () => 1)],
  ['update', { conflict: 'siblings' }, () => orders.update('a', () => 1)],
];

describe('a keyspace that was dropped and created again', () => {
  it.each(calls)('is found by the call that used the old id: %s in a keyspace with %o', async (_, kind, call) => {
    renew(2, kind);
    await cluster.settle(kv.keyspaces.list());
    renew(3, kind);
    await cluster.settle(call());
    expect(new Set(askedIds())).toEqual(new Set([2, 3]));
    expect(askedIds().filter((id) => id === 2)).toHaveLength(1);
    expect(kv.cluster.epoch).toBe(cluster.epoch);
  });

  it('is used with its new settings', async () => {
    renew(3, { conflict: 'siblings' });
    expect(await cluster.settle(orders.getEntry('a'))).toMatchObject({ found: false });
    expect(cluster.nodes.flatMap((node) => node.got('get-siblings'))).toHaveLength(1);
    renew(4, strong);
    await cluster.settle(orders.set('a', 1));
    expect(cluster.nodes.flatMap((node) => node.got('change'))).toHaveLength(1);
  });

  it('receives the restarted write at once, although a later write to the same key still waits for its schema', async () => {
    const later = (value: unknown) =>
      new Promise<{ value: unknown }>((resolve) => cluster.time.set(1000, () => resolve({ value })));
    const validate = (value: unknown) => (value === 'later' ? later(value) : { value });
    const judged = kv.keyspace('orders', { schema: { '~standard': { version: 1, vendor: 'test', validate } } });
    renew(3);
    const startedAt = cluster.time.now;
    const first = judged.setMany([['a', 'now']]);
    const second = judged.set('a', 'later');
    expect(await cluster.settle(first)).toMatchObject([{ outcome: 'applied' }]);
    expect(cluster.time.now - startedAt).toBeLessThan(1000);
    expect((await cluster.settle(second)).outcome).toBe('applied');
    expect(new Set(askedIds())).toEqual(new Set([2, 3]));
  });

  it('is found by a call even if only the node that refused the call has the new topology', async () => {
    renewAtFirstNode();
    expect((await cluster.settle(orders.set('a', 1))).outcome).toBe('applied');
    expect(askedIds().sort()).toEqual([2, 3]);
  });

  it('is found by a watch, although all nodes report a stale topology for a while', async () => {
    const stale = cluster.topology();
    renew(3);
    for (const node of cluster.nodes) node.staleTopology = stale;
    cluster.time.set(2000, () => cluster.nodes.forEach((node) => (node.staleTopology = undefined)));
    expect(await cluster.settle(orders.watch('a').next())).toMatchObject({ value: { found: false } });
  });

  it('is looked up only once per call', async () => {
    renew(3);
    cluster.everywhere(refuse('UNKNOWN_KEYSPACE'));
    const error = await cluster.failure(orders.set('a', 1));
    expect(error).toMatchObject({ code: 'UNKNOWN_KEYSPACE', outcome: 'rejected', retryable: false });
    expect(error.message).toBe('there is no keyspace "orders" any more');
    expect(askedIds().sort()).toEqual([2, 3]);
  });

  it('does not get a write that the old keyspace may have applied', async () => {
    renew(3);
    let tries = 0;
    cluster.everywhere((message, node) => {
      tries += 1;
      return tries === 1 ? 'break' : refuse('UNKNOWN_KEYSPACE')(message, node);
    });
    expect(await cluster.failure(orders.set('a', 1))).toMatchObject({ code: 'WRITE_UNKNOWN', outcome: 'unknown' });
    expect(new Set(askedIds())).toEqual(new Set([2]));
  });

  it('is looked up only within the timeout of the call', async () => {
    renew(3);
    const startedAt = cluster.time.now;
    const refused = cluster.node(0).behaviour;
    cluster.everywhere((message, node) => {
      for (const other of cluster.nodes) cluster.time.set(1, () => (other.isDumb = true));
      return refused(message, node);
    });
    cluster.epoch -= 1;
    expect(await cluster.failure(orders.set('a', 1, { timeoutMs: 200 }))).toMatchObject({
      ...{ code: 'TIMEOUT', outcome: 'rejected' },
    });
    expect(cluster.time.now - startedAt).toBe(200);
  });
});

describe('a keyspace that was dropped', () => {
  it.each(calls.filter(([, kind]) => kind.mode === undefined))(
    'is named in the UNKNOWN_KEYSPACE error: %s in a keyspace with %o',
    async (_, kind, call) => {
      renew(2, kind);
      await cluster.settle(kv.keyspaces.list());
      renew(undefined);
      const error = await cluster.failure(call());
      expect(error).toMatchObject({ code: 'UNKNOWN_KEYSPACE', retryable: false });
      expect(error.message).toBe('there is no keyspace "orders"; the keyspaces are default');
    },
  );
});

describe('an error from the function of an update', () => {
  it('reaches the caller without a restart, even if it is UNKNOWN_KEYSPACE', async () => {
    renew(2, strong);
    await cluster.settle(kv.keyspaces.list());
    let times = 0;
    const error = await cluster.failure(
      orders.update('a', () => {
        times += 1;
        return kv.keyspace<number>('nowhere').get('a');
      }),
    );
    expect(error).toMatchObject({ code: 'UNKNOWN_KEYSPACE', message: expect.stringContaining('nowhere') as string });
    expect(times).toBe(1);
  });
});
