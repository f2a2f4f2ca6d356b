/** These tests shorten the hour. Like a real hour, it has six purge intervals. */
// @module-tag thorough
import { setImmediate } from 'node:timers/promises';
import { StorageEngine } from '@kv/lsm-storage/core';
import { decodeRegisterMeta, encodeRegisterMeta } from '@kv/wire';
import { afterEach, expect, it, vi } from 'vitest';
import type { Counters } from '../../base/counters.ts';
import { TestCluster, type TestClusterSettings } from '../../testing/test-cluster.ts';
import type { TestMember } from '../../testing/test-member.ts';

const hourMs = 600;
const dayMs = 24 * hourMs;
const options = { purgeAfterMs: 5000, purgeIntervalMs: hourMs / 6, tickMs: 50 };

let cluster: TestCluster;

afterEach(() => cluster.close());

/** Returns the owners of the range that all keys of these tests are in. */
async function start(
  members: number,
  more: Partial<TestClusterSettings> = {},
): Promise<[TestMember, TestMember, TestMember]> {
  const defaultKeyspace = { mode: 'strong' } as const;
  cluster = await TestCluster.start({
    turn: () => setImmediate(),
    members,
    partitions: 8,
    options,
    defaultKeyspace,
    ...more,
  });
  const owners = cluster.placesOf('{tag}').owners as [TestMember, TestMember, TestMember];
  await cluster.elapse(1000);
  return owners;
}

async function put(at: TestMember, name: string, keys: number, ttlMs = 0): Promise<void> {
  let applied = 0;
  for (let number = 0; number < keys; number += 1) {
    const key = new TextEncoder().encode(`{tag}${name}${number}`);
    const to = { type: 'put', value: Uint8Array.of(1), contentType: 'text/plain', ttlMs } as const;
    at.node!.change(
      { keyspace: 'default', key, to },
      ({ outcome }) => (applied += Number(outcome === 'applied')),
      vi.fn(),
    );
  }
  await cluster.elapseUntil(() => applied === keys);
}

function total(counter: keyof Counters): number {
  return cluster.members.reduce((sum, { node }) => sum + (node?.counters[counter] ?? 0), 0);
}

function leap(byMs: number): void {
  for (const member of cluster.members) member.clockAheadMs += byMs;
}

/** Counts the reads of the sweep, and the accepts. */
async function workIn(ms: number): Promise<{ reads: number; accepts: number }> {
  const iterator = vi.spyOn(StorageEngine.prototype, 'iterator');
  const before = total('acceptorAccepts');
  await cluster.elapse(ms);
  const reads = iterator.mock.calls.filter(([range]) => range?.tombstones !== true).length;
  iterator.mockRestore();
  return { reads, accepts: total('acceptorAccepts') - before };
}

const noWork = { reads: 0, accepts: 0 };

it('unused values cost no work until they expire, and are then removed from every disk', async () => {
  const [first] = await start(3);
  await put(first, 'session', 20, 30 * dayMs);
  await put(first, 'renewed', 1, 30 * dayMs);
  await put(first, 'renewed', 1, 60 * dayMs);
  await put(first, 'lasting', 1);
  await cluster.elapse(hourMs);
  expect(await workIn(hourMs)).toEqual(noWork);
  leap(31 * dayMs);
  expect((await workIn(3 * hourMs)).accepts).toBe(3 * 20);
  leap(dayMs);
  await cluster.elapseUntil(() => total('deletionsPurged') === 3 * 20);
  expect(await workIn(hourMs)).toEqual(noWork);
  for (const key of ['{tag}renewed0', '{tag}lasting0']) expect((await cluster.get(first, key)).outcome).toBe('found');
});

it('one expired value among many live ones is deleted within 15 seconds if the disk is full', async () => {
  let free = 1e9;
  const diskSpace = () => ({ free, total: 1e9 });
  const [member] = await start(1, { diskSpace, options: { ...options, purgeIntervalMs: 600_000 } });
  await put(member, 'lasting', 20);
  await put(member, 'file', 1, 20_000);
  free = 1;
  expect((await workIn(17_000)).accepts).toBe(0);
  expect((await workIn(15_000)).accepts).toBe(1);
});

it('one expired value among many live ones is deleted only after a day', async () => {
  const [member] = await start(1);
  await put(member, 'lasting', 20);
  await put(member, 'lock', 1, 3 * hourMs);
  await cluster.elapse(hourMs);
  expect(await workIn(4 * hourMs)).toEqual(noWork);
  leap(dayMs);
  expect((await workIn(hourMs)).accepts).toBe(1);
});

it('after a restart, the first write with a deadline triggers a sweep that finds the older values', async () => {
  const [member] = await start(1);
  await put(member, 'session', 300, dayMs);
  await cluster.kill(member);
  leap(dayMs);
  await cluster.restart(member);
  expect(await workIn(hourMs)).toEqual(noWork);
  await put(member, 'later', 1, 30 * dayMs);
  await cluster.elapseUntil(() => total('acceptorAccepts') === 1 + 300);
});

it('after a restart, a range without writes is swept after a day, and only once', async () => {
  const [member] = await start(1);
  await put(member, 'session', 5, 5 * hourMs);
  await cluster.stop(member);
  await cluster.restart(member);
  expect((await workIn(dayMs + hourMs)).accepts).toBe(5);
  expect(await workIn(dayMs + hourMs)).toEqual(noWork);
});

it('the second owner deletes the values while the first one is down', async () => {
  const [first] = await start(3);
  await put(first, 'session', 5, dayMs);
  await cluster.kill(first);
  leap(2 * dayMs);
  const before = total('acceptorAccepts');
  await cluster.elapseUntil(() => total('acceptorAccepts') === before + 2 * 5);
});

it('a sweep that finds no majority is repeated', async () => {
  const [first, second, third] = await start(3);
  await put(first, 'session', 5, 5 * hourMs);
  await cluster.elapse(hourMs);
  for (const member of [second, third]) await cluster.kill(member);
  expect((await workIn(8 * hourMs)).accepts).toBe(0);
  for (const member of [second, third]) await cluster.restart(member);
  await cluster.elapseUntil(() => first.node!.counters.acceptorAccepts === 5 + 5);
});

it('values are deleted on a disk that is too full for other writes', async () => {
  const space = { free: 1e9, total: 1e9 };
  const [member] = await start(1, { diskSpace: () => ({ ...space }) });
  await put(member, 'session', 5, dayMs);
  space.free = 1e6;
  await cluster.elapse(2000);
  await cluster.change(member, 'other', 'value', { keyspace: 'default' });
  expect(member.node!.status()).toHaveProperty('diskFullForMs');
  // A lost link makes the member forget its last rounds, so it must ask for new promises.
  member.node!.linkLost('any');
  leap(dayMs);
  await cluster.elapse(hourMs);
  leap(dayMs);
  await cluster.elapseUntil(() => total('deletionsPurged') === 5);
});

it('no value expires if only the clock of the first owner has passed its deadline', async () => {
  const [first] = await start(3);
  await put(first, 'session', 5, dayMs);
  first.clockAheadMs = 2 * dayMs;
  await cluster.elapse(hourMs);
  expect(await workIn(3 * hourMs)).toEqual(noWork);
});

/** Lets time pass, and returns the names of the keys whose values were read. Fails if an iterator reads values. */
async function valuesReadIn(ms: number): Promise<string[]> {
  const iterator = vi.spyOn(StorageEngine.prototype, 'iterator');
  const getEntry = vi.spyOn(StorageEngine.prototype, 'getEntry');
  await cluster.elapse(ms);
  expect(iterator.mock.calls.filter(([range]) => range?.values !== false)).toEqual([]);
  const names = getEntry.mock.calls.flatMap(([key]) => /(?<=\{tag\})[a-z]+/.exec(Buffer.from(key).toString()) ?? []);
  return [...new Set(names)];
}

it.each([1, 3])('a sweep reads no unexpired value, also after a restart: %d replicas', async (members) => {
  const [first] = await start(members);
  await put(first, 'kept', 5);
  await put(first, 'kept-long', 5, 30 * dayMs);
  await put(first, 'session', 5, dayMs);
  await cluster.kill(first);
  await cluster.restart(first);
  await cluster.elapseUntil(() => first.node!.ready);
  expect(await valuesReadIn(dayMs + 2 * hourMs)).not.toContain('kept');
  expect(first.node!.counters.acceptorAccepts).toBe(5);
});

it('expired siblings are purged without a read of other values', async () => {
  const [member] = await start(1, { defaultKeyspace: { conflict: 'siblings' } });
  await cluster.put(member, '{tag}kept', 'value');
  await cluster.put(member, '{tag}session', 'value', { ttlMs: hourMs });
  expect(await valuesReadIn(dayMs)).toEqual([]);
  expect(total('deletionsPurged')).toBe(1);
});

/** Makes the engines store registers as releases before 0.6.0 did, until the result is disposed. */
function storeWithoutDeadlines(): Disposable {
  const apply = Reflect.get(StorageEngine.prototype, 'apply');
  return vi.spyOn(StorageEngine.prototype, 'apply').mockImplementation(function (
    this: StorageEngine,
    key,
    offered,
    decide,
  ) {
    return apply.call(this, key, offered, (...found) => {
      const decision = decide(...found);
      if (typeof decision === 'string') return decision;
      return { ...decision, meta: encodeRegisterMeta({ ...decodeRegisterMeta(decision.meta), deadline: undefined }) };
    });
  });
}

it('a sweep finds the deadlines of values whose meta lacks them', async () => {
  const [first] = await start(3);
  {
    using _ = storeWithoutDeadlines();
    await put(first, 'old', 2);
    await put(first, 'session', 5, dayMs);
  }
  await put(first, 'new', 2);
  leap(2 * dayMs);
  expect(await valuesReadIn(3 * hourMs)).toEqual(['old', 'session']);
  expect(first.node!.counters.acceptorAccepts).toBe(9 + 5);
});
