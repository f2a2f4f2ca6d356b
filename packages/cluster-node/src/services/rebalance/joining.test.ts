import { setImmediate } from 'node:timers/promises';
import { decodeFrame } from '@kv/wire';
import { afterEach, describe, expect, it } from 'vitest';
import { strayRecords } from '../../testing/stray-records.ts';
import { TestCluster } from '../../testing/test-cluster.ts';
import type { TestMember } from '../../testing/test-member.ts';

const turn = () => setImmediate();
const bytesOf = (text: string) => new TextEncoder().encode(text);
const keys = Array.from({ length: 40 }, (_, key) => `key ${key}`);

let cluster: TestCluster;
afterEach(() => cluster.close());

async function started(partitions = 16): Promise<TestMember> {
  const strong = { name: 'strong', replicas: 3, mode: 'strong' } as const;
  const beside = { name: 'beside', replicas: 3, conflict: 'siblings' } as const;
  cluster = await TestCluster.start({ turn, partitions, keyspaces: [strong, beside] });
  await cluster.elapse(100);
  return cluster.members[0] as TestMember;
}

const movingAt = ({ node }: TestMember): number => node?.topology.state.elastic?.moving.length ?? 0;

/** Waits until no copy moves, and calls `meanwhile` repeatedly. */
async function settled(meanwhile: () => Promise<void> = () => Promise.resolve()): Promise<void> {
  const [first] = cluster.members as [TestMember];
  for (let turns = 0; turns < 400; turns += 1) {
    await meanwhile();
    await cluster.elapse(100);
    if (turns > 30 && movingAt(first) === 0) break;
  }
  expect(movingAt(first)).toBe(0);
  await cluster.elapse(1000);
}

/** Expects that every member stores exactly the ranges that it owns. */
async function expectDisksInOrder(): Promise<void> {
  expect(await strayRecords(cluster, turn)).toEqual([]);
}

describe('a member that joins', () => {
  it('learns from a repeated request that its join is committed, even if the voters no longer answer in time', async () => {
    const first = await started();
    const [id, otherId] = ['00000000-0000-4000-8000-0000000000a1', '00000000-0000-4000-8000-0000000000a2'];
    const join = (more = {}) =>
      cluster.changeMembers(first, { kind: 'join', member: { id, address: 'new:1', weight: 1, ...more } });
    expect((await join()).outcome).toBe('changed');
    for (const other of cluster.members.slice(1)) cluster.cut(first, other);
    const members = expect.arrayContaining([expect.objectContaining({ id })]) as unknown;
    expect(await join()).toMatchObject({ outcome: 'changed', topology: { members } });
    expect((await join({ address: 'new:2' })).outcome).toBe('unavailable');
    expect((await join({ id: otherId })).outcome).toBe('unavailable');
  });

  it('receives its share of each keyspace while all are read and written, and no request fails', {
    tags: 'thorough',
  }, async () => {
    const first = await started(64);
    for (const key of keys) {
      await cluster.put(first, key, 'old');
      await cluster.change(first, key, 'old');
      await cluster.put(first, key, 'old', { keyspace: 'beside' });
    }
    const fourth = await cluster.addMember();
    const latest = new Map<string, string>();
    let writes = 0;
    await settled(async () => {
      const key = keys[(writes * 7) % keys.length] as string;
      const at = cluster.members[writes % 4] as TestMember;
      const value = `value ${writes}`;
      writes += 1;
      expect((await cluster.put(at, key, value)).outcome).toBe('applied');
      expect((await cluster.change(at, key, value)).outcome).toBe('applied');
      latest.set(key, value);
      const reader = cluster.members[(writes * 3) % 4] as TestMember;
      expect(await cluster.get(reader, key)).toMatchObject({ outcome: 'found', value: bytesOf(value) });
      expect(await cluster.get(reader, key, { keyspace: 'strong' })).toMatchObject({ value: bytesOf(value) });
    });
    const { node } = fourth;
    for (const keyspace of node?.topology.state.keyspaces ?? []) {
      expect(node?.topology.shareOf(fourth.id, keyspace).copies).toBeGreaterThan(40);
    }
    for (const key of keys) {
      const value = bytesOf(latest.get(key) ?? 'old');
      expect(await cluster.get(fourth, key, { r: 3 })).toMatchObject({ outcome: 'found', value });
      expect(await cluster.get(fourth, key, { keyspace: 'strong' })).toMatchObject({ outcome: 'found', value });
      expect(await cluster.get(fourth, key, { keyspace: 'beside', r: 3 })).toMatchObject({ outcome: 'found' });
    }
    await expectDisksInOrder();
  });

  it('gets a free name, even if others join at the same time through other members', async () => {
    const first = await started();
    const join = (at: TestMember, number: number) => {
      const member = { id: `00000000-0000-4000-8000-00000000000${number}`, address: `memory:${number}` };
      return cluster.changeMembers(at, { kind: 'join', member });
    };
    const results = await Promise.all(cluster.members.map((at, index) => join(at, index + 4)));
    expect(results.map(({ outcome }) => outcome)).toEqual(['changed', 'changed', 'changed']);
    const names = first.node?.topology.state.members.map(({ name }) => name);
    expect(names).toEqual([1, 2, 3, 4, 5, 6].map((number) => `node-${number}`));
  });

  it('copies records in pages, and does not send a request for each key', { tags: 'thorough' }, async () => {
    const first = await started(64);
    let written = 0;
    for (let key = 0; key < 3000; key += 1) {
      const request = { keyspace: 'default', key: bytesOf(`many ${key}`), value: bytesOf('value') };
      first.node?.put(
        { ...request, contentType: 'text/plain' },
        () => (written += 1),
        () => undefined,
      );
    }
    await cluster.elapse(2000);
    expect(written).toBe(3000);
    const pages = { asked: 0, entries: 0 };
    cluster.tap((message) => {
      if (message.type === 'copy-range') pages.asked += 1;
      if (message.type === 'copied-range') pages.entries += message.entries.length;
    });
    const { node } = await cluster.addMember();
    await settled();
    expect(pages.entries).toBeGreaterThan(2000);
    const { topology, counters, id } = node!;
    const copies = topology.state.keyspaces.reduce((sum, each) => sum + topology.shareOf(id, each).copies, 0);
    expect(counters.copiesTaken).toBe(copies);
    expect(counters.copiedBytes).toBeGreaterThanOrEqual(pages.entries * 'many 0value'.length);
    // The new member's share of three keyspaces is about 150 ranges.
    expect(pages.asked).toBeLessThan(500);
  });

  it('does not compare a range with other owners before it has received the whole range', {
    tags: 'thorough',
  }, async () => {
    cluster = await TestCluster.start({ turn, options: { repairIntervalMs: 500 } });
    await cluster.elapse(100);
    const senders = [...cluster.members];
    for (const key of keys) await cluster.put(senders[0] as TestMember, key, 'value');
    for (const sender of senders) {
      sender.intercept = (frame, from) => {
        if (decodeFrame(frame).message.type !== 'hand-over') sender.node?.receive(from, frame);
      };
    }
    const fourth = await cluster.addMember();
    await cluster.elapse(8000);
    expect(fourth.node?.topology.state.elastic?.moving.some(({ step }) => step?.phase === 'handing-over')).toBe(true);
    expect(fourth.node?.counters.exchangesConfirmed).toBe(0);
    for (const sender of senders) sender.intercept = undefined;
    await settled();
    await cluster.elapse(5000);
    expect(fourth.node?.counters.exchangesConfirmed).toBeGreaterThan(0);
  });

  it('may join while another one is still receiving, and each gets its share', { tags: 'thorough' }, async () => {
    const first = await started(64);
    for (const key of keys) await cluster.put(first, key, 'value');
    await cluster.addMember();
    await cluster.elapse(1500);
    expect(movingAt(first)).toBeGreaterThan(0);
    await cluster.addMember();
    await settled();
    const { node } = first;
    const copies = cluster.members.map(
      ({ id }) => node?.topology.shareOf(id, node.topology.keyspace('default')!).copies,
    );
    for (const count of copies) expect(count).toBeGreaterThan(32);
    for (const key of keys) expect(await cluster.get(first, key, { r: 3 })).toMatchObject({ outcome: 'found' });
    await expectDisksInOrder();
  });

  it('receives ranges that have only one copy', { tags: 'thorough' }, async () => {
    const single = { keyspace: 'single' };
    cluster = await TestCluster.start({
      turn,
      members: 2,
      partitions: 64,
      keyspaces: [{ name: 'single', replicas: 1 }],
    });
    await cluster.elapse(100);
    const [first] = cluster.members as [TestMember];
    for (const key of keys) await cluster.put(first, key, 'value', single);
    const third = await cluster.addMember();
    await settled();
    const { node } = first;
    expect(node?.topology.shareOf(third.id, node.topology.keyspace('single')!).copies).toBeGreaterThan(8);
    for (const key of keys) expect(await cluster.get(first, key, single)).toMatchObject({ outcome: 'found' });
    await expectDisksInOrder();
  });

  it('leaves the only replica at the sender until it has received the whole range', { tags: 'thorough' }, async () => {
    const single = { keyspace: 'single' };
    cluster = await TestCluster.start({ turn, members: 3, keyspaces: [{ name: 'single', replicas: 1 }] });
    await cluster.elapse(100);
    const [first] = cluster.members as [TestMember];
    for (const key of keys) await cluster.put(first, key, 'value', single);
    const fourth = await cluster.addMember();
    let isHandedOver = false;
    // From the first handover on, the new member never learns which writes it still lacks.
    fourth.intercept = (frame, from) => {
      const { type } = decodeFrame(frame).message;
      isHandedOver ||= type === 'handed-over';
      if (!isHandedOver || type !== 'change-log-page') fourth.node?.receive(from, frame);
    };
    for (let turns = 0; !isHandedOver && turns < 200; turns += 1) await cluster.elapse(50);
    expect(isHandedOver).toBe(true);
    await cluster.elapse(5000);
    await cluster.kill(fourth);
    await cluster.elapse(20_000);
    const remove = { kind: 'remove', name: 'node-4', acceptDataLoss: true } as const;
    expect((await cluster.changeMembers(first, remove)).outcome).toBe('changed');
    await settled();
    for (const key of keys) {
      expect(await cluster.get(first, key, single), key).toMatchObject({ outcome: 'found', value: bytesOf('value') });
    }
  });

  it.each([
    ['copied-range', 'the newcomer'],
    ['copied-range', 'a sender'],
    ['hand-over', 'the newcomer'],
    ['hand-over', 'a sender'],
    ['handed-over', 'the newcomer'],
    ['handed-over', 'a sender'],
  ])(
    'loses nothing if, at the first %s, %s dies, and continues after that node returns',
    { tags: 'thorough' },
    async (type, who) => {
      const first = await started();
      for (const key of keys) {
        await cluster.put(first, key, 'value');
        await cluster.change(first, key, 'value');
      }
      const fourth = await cluster.addMember();
      // The first member leads, so it is the sender only if no other member can be.
      const victim = who === 'a sender' ? (cluster.members[1] as TestMember) : fourth;
      let isDue = false;
      cluster.tap((message) => (isDue ||= message.type === type));
      for (let turns = 0; !isDue && turns < 200; turns += 1) await cluster.elapse(50);
      expect(isDue).toBe(true);
      await cluster.kill(victim);
      await cluster.elapse(3000);
      for (const key of keys) {
        expect(await cluster.get(first, key)).toMatchObject({ outcome: 'found', value: bytesOf('value') });
        expect(await cluster.get(first, key, { keyspace: 'strong' })).toMatchObject({ outcome: 'found' });
        expect((await cluster.put(first, key, 'later')).outcome).toBe('applied');
      }
      await cluster.restart(victim);
      await settled();
      for (const key of keys) {
        expect(await cluster.get(fourth, key)).toMatchObject({ outcome: 'found', value: bytesOf('later') });
        expect(await cluster.get(fourth, key, { keyspace: 'strong' })).toMatchObject({ outcome: 'found' });
      }
      await expectDisksInOrder();
    },
  );
});
