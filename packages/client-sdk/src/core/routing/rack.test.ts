import { expect, it } from 'vitest';
import { refuse } from '../../testing/fake-answers.ts';
import { FakeCluster, type FakeNode } from '../../testing/fake-cluster.ts';
import { connectWith, type KvClient } from '../index.ts';

const keys = Array.from({ length: 24 }, (_, index) => `key ${index}`);

/** @param places `rack` or `centre/rack` for each node */
async function setUp(places: string, query: string) {
  const cluster = new FakeCluster(places.split(' ').length);
  for (const [index, place] of places.split(' ').entries()) {
    [cluster.node(index).rack, cluster.node(index).dataCentre] = place.split('/').reverse();
  }
  const [plain] = cluster.topology().keyspaces;
  cluster.further.push(
    { ...plain!, id: 2, name: 'strong', mode: 'strong', sloppy: false },
    { ...plain!, id: 3, name: 'siblings', conflict: 'siblings', sloppy: false },
  );
  const kv = await cluster.settle(connectWith(cluster.ports, `kv://127.0.0.1:7400${query}`));
  /** Makes the call for each key in turn, and returns the number of requests that each node gets. */
  const requestsOf = async (call: (key: string) => Promise<unknown>) => {
    const before = cluster.nodes.map(requestsAt);
    for (const key of keys) await cluster.settle(call(key).catch(() => undefined));
    return cluster.nodes.map((node, index) => requestsAt(node) - before[index]!);
  };
  return { cluster, kv, requestsOf, gets: () => requestsOf((key) => kv.keyspace().get(key)) };
}

const requestsAt = ({ received }: FakeNode) => received.filter(({ header }) => header.keyspaceId !== 0).length;

it.each<[string, (kv: KvClient, key: string) => Promise<unknown>]>([
  ['get', (kv, key) => kv.keyspace().get(key)],
  ['strong get', (kv, key) => kv.keyspace('strong').get(key)],
  ['get of siblings', (kv, key) => kv.keyspace('siblings').get(key)],
  ['atomic read', (kv, key) => kv.keyspace('strong').getMany([key], { atomic: true })],
  ['put', (kv, key) => kv.keyspace().set(key, 1)],
  ['delete', (kv, key) => kv.keyspace().delete(key)],
  ['scan', (kv, key) => kv.keyspace().scanPage({ prefix: `{${key}}` })],
  ['watch', (kv, key) => kv.keyspace().watch(key).next()],
  ['feed', (kv) => kv.keyspace().changes().next()],
])("each %s goes to the owner in the client's rack", async (_, call) => {
  const { cluster, kv, requestsOf } = await setUp('a b c', '?rack=b');
  cluster.everywhere(refuse('FORBIDDEN'));
  expect(await requestsOf((key) => call(kv, key))).toEqual([0, keys.length, 0]);
});

it.each(['strong', 'siblings'])('a write in the keyspace %s goes to the first owner, in any rack', async (name) => {
  const writesWith = async (query: string) => {
    const { cluster, kv, requestsOf } = await setUp('a b c', query);
    cluster.everywhere(refuse('FORBIDDEN'));
    return await requestsOf((key) => kv.keyspace(name).set(key, 1));
  };
  expect(await writesWith('?rack=b')).toEqual(await writesWith(''));
});

it.each(['?rack=z', '?rack='])('%s causes a warning, and changes no route', async (query) => {
  const [named, plain] = [await setUp('a b c', query), await setUp('a b c', '')];
  expect([named.cluster.warnings, plain.cluster.warnings]).toEqual([['KV_UNKNOWN_RACK'], []]);
  expect(await named.gets()).toEqual(await plain.gets());
});

it('a get goes to an owner elsewhere if the rack has none, and a scan stays in the rack', async () => {
  const { cluster, kv, gets, requestsOf } = await setUp('a b c d', '?rack=d');
  const counts = await gets();
  expect([counts[0]! > 0, counts[1], counts[2], counts[3]! > 0]).toEqual([true, 0, 0, true]);
  cluster.everywhere(refuse('FORBIDDEN'));
  expect(await requestsOf((key) => kv.keyspace().scanPage({ prefix: `{${key}}` }))).toEqual([0, 0, 0, keys.length]);
});

it("a rack of the same name in another data centre gets no requests, and does not hide the client's mistake", async () => {
  const { cluster, gets } = await setUp('east/a east/b west/c', '?rack=c');
  expect([(await gets())[2], cluster.warnings[0]]).toEqual([0, 'KV_UNKNOWN_RACK']);
});

it.each<[string, (cluster: FakeCluster, node: FakeNode) => void]>([
  ['down', (cluster, node) => cluster.stop(node)],
  ['slow from its first get', (_, node) => void (node.worksForMs = 30)],
  ['frozen', (_, node) => void (node.isDumb = true)],
])("gets avoid the rack's owner while it is %s, and return afterwards", async (_, harm) => {
  const { cluster, kv, gets } = await setUp('a b c', '?rack=a');
  const owner = cluster.node(0);
  harm(cluster, owner);
  for (const key of keys) await cluster.settle(kv.keyspace().get(key));
  expect((await gets())[0]).toBeLessThan(3);
  Object.assign(owner, { isUp: true, isDumb: false, worksForMs: 0 });
  for (let round = 0; round < 4; round += 1) {
    await cluster.time.pass(6000);
    await gets();
  }
  expect(await gets()).toEqual([keys.length, 0, 0]);
});

/** Returns a client in rack `a` whose gets have so far all gone to the owner there. */
async function setUpForBurst() {
  const { cluster, kv, gets } = await setUp('a b c', '?rack=a');
  const burst = () => Promise.all(Array.from({ length: 60 }, (_, index) => kv.keyspace().get(`key ${index}`)));
  const elsewhere = () => requestsAt(cluster.node(1)) + requestsAt(cluster.node(2));
  for (let round = 0; round < 4; round += 1) await gets();
  return { cluster, burst, elsewhere };
}

it('only a few gets of a burst hedge to other racks while no node answers', async () => {
  const { cluster, burst, elsewhere } = await setUpForBurst();
  const before = elsewhere();
  cluster.everywhere(() => 'silence');
  burst().catch(() => undefined);
  await cluster.time.pass(50);
  expect(elsewhere() - before).toBeGreaterThan(0);
  expect(elsewhere() - before).toBeLessThan(15);
});

it("all gets of a burst hedge to other racks if the rack's owner has frozen", async () => {
  const { cluster, burst } = await setUpForBurst();
  cluster.node(0).isDumb = true;
  let isAnswered = false;
  void burst().then(() => (isAnswered = true));
  await cluster.time.pass(30);
  expect(isAnswered).toBe(true);
});

it('a watch returns to the rack when the node there has restarted', async () => {
  const { cluster, kv } = await setUp('a b c', '?rack=b');
  for (const node of cluster.nodes) node.worksForMs = 200;
  cluster.everywhere(() => ({ type: 'watch-reply', watcher: 1, sent: 0, states: [], refused: [], stalled: false }));
  const polled = async (ms: number) => {
    const before = cluster.nodes.map(requestsAt);
    await cluster.time.pass(ms);
    return cluster.nodes.filter((node, index) => requestsAt(node) > before[index]!).map(({ rack }) => rack);
  };
  const watching = kv
    .keyspace()
    .watch('a')
    .next()
    .catch(() => undefined);
  expect(await polled(3000)).toEqual(['b']);
  cluster.stop(cluster.node(1));
  expect(await polled(30_000)).toHaveLength(1);
  cluster.node(1).isUp = true;
  await polled(10_000);
  expect(await polled(3000)).toEqual(['b']);
  await kv.close();
  await cluster.settle(watching);
});

it('a running client follows its rack through two renamings, until a node has its name again', async () => {
  const { cluster, gets } = await setUp('a b c', '?rack=b');
  const getsAfter = async (node: number, rack: string) => {
    cluster.node(node).rack = rack;
    cluster.epoch += 1;
    // The client limits how often it fetches the topology.
    await cluster.time.pass(5000);
    await gets();
    return gets();
  };
  expect(await getsAfter(1, 'zone-b')).toEqual([0, keys.length, 0]);
  expect(cluster.warnings).toEqual(['KV_UNKNOWN_RACK']);
  expect(await getsAfter(1, 'west-b')).toEqual([0, keys.length, 0]);
  expect(await getsAfter(2, 'b')).toEqual([0, 0, keys.length]);
});
