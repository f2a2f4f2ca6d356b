// @module-tag thorough
import { setImmediate } from 'node:timers/promises';
import { decodeFrame } from '@kv/wire';
import { afterEach, describe, expect, it } from 'vitest';
import { TestCluster, type TestClusterSettings } from '../../testing/test-cluster.ts';
import type { TestMember } from '../../testing/test-member.ts';

const afterMs = 6000;
/** Enough time to detect a death, to wait, and to agree on the removal. */
const longMs = 30_000;
const options = { removeDownAfterMs: afterMs, repairIntervalMs: 3_600_000 };

let cluster: TestCluster;
afterEach(() => cluster.close());

async function start(settings: Partial<TestClusterSettings>) {
  cluster = await TestCluster.start({ turn: setImmediate, partitions: 8, options, ...settings });
  await cluster.elapse(3000);
  return cluster.members as [TestMember, TestMember, TestMember, TestMember, TestMember, TestMember];
}

const namesAt = ({ node }: TestMember) => node?.topology.state.members.map(({ name }) => name);
const holdsAt = ({ node }: TestMember) => node?.status().healing?.members ?? [];
const rulesAt = (member: TestMember) => holdsAt(member).map(({ name, rule }) => `${name} ${rule}`);
const untilHealed = (at: TestMember, members: number) =>
  cluster.elapseUntil(() => namesAt(at)?.length === members && at.node?.plans.current().state === 'still');

async function announce({ node }: TestMember, forMs: number): Promise<void> {
  let outcome = '';
  node?.healing.announceMaintenance(forMs, 5000, (result) => (outcome = result.outcome));
  await cluster.elapseUntil(() => outcome !== '');
  expect(outcome).toBe('changed');
}

describe('a member that stays down', () => {
  it('is removed after the waiting time, even if it was the leader, and the others restore its replicas', async () => {
    const [first, second, third] = await start({ members: 4 });
    const keys = Array.from({ length: 20 }, (_, key) => `key ${key}`);
    for (const key of keys) await cluster.put(first, key, key);
    await cluster.kill(first);
    await cluster.elapseUntil(() => holdsAt(third)[0]?.because.includes('is removed in') === true);
    const [{ downForMs = 0 } = {}] = holdsAt(third);
    await cluster.elapse(afterMs - downForMs - 2000);
    expect(rulesAt(third)).toEqual(['node-1 waiting']);
    await untilHealed(second, 3);
    for (const key of keys)
      expect(await cluster.get(third, key, { r: 3, sloppy: false })).toMatchObject({ outcome: 'found' });
    expect(holdsAt(third)).toEqual([]);
    expect(cluster.members.flatMap(({ warned }) => warned.filter((event) => event === 'member-removed'))).toHaveLength(
      1,
    );
  });

  it('is reported as possibly holding the only copy of a write if another machine was down too, in any order of removal', async () => {
    const members = await start({ members: 5, racks: ['b', 'c', 'a', 'a', 'a'] });
    for (const member of members.slice(3)) await cluster.kill(member);
    await untilHealed(members[0], 3);
    expect(members[0].node?.status().healing?.awaited).toMatchObject([{ atRisk: true }, { atRisk: true }]);
  });

  it('is not removed if healing is off: the status only gives advice', async () => {
    const [first, , , fourth] = await start({ members: 4, options: { repairIntervalMs: 3_600_000 } });
    await cluster.kill(fourth);
    await cluster.elapse(80_000);
    expect(holdsAt(first)).toMatchObject([
      {
        rule: 'off',
        because: expect.stringMatching(/^start it if its process has ended.* kv remove node-4/) as unknown,
      },
    ]);
    expect(first.warned.filter((event) => event === 'member-stays-down')).toHaveLength(1);
    expect(first.node?.topology.epoch).toBe(1);
  });

  it.each([
    [4, [4], [], /^check its disk: the node still runs.* kv remove node-4/],
    [3, [3], [], /^check its disk: the node still runs.* add a server/],
    [3, [3], [2], /voters answer: check the disk of node-3, and start or reconnect node-2, or see kv recover/],
    [5, [4, 5], [], /could be lost\. First check the disk of node-4, node-5, or run kv invite/],
  ])(
    'is not reported as needing a start if it still runs: of %i nodes, %j have hanging disks and %j are dead',
    async (members, hung, dead, advice) => {
      const [first] = await start({ members, partitions: 32, options: { repairIntervalMs: 3_600_000 } });
      for (const number of hung) cluster.members[number - 1]!.stalls.hang('all');
      for (const number of dead) await cluster.kill(cluster.members[number - 1]!);
      await cluster.elapseUntil(() => holdsAt(first).length === hung.length + dead.length);
      for (const { because } of holdsAt(first)) expect(because).toMatch(advice);
    },
  );

  it('is not removed until a new server joins, if three members hold three replicas', async () => {
    const [first, , third] = await start({ members: 3 });
    await cluster.put(first, 'key', 'value');
    await cluster.kill(third);
    await cluster.elapseUntil(() => holdsAt(first).length > 0);
    expect(holdsAt(first)[0]?.because).toMatch(
      /^start it if its process has ended\. If it is gone for good, add a server: 2 nodes/,
    );
    await cluster.elapse(longMs);
    expect(rulesAt(first)).toEqual(['node-3 too-few-members']);
    await cluster.addMember();
    await untilHealed(first, 3);
    expect(namesAt(first)).toEqual(['node-1', 'node-2', 'node-4']);
    expect(await cluster.get(first, 'key', { r: 3, sloppy: false })).toMatchObject({ outcome: 'found' });
  });

  it('learns at its next start that it may join again, and then gets its name, rack and weight back', async () => {
    const [first, , , fourth] = await start({ members: 4, racks: ['a', 'b', 'c', 'd'], weights: [1, 1, 1, 2] });
    await cluster.kill(fourth);
    await untilHealed(first, 3);
    await cluster.open(fourth);
    expect(fourth.fatal).toMatchObject({ code: 'LEFT', rejoinAt: ['memory:1', 'memory:2', 'memory:3'] });
    const member = { id: '00000000-0000-4000-8000-000000000099', address: 'memory:4' };
    await cluster.changeMembers(first, { kind: 'join', member, formerly: fourth.id });
    expect(first.node?.topology.member(member.id)).toMatchObject({ name: 'node-4', rack: 'd', weight: 2 });
    expect(first.node?.topology.state.healing?.removed).toEqual([]);
  });

  it('may not join again if an operator has removed it', async () => {
    const [first, , , fourth] = await start({ members: 4 });
    await cluster.kill(fourth);
    await cluster.elapseUntil(() => holdsAt(first).length > 0);
    await cluster.changeMembers(first, { kind: 'remove', name: 'node-4' });
    await cluster.open(fourth);
    expect(fourth.fatal).toMatchObject({ code: 'LEFT', rejoinAt: undefined });
  });
});

describe('healing removes no member', () => {
  it('for downtime during a network outage between the other members', async () => {
    const [first, second, third, fourth] = await start({ members: 4 });
    await cluster.kill(fourth);
    await cluster.elapseUntil(() => holdsAt(first).length === 1);
    const links = [
      [first, second],
      [first, third],
      [second, third],
    ] as const;
    for (const [one, other] of links) cluster.cut(one, other);
    await cluster.elapse(longMs);
    expect(rulesAt(first)).toContain('node-4 too-few-voters');
    for (const [one, other] of links) cluster.join(one, other);
    await cluster.elapse(afterMs - 1000);
    expect(namesAt(first)).toHaveLength(4);
    await untilHealed(first, 3);
  });

  it('while a range would be left without a majority of live owners', async () => {
    const [first, , , fourth, fifth] = await start({ members: 5, partitions: 32 });
    await cluster.kill(fourth);
    await cluster.kill(fifth);
    await cluster.elapse(longMs);
    expect(rulesAt(first)).toEqual(['node-4 too-few-owners', 'node-5 too-few-owners']);
  });

  it.each([
    ['rack', { racks: ['a', 'a', 'b', 'b', 'c', 'c'] }],
    ['data centre', { dataCentres: ['a', 'a', 'b', 'b', 'c', 'c'] }],
  ])('of a %s that is down, and gives its last server the whole waiting time to return', async (domain, layout) => {
    const [first, , , , fifth, sixth] = await start({ members: 6, ...layout });
    await cluster.kill(fifth);
    await cluster.kill(sixth);
    await cluster.elapse(longMs);
    const hold = { rule: 'failure-domain', because: expect.stringContaining(`${domain} c`) as unknown };
    expect(holdsAt(first)).toMatchObject([hold, hold]);
    await cluster.restart(fifth);
    await cluster.elapse(afterMs - 1000);
    expect(namesAt(first)).toHaveLength(6);
    await untilHealed(first, 5);
  });

  it('while a member that would get the replicas lacks headroom, or does not report its headroom', async () => {
    const total = 3_000_000;
    let isFull = false;
    const diskSpace = ({ id }: TestMember) => ({ total, free: isFull && id === second.id ? 1_050_000 : 2_500_000 });
    const [first, second, , fourth] = await start({ members: 4, diskSpace });
    for (let key = 0; key < 20; key += 1) await cluster.put(first, `key ${key}`, 'x'.repeat(1000));
    isFull = true;
    await cluster.kill(fourth);
    await cluster.elapse(longMs);
    expect(rulesAt(first)).toEqual(['node-4 no-room']);
    second.intercept = (frame, from) => {
      if (decodeFrame(frame).message.type !== 'room-request') second.node?.receive(from, frame);
    };
    await cluster.elapse(10_000);
    expect(holdsAt(first)).toMatchObject([{ rule: 'no-room', because: 'the disk space of node-2 is not known yet' }]);
    second.intercept = undefined;
    isFull = false;
    await untilHealed(first, 3);
  });

  it('during maintenance, which survives a change of leader and ends by itself', async () => {
    const [first, second] = await start({ members: 4 });
    await announce(first, longMs);
    await cluster.kill(first);
    await cluster.elapse(longMs - 1000);
    expect(rulesAt(second)).toEqual(['node-1 maintenance']);
    await cluster.elapse(afterMs - 1000);
    expect(rulesAt(second)).toEqual(['node-1 waiting']);
    await untilHealed(second, 3);
  });

  it('during maintenance, which an operator can end early', async () => {
    const [first, second] = await start({ members: 4 });
    await announce(first, 3_600_000);
    expect(second.node?.status().healing?.maintenanceMs).toBeGreaterThan(3_590_000);
    await announce(second, 0);
    expect(first.node?.status().healing).toEqual({ afterMs, members: [] });
  });
});
