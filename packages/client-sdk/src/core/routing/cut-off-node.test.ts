/** Tests a node that answers this client, but is cut off from the replicas of some keys. */
import { expect, it } from 'vitest';
import { writeReply } from '../../testing/fake-answers.ts';
import { FakeCluster } from '../../testing/fake-cluster.ts';
import { connectWith, type Transport } from '../index.ts';

async function start(nodes: number) {
  const cluster = new FakeCluster(nodes);
  const [first] = cluster.topology().keyspaces;
  cluster.further.push({ ...first!, id: 2, name: 'siblings', conflict: 'siblings' });
  const kv = await cluster.connect();
  const pause = (ms: number) => new Promise<void>((resume) => cluster.ports.timers.set(ms, resume));
  return { cluster, kv, pause };
}

it.each([1, 3])(
  'a write that is stuck at %i nodes, which answer other requests, succeeds at the next node',
  async (count) => {
    const { cluster, kv, pause } = await start(4);
    const values = kv.keyspace();
    const stuckAt = new Set<string>();
    for (const node of cluster.nodes) {
      const serve = node.behaviour;
      node.behaviour = (message) => {
        if (message.type === 'put' && stuckAt.size < count) stuckAt.add(node.id);
        return message.type === 'put' && stuckAt.has(node.id) ? 'silence' : serve(message, node);
      };
    }
    let isOver = false;
    const keepReading = async () => {
      for (let key = 0; !isOver; key += 1) await Promise.all([values.get(`${key % 16}`), pause(5)]);
    };
    // The value is too large for an early hedge, so an early hedge cannot affect this test.
    const write = values.set('key', 'x'.repeat(100_000), { timeoutMs: 10_000 }).finally(() => (isOver = true));
    expect((await cluster.settle(Promise.all([write, keepReading()])))[0]).toMatchObject({ outcome: 'applied' });
    expect(cluster.nodes.flatMap((node) => node.got('put'))).toHaveLength(count + 1);
  },
);

it('a large write is not repeated while it may still be crossing a narrow link between the nodes', async () => {
  const { cluster, kv, pause } = await start(3);
  const values = kv.keyspace();
  for (const node of cluster.nodes) {
    const serve = node.behaviour;
    node.behaviour = (message) => (message.type === 'put' ? 'silence' : serve(message, node));
  }
  let isOver = false;
  const keepReading = async () => {
    for (let key = 0; !isOver; key += 1) await Promise.all([values.get(`${key % 16}`), pause(5)]);
  };
  const write = values.set('key', 'x'.repeat(500_000)).catch(() => (isOver = true));
  await cluster.settle(Promise.all([write, keepReading()]));
  expect(cluster.nodes.flatMap((node) => node.got('put'))).toHaveLength(1);
});

it('a sibling write with too few replicas goes to a non-replica node only if the client cannot reach a replica', async () => {
  const { cluster, kv } = await start(4);
  const values = kv.keyspace('siblings');
  cluster.everywhere(writeReply(cluster, 'rejected', { reason: 'too-few-replicas' }));
  expect(await cluster.failure(values.set('key', 1))).toMatchObject({ code: 'TOO_FEW_REPLICAS', outcome: 'rejected' });
  const [other, replica] = cluster.nodes.toSorted((a, b) => a.got('put-sibling').length - b.got('put-sibling').length);
  expect(other!.got('put-sibling')).toEqual([]);
  other!.behaviour = writeReply(cluster, 'applied');
  cluster.stop(replica!);
  expect(await cluster.settle(values.set('key', 1))).toMatchObject({ outcome: 'applied' });
});

it('a get whose answer arrives slowly is sent once, although its node has answered a later request', async () => {
  const cluster = new FakeCluster(3);
  const { ports, time } = cluster;
  let slowFrom = Infinity;
  const transport: Transport = {
    open: (address, handlers) => {
      const trickle = (bytes: Uint8Array) =>
        bytes.forEach((byte, at) => time.set((at * 2000) / bytes.length, () => handlers.received(Uint8Array.of(byte))));
      const received = (bytes: Uint8Array) => (time.now < slowFrom ? handlers.received(bytes) : trickle(bytes));
      return ports.transport.open(address, { ...handlers, received });
    },
  };
  const values = (await cluster.settle(connectWith({ ...ports, transport }, 'kv://127.0.0.1:7400'))).keyspace();
  await cluster.settle(values.get('key'));
  const node = cluster.nodes.find((each) => each.got('get').length > 0)!;
  // The answer to the put overtakes the answer to the get, which begins to arrive before an early hedge is due.
  node.worksForMs = 1;
  slowFrom = time.now + 2.75;
  time.set(0.5, () => void values.set('key', 1));
  time.set(1.25, () => (node.worksForMs = 0));
  await cluster.settle(values.get('key'));
  expect(node.got('put')).toHaveLength(1);
  expect(cluster.nodes.flatMap((each) => each.got('get'))).toHaveLength(2);
});
