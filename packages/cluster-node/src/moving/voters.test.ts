import { setImmediate } from 'node:timers/promises';
import { afterEach, expect, it } from 'vitest';
import { TestCluster, type TestMember } from '../testing/test-cluster.ts';

let cluster: TestCluster;
afterEach(() => cluster.close());

async function until(isSo: () => boolean): Promise<void> {
  for (let turns = 0; !isSo() && turns < 200; turns += 1) await cluster.elapse(250);
  expect(isSo()).toBe(true);
}

it('a member that decides about the topology can leave: another one decides in its place', async () => {
  cluster = await TestCluster.start({ turn: () => setImmediate() });
  await cluster.elapse(100);
  const [first, second] = cluster.members as [TestMember, TestMember];
  const fourth = await cluster.addMember();
  await cluster.elapse(3000);
  const state = () => second.node?.topology.state;
  await until(() => state()?.elastic?.moving.length === 0);
  expect(state()?.voters).toContain(first.id);
  let outcome = '';
  second.node?.changeMembers({ kind: 'leave', name: 'node-1' }, 5000, (result) => (outcome = result.outcome));
  await until(() => first.fatal !== undefined);
  expect([outcome, first.fatal]).toMatchObject(['changed', { code: 'LEFT' }]);
  await cluster.kill(first);
  expect(state()?.voters).toHaveLength(3);
  expect(state()?.voters).toContain(fourth.id);
  // They decide without it.
  let change = '';
  const create = { kind: 'create', name: 'more', settings: {} } as const;
  fourth.node?.changeKeyspace({ change: create, timeoutMs: 5000 }, (result) => (change = result.outcome));
  await until(() => change !== '');
  expect(change).toBe('changed');
});

it('a cluster that began with two members has two voters, as in release 0.1.0, and one after a new weight', async () => {
  cluster = await TestCluster.start({ turn: () => setImmediate(), members: 2 });
  await cluster.elapse(3000);
  const [first] = cluster.members as [TestMember];
  const voters = () => first.node?.topology.state.voters;
  expect(voters()).toHaveLength(2);
  await cluster.changeMembers(first, { kind: 'weigh', name: 'node-2', weight: 2 });
  await until(() => voters()?.length === 1);
});
