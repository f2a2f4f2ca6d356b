// @module-tag thorough
import { setImmediate as turn } from 'node:timers/promises';
import { afterEach, expect, it } from 'vitest';
import { RequestError } from '../base/errors.ts';
import { TestCluster } from '../testing/test-cluster.ts';
import type { TestMember } from '../testing/test-member.ts';
import type { ClusterNode } from './cluster-node.ts';

let cluster: TestCluster;
afterEach(() => cluster.close());

const bytes = (text: string) => new TextEncoder().encode(text);
const content = { value: bytes('value'), contentType: 'text/plain' };
const to = { type: 'put', ...content } as const;
const timeoutMs = 3000;

type End = (result: { outcome: string } | RequestError) => void;
const requests: Record<string, (node: ClusterNode, key: Uint8Array, end: End) => void> = {
  put: (node, key, end) => node.put({ keyspace: 'default', key, timeoutMs, ...content }, end, end),
  get: (node, key, end) => node.get({ keyspace: 'default', key, timeoutMs }, end, end),
  scan: (node, _, end) => node.scan({ keyspace: 'default', timeoutMs }, end),
  delete: (node, key, end) => node.delete({ keyspace: 'default', key, timeoutMs }, end, end),
  'sibling put': (node, key, end) => node.put({ keyspace: 'siblings', key, timeoutMs, ...content }, end, end),
  'sibling get': (node, key, end) => node.get({ keyspace: 'siblings', key, timeoutMs }, end, end),
  change: (node, key, end) => node.change({ keyspace: 'strong', key, timeoutMs, to }, end, end),
  'strong get': (node, key, end) => node.get({ keyspace: 'strong', key, timeoutMs }, end, end),
  'atomic change': (node, key, end) =>
    node.atomicChange(
      {
        keyspace: 'strong',
        timeoutMs,
        parts: [key, bytes('other')].map((key) => ({ key, to, condition: { type: 'none' } })),
      },
      end,
      end,
    ),
  'atomic read': (node, key, end) =>
    node.atomicRead({ keyspace: 'strong', timeoutMs, keys: [key, bytes('other')] }, end, end),
  'strong scan': (node, _, end) => node.scan({ keyspace: 'strong', timeoutMs }, end),
};

async function start() {
  const keyspaces = [
    { name: 'siblings', replicas: 3, conflict: 'siblings' },
    { name: 'strong', replicas: 3, mode: 'strong' },
  ] as const;
  cluster = await TestCluster.start({ turn, partitions: 8, keyspaces });
  await cluster.elapse(1500);
  return cluster.members as [TestMember, TestMember, TestMember];
}

/** Returns how the request ended, and when. Time moves in steps of 1 ms, and later of 50 ms. */
async function timed(request: (end: End) => void): Promise<{ outcome: string; tookMs: number }> {
  const begunAt = cluster.time.monotonicMs();
  let outcome: string | undefined;
  const end: End = (result) => (outcome = result instanceof RequestError ? result.code : result.outcome);
  try {
    request(end);
  } catch (error) {
    end(error as RequestError);
  }
  for (let step = 0; outcome === undefined && step < 200; step += 1) {
    cluster.time.advance(step < 60 ? 1 : 50);
    await cluster.settle();
  }
  return { outcome: outcome ?? 'no answer', tookMs: cluster.time.monotonicMs() - begunAt };
}

it.each([300, 2000])('a disk that needs %i ms for a sync delays no request, through any member', async (syncMs) => {
  const [, , slow] = await start();
  slow.stalls.delayMs.sync = syncMs;
  await cluster.elapse(15_000);
  const delayed = [];
  for (const [index, { node }] of [...cluster.members, ...cluster.members].entries()) {
    for (const [name, request] of Object.entries(requests)) {
      const { outcome, tookMs } = await timed((end) => request(node!, bytes(`key-${index}`), end));
      const isServed = ['applied', 'found', 'page', 'read'].includes(outcome);
      if (!isServed || tookMs > 60) delayed.push(`${name} through member ${index % 3}: ${outcome} after ${tookMs} ms`);
    }
    await cluster.elapse(3000);
  }
  expect(delayed).toEqual([]);
  expect(slow.node!.health).toEqual({ problems: [], slow: true });
  slow.stalls.delayMs.sync = 0;
  await cluster.elapseUntil(() => slow.node!.health.slow === undefined);
});

it('a slow owner redirects a sibling write to another owner, but serves it if the client asks again', async () => {
  const [, , slow] = await start();
  slow.stalls.delayMs.sync = 300;
  await cluster.elapse(8000);
  const version = { ms: cluster.time.wallMs(), counter: 0, actor: 'c'.repeat(32) };
  const put = () =>
    timed((end) => slow.node!.put({ keyspace: 'siblings', key: bytes('key'), version, ...content }, end, end));
  expect(await put()).toEqual({ outcome: 'NOT_READY', tookMs: 0 });
  expect((await put()).outcome).toBe('applied');
});

it.each([1, 3])('every request ends by its deadline while %i of three disks hang', async (count) => {
  const [first] = await start();
  for (const { stalls } of cluster.members.slice(0, count)) stalls.hang('all');
  await cluster.elapse(1500);
  const open = new Set<string>();
  const create = (node: ClusterNode, _: Uint8Array, end: End) =>
    node.changeKeyspace({ change: { kind: 'drop', name: 'siblings' }, timeoutMs }, end);
  for (const [name, request] of Object.entries({ ...requests, 'keyspace change': create })) {
    open.add(name);
    request(first.node!, bytes(name), () => open.delete(name));
  }
  await cluster.elapse(timeoutMs + 50);
  expect([...open]).toEqual([]);
});
