import { allFeatures, releaseOf, thisRelease } from '@kv/wire/internal';
import { describe, expect, it } from 'vitest';
import { FakeCluster } from '../../testing/fake-cluster.ts';
import { connectWith, createClientWith } from '../api/client.ts';
import type { ClientPorts } from '../transport/ports.ts';

const target = 'kv://127.0.0.1:7400,127.0.0.1:7401';

/** Returns ports in which the DNS lookups of the two addresses take `firstMs` and `secondMs`. */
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

describe('with a cached DNS answer', () => {
  const seed = 'kv://127.0.0.1:7400';
  const starts = {
    connect: (ports: ClientPorts, url: string) => connectWith(ports, url),
    createClient: (ports: ClientPorts, url: string) => createClientWith(ports, url).keyspace().get('key'),
  };

  /** Records the milliseconds from the start to each lookup, and to each dial. */
  function withLastAnswer(cluster: FakeCluster, lookupMs: number) {
    const { clock, transport } = cluster.ports;
    const startedAt = clock.monotonicMs();
    const [lookups, dials]: [number[], number[]] = [[], []];
    const ports: ClientPorts = {
      ...cluster.ports,
      transport: {
        open: (...given) => (dials.push(clock.monotonicMs() - startedAt), transport.open(...given)),
        refresh(_, withinMs) {
          lookups.push(clock.monotonicMs() - startedAt);
          return new Promise<void>((done) => cluster.time.set(Math.min(lookupMs, withinMs), done));
        },
      },
    };
    return { ports, lookups, dials };
  }

  it.each([
    ['connect', '', 300, 300],
    ['connect', '', Infinity, 2500],
    ['connect', '?timeout=30s', 5000, 5000],
    ['connect', '?timeout=30s', Infinity, 15_000],
    ['connect', '?timeout=100ms', Infinity, 500],
    ['createClient', '', 300, 300],
    ['createClient', '', Infinity, 2500],
    ['createClient', '?timeout=800ms', Infinity, 400],
  ] as const)('%s%s with a lookup of %d ms dials after %d ms', async (start, query, lookupMs, dialMs) => {
    const cluster = new FakeCluster();
    const { ports, dials } = withLastAnswer(cluster, lookupMs);
    await cluster.settle<unknown>(starts[start](ports, seed + query));
    expect(dials[0]).toBe(dialMs);
  });

  it('a first call with a short timeout waits for DNS for half of that timeout', async () => {
    const cluster = new FakeCluster();
    const { ports, dials } = withLastAnswer(cluster, Infinity);
    await cluster.settle(createClientWith(ports, seed).keyspace().get('key', { timeoutMs: 1000 }));
    expect(dials[0]).toBe(500);
  });

  it('a later address waits for DNS for half of the remaining time', async () => {
    const cluster = new FakeCluster();
    cluster.stop(cluster.node(0));
    const { ports, dials } = withLastAnswer(cluster, Infinity);
    await cluster.settle(connectWith(ports, `${target}?timeout=4s`));
    expect(dials[cluster.dials.indexOf('127.0.0.1:7401')]).toBe(3000);
  });

  it('an address is not dialled once another has answered', async () => {
    const cluster = new FakeCluster();
    const { ports, lookups } = withLastAnswer(cluster, 3000);
    await cluster.settle(connectWith(ports, `${target}?timeout=30s`));
    await cluster.settle(new Promise<void>((done) => cluster.time.set(20_000, done)));
    expect([lookups, cluster.dials]).toEqual([[0, 2000], ['127.0.0.1:7400']]);
  });

  it('connect waits for DNS only once for an address that it retries', async () => {
    const cluster = new FakeCluster();
    cluster.stop(cluster.node(0));
    const { ports, lookups, dials } = withLastAnswer(cluster, Infinity);
    await cluster.failure(connectWith(ports, `${seed}?timeout=4s`));
    expect(lookups).toEqual([0]);
    expect(dials.length).toBeGreaterThan(5);
  });

  it('a client that knows its cluster dials without waiting for DNS', async () => {
    const cluster = new FakeCluster();
    const { ports, lookups, dials } = withLastAnswer(cluster, Infinity);
    const kv = await cluster.settle(connectWith(ports, seed));
    cluster.stop(cluster.node(0));
    await cluster.settle(kv.keyspace().get('key'));
    expect(lookups).toEqual([0]);
    expect(dials.length).toBeGreaterThan(1);
  });
});

describe('the release check in the hello', () => {
  const tooOld = { features: allFeatures, highestProtocol: 11 };

  it.each(['', '?timeout=1h'])('makes connect%s fail at once if the nodes are older than 0.12.0', async (query) => {
    const cluster = new FakeCluster();
    for (const node of cluster.nodes) node.release = tooOld;
    const error = await cluster.failure(connectWith(cluster.ports, `kv://127.0.0.1:7400${query}`));
    expect(error).toMatchObject({ code: 'MEMBERS_TOO_OLD', retryable: false });
    expect(error.message).toMatch(/upgrade the nodes first.*through 0\.12\.0.*stopping all/);
    expect([cluster.dials.length, cluster.node(0).received]).toEqual([1, []]);
  });

  it('makes the client avoid a node that is older than 0.12.0, and use the nodes that run 0.12.0', async () => {
    const cluster = new FakeCluster();
    for (const node of cluster.nodes) node.release = { features: allFeatures, highestProtocol: 12 };
    cluster.node(0).release = tooOld;
    const kv = await cluster.settle(connectWith(cluster.ports, 'kv://127.0.0.1:7400,127.0.0.1:7401'));
    await cluster.settle(kv.keyspace().setMany(Array.from({ length: 20 }, (_, key) => [`${key}`, 1] as const)));
    expect(cluster.node(0).received).toEqual([]);
  });

  it('receives a hello in which the client announces the current release', async () => {
    const cluster = new FakeCluster();
    await cluster.connect();
    expect(cluster.node(0).hellos.map(releaseOf)).toEqual([thisRelease]);
  });
});
