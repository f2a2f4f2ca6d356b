import { beforeEach, expect, it } from 'vitest';
import { FakeCluster, type FakeNode } from '../../testing/fake-cluster.ts';

const key = Uint8Array.of(0x6b);

let cluster: FakeCluster;
/** The nodes that can read the key. */
let readers: Set<FakeNode>;
let first: FakeNode;

const polled = () => cluster.nodes.filter((node) => node.got('changes').length > 0);
const elapse = (ms: number) => cluster.settle(new Promise<void>((resume) => cluster.time.set(ms, resume)));

beforeEach(async () => {
  cluster = new FakeCluster(5);
  readers = new Set();
  const kv = await cluster.connect();
  for (const node of cluster.nodes) node.worksForMs = 1000;
  cluster.everywhere((message, node) => {
    const stalled = !readers.has(node);
    const reply = { watcher: 1, sent: 1, states: [], stalled };
    if (message.type === 'changes') {
      const isNamed = stalled && message.wantsUnreadable === true;
      return { type: 'changes-reply', ...reply, cursor: Uint8Array.of(1), ...(isNamed && { unreadable: key }) };
    }
    const states = stalled ? [] : [{ key, values: [], receipt: cluster.receipt(2, 2) }];
    return { type: 'watch-reply', ...reply, states, refused: [] };
  });
  void kv
    .keyspace()
    .changes()
    .next()
    .catch(() => undefined);
  await elapse(500);
  first = polled()[0]!;
});

it('changes() stays at its node while no node can read a key, and when all nodes can read it again', async () => {
  await elapse(60_000);
  expect(cluster.nodes.filter((node) => node.got('watch').length === 0)).toEqual([first]);
  for (const node of cluster.nodes) if (node !== first) readers.add(node);
  // The next probe succeeds before the feed's own node has read the key again.
  await elapse(2500);
  readers.add(first);
  await elapse(30_000);
  expect(polled()).toEqual([first]);
});

it('changes() moves to the node that can read the key', async () => {
  const better = cluster.nodes.findLast((node) => node !== first)!;
  readers.add(better);
  await elapse(30_000);
  expect(new Set(polled())).toEqual(new Set([first, better]));
});
