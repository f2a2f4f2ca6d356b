import { expect, it } from 'vitest';
import { writeReply } from '../../testing/fake-answers.ts';
import { FakeCluster } from '../../testing/fake-cluster.ts';
import { leastLoadedFirst } from './least-loaded.ts';

/** Returns the share of the puts that the first node gets from 16 callers. */
async function shareOfFirst(worksForMs: number, centres: readonly string[] = []) {
  const cluster = new FakeCluster();
  for (const [index, node] of cluster.nodes.entries()) node.dataCentre = centres[index];
  const values = (await cluster.connect()).keyspace();
  cluster.everywhere(writeReply(cluster, 'applied'));
  cluster.node(0).worksForMs = worksForMs;
  const count = 2000;
  let next = 0;
  const keepWriting = async () => {
    while (next < count) await values.set(`key-${next++}`, 1);
  };
  await cluster.settle(Promise.all(Array.from({ length: 16 }, keepWriting)));
  const firstAttempts = cluster.nodes.reduce((sum, node) => sum + node.got('put').length, 0);
  return cluster.node(0).got('put').length / firstAttempts;
}

it('a node that answers slowly gets few of its keys', async () => {
  expect(await shareOfFirst(90)).toBeLessThan(0.1);
});

it('a node that answers in time keeps its keys, although the others are quicker', async () => {
  expect(await shareOfFirst(40)).toBeGreaterThan(0.3);
});

it('a slow node keeps its keys if the other replicas are in another data centre', async () => {
  expect(await shareOfFirst(90, ['east', 'west', 'west'])).toBeGreaterThan(0.25);
});

it('one quick answer does not bring a slow node a burst of requests', async () => {
  const cluster = new FakeCluster();
  const values = (await cluster.connect()).keyspace();
  const slow = cluster.node(0);
  cluster.everywhere(writeReply(cluster, 'applied'));
  let next = 0;
  const put = () => values.set(`key-${next++}`, 1);
  while (next < 30) await cluster.settle(put());
  for (const worksForMs of [240, 0]) {
    slow.worksForMs = worksForMs;
    for (const before = slow.got('put').length; slow.got('put').length === before; ) await cluster.settle(put());
    await cluster.settle(new Promise<void>((resume) => cluster.ports.timers.set(worksForMs, resume)));
  }
  const before = slow.got('put').length;
  await cluster.settle(Promise.all(Array.from({ length: 60 }, put)));
  expect(slow.got('put').length - before).toBeLessThan(15);
});

it('a node that has answered nothing yet does not get the requests of all slow nodes', () => {
  const loads = new Map([
    ['busy', { plainInFlight: 10, peakPlainMs: 200, quickestMs: 1 }],
    ['new', { plainInFlight: 30, peakPlainMs: 0, quickestMs: Infinity }],
  ]);
  const addresses = [...loads.keys()];
  expect(leastLoadedFirst(addresses, addresses, (address) => loads.get(address))[0]).toBe('busy');
});

it.each([
  [2, 'busy'],
  [0, 'starved'],
])('with %i requests at a starved node and 20 at a busy one, the next goes to the %s node', (inFlight, expected) => {
  const loads = new Map([
    ['busy', { plainInFlight: 20, peakPlainMs: 200, quickestMs: 1 }],
    ['starved', { plainInFlight: inFlight, peakPlainMs: 3000, quickestMs: 1 }],
  ]);
  const addresses = [...loads.keys()];
  expect(leastLoadedFirst(addresses, addresses, (address) => loads.get(address))[0]).toBe(expected);
});
