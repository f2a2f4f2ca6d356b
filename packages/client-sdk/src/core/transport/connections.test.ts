import { beforeEach, describe, expect, it } from 'vitest';
import { FakeCluster } from '../../testing/fake-cluster.ts';
import { connectWith, type KvClient } from '../api/client.ts';

let cluster: FakeCluster;

function start(nodes: number): void {
  cluster = new FakeCluster(nodes);
  const [first] = cluster.topology().keyspaces;
  cluster.further.push({ ...first!, id: 2, name: 'carts', conflict: 'siblings', sloppy: false });
}

beforeEach(() => start(3));

/** The virtual milliseconds that a call takes. */
async function timeOf(call: () => Promise<unknown>): Promise<number> {
  const from = cluster.time.now;
  await cluster.settle(call());
  return cluster.time.now - from;
}

async function useAllNodes(kv: KvClient): Promise<void> {
  for (let key = 0; key < 40; key += 1) await cluster.settle(kv.keyspace().get(`${key}`));
}

const calls: [string, (kv: KvClient) => Promise<unknown>][] = [
  ['get', (kv) => kv.keyspace().get('a')],
  ['set', (kv) => kv.keyspace().set('a', 1)],
  ['set beside siblings', (kv) => kv.keyspace('carts').set('a', 1)],
  ['list', (kv) => kv.keyspaces.list()],
];

describe('links that died silently', () => {
  describe.each([1, 8])('to %i nodes', (nodes) => {
    it.each(calls)('are replaced within the first %s', async (_, call) => {
      start(nodes);
      const kv = await cluster.connect();
      await useAllNodes(kv);
      cluster.forgetLinks();
      expect(await timeOf(() => call(kv))).toBeLessThan(400);
    });
  });

  it('are not confused with a slow request', async () => {
    start(1);
    const kv = await cluster.connect();
    cluster.node(0).worksForMs = 3000;
    cluster.time.set(10, () => (cluster.node(0).worksForMs = 0));
    await cluster.settle(kv.keyspace().set('a', 1));
    expect([cluster.dials.length, cluster.node(0).got('put').length]).toEqual([1, 1]);
  });

  it('are not confused with a slow link on which the ping waits behind a large value', async () => {
    start(1);
    const kv = await cluster.connect();
    cluster.node(0).worksForMs = 900;
    await cluster.settle(kv.keyspace().set('a', new Uint8Array(1e6)));
    expect([cluster.dials.length, cluster.node(0).got('put').length]).toEqual([1, 1]);
  });

  it('are not replaced twice in a row, so that a write gets through a very slow link', async () => {
    start(1);
    const kv = await cluster.connect();
    cluster.node(0).worksForMs = 2000;
    await cluster.settle(kv.keyspace().set('a', 1));
    expect(cluster.dials).toHaveLength(2);
  });

  it('leave no timer behind if the client is closed while it checks them', async () => {
    const kv = await cluster.connect();
    await useAllNodes(kv);
    cluster.forgetLinks();
    const failed = kv
      .keyspace()
      .get('a')
      .catch(() => undefined);
    await cluster.time.pass(100);
    await kv.close();
    await cluster.settle(failed);
    const dials = cluster.dials.length;
    await cluster.time.pass(10_000);
    expect(cluster.dials).toHaveLength(dials);
  });
});

describe('a node that stays unavailable', () => {
  const freeze = (): void => void (cluster.node(0).isDumb = true);
  const powerOff = (): void => {
    cluster.stop(cluster.node(0));
    cluster.route = (address) => cluster.nodes.find((node) => node.isUp && node.address === address) ?? 'dropped';
  };

  it.each([
    ['frozen', freeze],
    ['switched off', powerOff],
  ])('delays no further call while it is %s, and is used again when it is back', async (_, leave) => {
    const kv = await cluster.connect();
    await useAllNodes(kv);
    leave();
    await useAllNodes(kv);
    const getAll = () => Promise.all(Array.from({ length: 40 }, (_, key) => kv.keyspace().get(`${key}`)));
    for (let second = 0; second < 12; second += 1) {
      await cluster.time.pass(1000);
      expect(await timeOf(getAll)).toBeLessThan(75);
    }
    Object.assign(cluster.node(0), { isUp: true, isDumb: false });
    cluster.node(0).received.length = 0;
    for (let second = 0; second < 7; second += 1) {
      await cluster.time.pass(1000);
      await useAllNodes(kv);
    }
    expect(cluster.node(0).got('get').length).toBeGreaterThan(0);
  });
});

it('a frozen node gets no sibling write until it answers a ping', async () => {
  const kv = await cluster.connect();
  await useAllNodes(kv);
  cluster.node(0).isDumb = true;
  await useAllNodes(kv);
  for (let second = 0; second < 12; second += 1) {
    await cluster.time.pass(1000);
    const writes = () => Promise.all(Array.from({ length: 9 }, (_, key) => kv.keyspace('carts').set(`${key}`, 1)));
    expect(await timeOf(writes)).toBeLessThan(75);
  }
});

it('an address that was never reached is dialled with growing pauses', async () => {
  cluster.stop(cluster.node(1));
  const kv = await cluster.connect();
  for (let key = 0; key < 100; key += 1) {
    await cluster.settle(kv.keyspace().get(`${key}`));
    await cluster.time.pass(100);
  }
  expect(cluster.dials.filter((address) => address === cluster.node(1).address).length).toBeLessThan(8);
});

describe.each(['dropped', undefined] as const)('a tunnel, while dials to other addresses are %s', (others) => {
  const tunnel = '127.0.0.1:9000';
  let kv: KvClient;

  beforeEach(async () => {
    start(8);
    cluster.route = (address) => (address === tunnel ? cluster.node(0) : others);
    kv = await cluster.settle(connectWith(cluster.ports, { nodes: [tunnel] }));
  });

  it.each(calls)('carries %s, and only the first call is delayed', async (_, call) => {
    expect(await timeOf(() => call(kv))).toBeLessThan(100);
    for (let second = 0; second < 20; second += 1) {
      expect(await timeOf(() => call(kv))).toBeLessThan(5);
      expect(await timeOf(() => kv.keyspace('carts').set(`${second}`, 1))).toBeLessThan(100);
      await cluster.time.pass(1000);
    }
  });

  it('reports that a keyspace does not exist', async () => {
    const from = cluster.time.now;
    expect((await cluster.failure(kv.keyspace('none').get('a'))).code).toBe('UNKNOWN_KEYSPACE');
    expect(cluster.time.now - from).toBeLessThan(300);
  });

  it('reports that a keyspace does not exist, even if the node checks access rights', async () => {
    cluster.node(0).checksRights = true;
    expect((await cluster.failure(kv.keyspace('none').get('a'))).code).toBe('UNKNOWN_KEYSPACE');
  });

  it('is used again at once after it was cut', async () => {
    await useAllNodes(kv);
    cluster.stop(cluster.node(0));
    cluster.node(0).isUp = true;
    expect(await timeOf(() => kv.keyspace().get('a'))).toBeLessThan(100);
  });

  it('never carries a sibling write twice', async () => {
    cluster.node(0).behaviour = () => 'break';
    expect((await cluster.failure(kv.keyspace('carts').set('a', 1))).code).toBe('WRITE_UNKNOWN');
    expect(
      cluster
        .node(0)
        .got('put-sibling')
        .map(({ version }) => version),
    ).toEqual([undefined]);
  });

  it('is no longer used once the members are directly reachable', async () => {
    await useAllNodes(kv);
    cluster.route = (address) => cluster.nodes.find((node) => node.address === address);
    await cluster.time.pass(5000);
    await useAllNodes(kv);
    expect(cluster.nodes.filter((node) => node.got('get').length > 0).length).toBeGreaterThan(4);
  });
});

describe('connect with a timeout', () => {
  const connect = (timeoutMs: number, nodes = ['127.0.0.1:7400']) => connectWith(cluster.ports, { nodes, timeoutMs });

  it('waits for a cluster that is still starting', async () => {
    cluster.stop(cluster.node(0));
    cluster.time.set(8000, () => (cluster.node(0).isUp = true));
    expect(await timeOf(() => connect(10_000))).toBeLessThan(8300);
  });

  it('waits for a hello that takes long', async () => {
    cluster.node(0).isDumb = true;
    cluster.time.set(6000, () => cluster.greet(cluster.node(0)));
    await cluster.settle(connect(10_000));
    expect(cluster.dials).toHaveLength(1);
  });

  it.each(['dropped', undefined] as const)('gives up at the timeout if dials are %s', async (way) => {
    cluster.route = () => way;
    const error = await cluster.failure(connect(1500));
    expect(error).toMatchObject({ code: 'UNREACHABLE', message: expect.stringContaining('within 1500 ms') as string });
    expect(cluster.time.now).toBe(1500);
  });

  it('does not spend the whole timeout on a silent address', async () => {
    cluster.node(0).isDumb = true;
    expect(await timeOf(() => connect(100, ['127.0.0.1:7400', '127.0.0.1:7401']))).toBeLessThan(600);
  });

  it('fails at once if the nodes refuse the credentials', async () => {
    cluster.tokens = new Set(['kv_abcdefgh_1']);
    expect((await cluster.failure(connect(60_000))).code).toBe('UNAUTHENTICATED');
    expect(cluster.time.now).toBeLessThan(10);
  });
});

describe.each(['id', 'founding'])('a cluster that was bootstrapped again, with another %s', (mark) => {
  let kv: KvClient;
  const makeAnew = (index: number): void => {
    const node = cluster.node(index);
    cluster.stop(node);
    node.isUp = true;
    if (mark === 'id') node.clusterId = '22222222-2222-4222-8222-222222222222';
    else node.founding = new Uint8Array(16).fill(2);
  };

  beforeEach(async () => {
    for (const node of cluster.nodes) node.founding = new Uint8Array(16).fill(1);
    kv = await cluster.connect();
    await useAllNodes(kv);
  });

  it.each([...calls, ['get in a new keyspace', (its: KvClient) => its.keyspace('new').get('a')] as const])(
    'makes %s fail at once with the non-retryable CLUSTER_REPLACED',
    async (_, call) => {
      for (const node of cluster.nodes) cluster.stop(node);
      makeAnew(0);
      await cluster.time.pass(10);
      const from = cluster.time.now;
      expect(await cluster.failure(call(kv))).toMatchObject({ code: 'CLUSTER_REPLACED', retryable: false });
      expect(cluster.time.now - from).toBeLessThan(100);
    },
  );

  it('is ignored while a node of the original cluster answers', async () => {
    makeAnew(0);
    cluster.node(0).received.length = 0;
    await useAllNodes(kv);
    expect(cluster.node(0).received).toEqual([]);
  });
});
