import { setImmediate } from 'node:timers/promises';
import { deflateSync, inflateSync } from 'node:zlib';
import type { Codec } from '@kv/lsm-storage/core';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { TestCluster } from '../testing/test-cluster.ts';
import type { TestMember } from '../testing/test-member.ts';
import { TestMirror } from '../testing/test-mirror.ts';

const value = 'v'.repeat(1001);
const keyspace = 'strong';

let cluster: TestCluster;
let node: TestMember;
let isFailing: boolean;

const codec: Codec = {
  id: 1,
  compress: (bytes) => deflateSync(bytes),
  decompress(bytes, into) {
    if (isFailing && into.length === value.length) throw new RangeError('allocation failed');
    return inflateSync(bytes).copy(into);
  },
};

beforeEach(async () => {
  isFailing = true;
  cluster = await TestCluster.start({
    turn: () => setImmediate(),
    partitions: 8,
    codec,
    defaultKeyspace: { compressed: true, changesKeptMs: 3_600_000 },
    keyspaces: [
      { name: keyspace, replicas: 3, compressed: true, mode: 'strong' },
      { name: 'siblings', replicas: 3, compressed: true, conflict: 'siblings' },
    ],
  });
  node = cluster.members[0]!;
  await cluster.elapse(1000);
});
afterEach(() => cluster.close());

it.each([
  ['a conditional write', { condition: { type: 'absent' } }],
  ['an increment', { to: { type: 'add', by: 1 } }],
] as const)('reports the conflict of %s without the unreadable value', async (_, change) => {
  await cluster.change(node, 'key', value, { keyspace });
  const result = await cluster.change(node, 'key', 'other', { keyspace, ...change });
  expect(result.outcome).toBe('conflict');
  expect(result).toHaveProperty('version');
  expect(result).not.toHaveProperty('current');
  expect((await cluster.change(node, 'key', 'other', { keyspace })).outcome).toBe('applied');
});

it('fails a scan of siblings at an unreadable value', async () => {
  await cluster.put(node, 'key', value, { keyspace: 'siblings' });
  await cluster.elapse(100);
  const scan = { keyspace: 'siblings', order: 'ascending', values: true } as const;
  expect((await cluster.scan(node, scan)).outcome).toBe('unavailable');
  isFailing = false;
  expect(await cluster.scan(node, scan)).toMatchObject({ entries: [{ length: value.length }] });
});

it('delivers the other changes of a batch, and an unreadable value once it is readable', async () => {
  const mirror = await new TestMirror(cluster).catchUp(node);
  await cluster.put(node, 'large', value);
  await cluster.put(node, 'small', 's');
  // Another node finds both keys in the journals at once.
  const other = cluster.members[1]!;
  await mirror.catchUp(other);
  await mirror.catchUp(other);
  expect(mirror.contents).toEqual(['small=s']);
  isFailing = false;
  await cluster.elapse(2000);
  await mirror.catchUp(other);
  expect(mirror.contents).toEqual([`large=${value}`, 'small=s']);
});
