/** Tests that the client neither sends needless hedges nor waits needlessly. */
import { beforeEach, expect, it } from 'vitest';
import { refuse } from '../../testing/fake-answers.ts';
import { type Behaviour, FakeCluster, type FakeNode } from '../../testing/fake-cluster.ts';
import type { Keyspace } from '../api/keyspace.ts';

let cluster: FakeCluster;
let values: Keyspace;
let strong: Keyspace;
let serve: Behaviour;

/** Connects a client that has used all nodes. */
async function start(roundTripMs: number): Promise<void> {
  cluster = new FakeCluster();
  cluster.further.push({ ...cluster.topology().keyspaces[0]!, id: 2, name: 'strong', mode: 'strong', sloppy: false });
  const usual = cluster.node(0).behaviour;
  serve = (message, node) =>
    message.type === 'change'
      ? { type: 'change-reply', outcome: 'applied', version: message.operation!, receipt: cluster.receipt(2, 2) }
      : usual(message, node);
  cluster.everywhere(serve);
  for (const node of cluster.nodes) node.worksForMs = roundTripMs - 2;
  const kv = await cluster.connect();
  [values, strong] = [kv.keyspace(), kv.keyspace('strong')];
  await getAll();
  // Drop new dials: a fake node would greet a new link at once, and that link would replace the slow link.
  cluster.route = () => 'dropped';
}

beforeEach(() => start(2));

const readMany = () => Promise.all(Array.from({ length: 12 }, (_, key) => values.get(`${key}`)));
const getAll = () => cluster.settle(readMany());

/** Returns a behaviour in which requests take `ms` but pings are answered at once, as at a node with a backlog. */
function queueFor(ms: number): Behaviour {
  return (message, node) => {
    const usualMs = node.worksForMs;
    node.worksForMs = ms;
    cluster.time.set(0, () => (node.worksForMs = usualMs));
    return serve(message, node);
  };
}

/** Returns the nodes that have got the request of a call, and the milliseconds that the call took. */
async function watch(call: () => Promise<unknown>): Promise<{ asked: FakeNode[]; ms: number }> {
  for (const node of cluster.nodes) node.received.length = 0;
  const startedAt = cluster.time.now;
  await cluster.settle(call());
  const ms = cluster.time.now - startedAt;
  return { asked: cluster.nodes.filter((node) => node.got('get').length + node.got('change').length > 0), ms };
}

const write = () => strong.set('a', 1);
const read = () => values.get('a');

it('a write that takes 200 ms at every node goes to only two nodes', async () => {
  cluster.everywhere(queueFor(200));
  expect((await watch(write)).asked).toHaveLength(2);
});

it('a page of a strong keyspace that takes 400 ms goes to only one node', async () => {
  const slowly = queueFor(400);
  serve = () => ({ type: 'scan-reply', entries: [] });
  cluster.everywhere(slowly);
  await cluster.settle(strong.scanPage());
  expect(cluster.nodes.flatMap((node) => node.got('scan'))).toHaveLength(1);
});

it('a write to nodes that are 100 ms away is sent once', async () => {
  await start(100);
  // These gets fill the hedge budget, so that a hedge would be allowed.
  for (let round = 0; round < 5; round++) await getAll();
  expect((await watch(write)).asked).toHaveLength(1);
});

it('a write of 120 ms is not hedged just after a read got BUSY', async () => {
  cluster.everywhere(refuse('BUSY'));
  await cluster.failure(values.get('b', { timeoutMs: 20 }));
  cluster.everywhere(queueFor(120));
  expect((await watch(write)).asked).toHaveLength(1);
});

it('a write stays at a slow node while the next node is equally slow, although the third node answers', async () => {
  const order: FakeNode[] = [];
  cluster.everywhere((message, node) => (order.push(node) < 3 ? refuse('NOT_READY') : serve)(message, node));
  await cluster.settle(write());
  const [first, next, third] = order as [FakeNode, FakeNode, FakeNode];
  cluster.everywhere((message, node) => (message.type === 'get' ? refuse('BUSY') : serve)(message, node));
  await cluster.failure(values.get('b', { timeoutMs: 20 }));
  cluster.everywhere(serve);
  first.worksForMs = next.worksForMs = 600;
  cluster.time.set(100, () => void readMany());
  await watch(write);
  expect([first, next, third].map((node) => node.got('change').length)).toEqual([1, 0, 0]);
});

/** Gives all nodes a queue for a while, and returns the node that the key `a` goes to. */
async function withQueues(ms: number): Promise<FakeNode> {
  cluster.everywhere(queueFor(ms));
  for (let round = 0; round < 3; round++) await getAll();
  const { asked } = await watch(read);
  expect(asked).toHaveLength(1);
  return asked[0]!;
}

it('a get is sent once if all nodes have a queue, and its node takes a little longer than before', async () => {
  await withQueues(60);
  await withQueues(70);
  cluster.everywhere(queueFor(90));
  expect((await watch(read)).asked).toHaveLength(1);
});

it('a get at a silent node hedges within 150 ms if the hedge budget allows, even if the next node has a queue', async () => {
  const first = await withQueues(40);
  first.behaviour = () => 'silence';
  expect((await watch(read)).ms).toBeLessThan(150);
});
