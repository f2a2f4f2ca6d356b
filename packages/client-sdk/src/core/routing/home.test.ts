// @module-tag thorough
import { beforeEach, describe, expect, it } from 'vitest';
import { FakeCluster, type FakeNode } from '../../testing/fake-cluster.ts';
import { type ConnectOptions, connectWith, type KvClient } from '../index.ts';

let cluster: FakeCluster;
let kv: KvClient;

const centres = ['witness', 'berlin', 'berlin', 'berlin', 'paris', 'paris', 'paris', 'rome', 'rome'];
const [berlin, paris] = ['127.0.0.1:7401', '127.0.0.1:7404'];
const nodesIn = (name: string): FakeNode[] => cluster.nodes.filter(({ dataCentre }) => dataCentre === name);
const questions = () =>
  cluster.nodes.flatMap((node) => node.got('topology-request')).filter(({ ifCaughtUp }) => ifCaughtUp);

beforeEach(() => {
  cluster = new FakeCluster(centres.length);
  for (const [index, node] of cluster.nodes.entries()) {
    node.dataCentre = centres[index];
    if (node.dataCentre === 'witness') node.weight = 0.01;
  }
});

async function connect(target: string | ConnectOptions): Promise<void> {
  kv = await cluster.settle(connectWith(cluster.ports, target));
}

/** Sends requests for 15 seconds, and returns the data centres that receive the last 20 requests. */
async function used(type: 'get' | 'changes' = 'get'): Promise<string> {
  const counts = () => cluster.nodes.map((node) => node.got(type).length);
  let before = counts();
  for (let key = 0; key < 60; key += 1) {
    if (key === 40) before = counts();
    await cluster.settle(kv.keyspace().get(`key ${key}`));
    await cluster.time.pass(250);
  }
  const nodes = cluster.nodes.filter((_, index) => counts()[index] !== before[index]);
  return [...new Set(nodes.map(({ dataCentre }) => dataCentre))].join();
}

function stop(name: string): void {
  for (const node of nodesIn(name)) cluster.stop(node);
}

function start(nodes: readonly FakeNode[], isCaughtUp: boolean): void {
  for (const node of nodes) Object.assign(node, { isUp: true, isCaughtUp });
}

function rename(from: string | undefined, to: string): void {
  for (const node of cluster.nodes) if (node.dataCentre === from) node.dataCentre = to;
  cluster.epoch += 1;
}

describe('the data centre of a client', () => {
  it.each([
    `kv://${berlin}?data-centre=paris`,
    `kv://${berlin}?timeout=1s&data-centre=paris`,
    `kv://${berlin}/?data-centre=paris&timeout=1s`,
    { nodes: [berlin], dataCentre: 'paris' },
    `kv://${paris},${berlin}`,
  ])('is paris for the target %j', async (target) => {
    await connect(target);
    expect([await used(), questions(), cluster.warnings]).toEqual(['paris', [], []]);
  });

  it.each([
    `kv://${berlin}?data-centre=`,
    `kv://${berlin}?data-centre=%`,
    'ws://a?data-centre=paris',
    { nodes: [berlin], dataCentre: 1 },
  ])('is refused with INVALID_TARGET in the target %j', async (target) => {
    await expect(connect(target as string)).rejects.toMatchObject({ code: 'INVALID_TARGET' });
  });

  it('is the data centre of its first node, with a warning, until the named data centre exists', async () => {
    await connect(`kv://${berlin}?data-centre=lyon`);
    expect([await used(), cluster.warnings[0]]).toEqual(['berlin', 'KV_UNKNOWN_DATA_CENTRE']);
    rename('paris', 'lyon');
    expect(await used()).toBe('lyon');
  });

  it.each(['', '?data-centre=paris'])('stays the same when it is renamed (%s)', async (query) => {
    await connect(`kv://${query ? berlin : paris}${query}`);
    rename('paris', 'lyon');
    expect(await used()).toBe('lyon');
  });

  it('stays the same when its nodes first get a data centre name', async () => {
    for (const node of nodesIn('paris')) node.dataCentre = undefined;
    await connect(`kv://${paris}`);
    rename(undefined, 'lyon');
    expect(await used()).toBe('lyon');
  });

  it.each([paris, 'alias:7400'])(
    'is the data centre of the first node %s once that data centre has started and caught up',
    async (first) => {
      const { route } = cluster;
      cluster.route = (address) => route(address === 'alias:7400' ? paris : address);
      stop('paris');
      await connect(`kv://${first},${berlin}`);
      expect(await used()).toBe('berlin');
      start(nodesIn('paris'), false);
      expect(await used()).toBe('berlin');
      start(nodesIn('paris'), true);
      expect(await used()).toBe('paris');
    },
  );
});

describe('a client whose data centre fails', () => {
  beforeEach(async () => {
    await connect(`kv://${paris}`);
    await used();
  });

  it('uses one other data centre at a time, and not the witness', async () => {
    stop('paris');
    expect(await used()).toBe('berlin');
    stop('berlin');
    expect(await used()).toBe('rome');
  });

  it('prefers a data centre of several nodes to a single node of full weight', async () => {
    cluster.node(0).weight = 1;
    await connect(`kv://${paris}`);
    stop('paris');
    expect(await used()).toBe('berlin');
  });

  it('returns home when a majority of the home nodes has caught up, including all nodes that answer', async () => {
    const [first, second, third] = nodesIn('paris') as [FakeNode, FakeNode, FakeNode];
    stop('paris');
    await used();
    start([first], true);
    expect(await used()).toBe('berlin');
    start([second, third], false);
    second.isCaughtUp = true;
    expect(await used()).toBe('berlin');
    cluster.stop(third);
    expect(await used()).toBe('paris');
    const asked = questions().length;
    await used();
    expect(questions()).toHaveLength(asked);
  });

  it('uses its own nodes before they have caught up, if no others answer', async () => {
    stop('paris');
    await used();
    start(nodesIn('paris'), false);
    for (const name of ['berlin', 'rome', 'witness']) stop(name);
    expect(await used()).toBe('paris');
  });

  it('moves its watches back to its own data centre', async () => {
    const usual = cluster.node(0).behaviour;
    const reply = { type: 'changes-reply', watcher: 1, sent: 1, states: [], stalled: false } as const;
    cluster.everywhere((message, node) => (message.type === 'changes' ? reply : usual(message, node)));
    for (const node of cluster.nodes) node.worksForMs = 20;
    stop('paris');
    void kv.keyspace().changes().next();
    expect(await used('changes')).toBe('berlin');
    start(nodesIn('paris'), true);
    expect(await used('changes')).toBe('paris');
  });
});

it('a watch at a local level moves away from a data centre that has only one live node, and moves back when the other nodes restart', async () => {
  cluster.keyspace = { readLevel: 'local-quorum' };
  await connect(`kv://${paris}`);
  const usual = cluster.node(0).behaviour;
  const [last, ...others] = nodesIn('paris');
  cluster.everywhere((message, node) => {
    const stalled = node === last && others.every(({ isUp }) => !isUp);
    const reply = { type: 'changes-reply', watcher: 1, sent: 1, states: [], stalled } as const;
    return message.type === 'changes' ? reply : usual(message, node);
  });
  for (const node of cluster.nodes) node.worksForMs = 20;
  for (const node of others) cluster.stop(node);
  void kv.keyspace().changes().next();
  expect(await used('changes')).not.toContain('paris');
  start(others, true);
  expect(await used('changes')).toBe('paris');
});

it('a client of a single data centre sends no catch-up requests after an outage', async () => {
  for (const node of cluster.nodes) node.dataCentre = 'paris';
  await connect(`kv://${paris}`);
  stop('paris');
  await cluster.failure(kv.keyspace().get('key'));
  start(cluster.nodes, false);
  expect([await used(), questions()]).toEqual(['paris', []]);
});
