import { expect, it } from 'vitest';
import { FakeCluster } from '../../testing/fake-cluster.ts';
import { connectWith } from '../api/client.ts';
import type { ClientPorts } from '../transport/ports.ts';

const target = 'kv://127.0.0.1:7400,127.0.0.1:7401';

/** The lookups of the two addresses take these times. */
function withLookups(cluster: FakeCluster, firstMs: number, secondMs: number): ClientPorts {
  const resolve = (address: string): Promise<void> =>
    new Promise((done) => cluster.time.set(address.endsWith(':7400') ? firstMs : secondMs, done));
  return { ...cluster.ports, transport: { open: (...given) => cluster.ports.transport.open(...given), resolve } };
}

it.each([
  ['all lookups are slow', 15_000, 15_000, 0],
  ['only the first lookup is slow', 15_000, 1, 1],
  ['the first lookup ends just before the second would begin', 1999, 1, 0],
])('connect without a timeout dials one node if %s', async (_, firstMs, secondMs, reached) => {
  const cluster = new FakeCluster();
  await cluster.settle(connectWith(withLookups(cluster, firstMs, secondMs), target));
  await cluster.settle(new Promise<void>((done) => cluster.time.set(20_000, done)));
  const asked = cluster.nodes.map((node) => node.got('topology-request').length > 0);
  expect(asked).toEqual([0, 1, 2].map((index) => index === reached));
});

it('connect without a timeout waits for a slow lookup after the other address has failed', async () => {
  const cluster = new FakeCluster();
  cluster.stop(cluster.node(1));
  const kv = await cluster.settle(connectWith(withLookups(cluster, 15_000, 1), target));
  expect(kv.cluster.members).toHaveLength(3);
});

it('connect without a timeout fails once each address has failed after its lookup', async () => {
  const cluster = new FakeCluster();
  for (const node of cluster.nodes) cluster.stop(node);
  const { message } = await cluster.failure(connectWith(withLookups(cluster, 15_000, 5000), target));
  expect(message).toBe('no node answered at 127.0.0.1:7400, 127.0.0.1:7401 (connection refused): is it running?');
  expect(cluster.dials).toHaveLength(2);
});
