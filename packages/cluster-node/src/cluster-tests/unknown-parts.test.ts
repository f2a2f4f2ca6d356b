/** A later release may add parts to the topology that this release does not know. Every topology change must keep these parts. */
// @module-tag thorough
import { setImmediate } from 'node:timers/promises';
import type { KeyspaceChange, TopologyState } from '@kv/wire';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { TopologyChangeResult } from '../cluster/consensus/topology-changer.ts';
import { firstTopology } from '../cluster/topology/first-topology.ts';
import type { ClusterNode } from '../node/cluster-node.ts';
import type { MemberChange } from '../services/rebalance/member-change.ts';
import { TestCluster } from '../testing/test-cluster.ts';
import type { TestMember } from '../testing/test-member.ts';

let cluster: TestCluster;
/** The size that the autoscaler asks for. */
let wanted: number | undefined;

const present = (): TestMember[] => cluster.members.filter(({ node }) => node !== undefined);
const node = (): ClusterNode => present()[0]!.node!;
const state = (): TopologyState => node().topology.state;
const nameOf = ({ id }: TestMember): string => node().topology.member(id)!.name;

async function start(unknownParts: TopologyState['unknownParts']): Promise<void> {
  const decide = () => ({ members: wanted ?? state().members.length, rule: 'load' as const, because: 'a test' });
  cluster = new TestCluster({
    turn: () => setImmediate(),
    partitions: 8,
    keyspaces: [{ name: 'strong', replicas: 3, mode: 'strong' }],
    options: { removeDownAfterMs: 25_000 },
    scaling: () => ({ policy: { decide }, acts: true, bounds: { min: 3, max: 9 }, loop: () => 0 }),
  });
  for (const member of cluster.members) {
    member.joined = { ...firstTopology(cluster.topology), unknownParts };
    await cluster.open(member, { create: true });
    // After a restart, the node must read the unknown parts from its disk.
    member.joined = undefined;
  }
  for (const member of cluster.members) member.node!.start();
  await cluster.elapse(2000);
}

async function made(ask: (done: (result: TopologyChangeResult) => void) => void): Promise<void> {
  const { epoch } = state();
  let result: TopologyChangeResult | undefined;
  ask((given) => (result = given));
  await cluster.elapseUntil(() => result !== undefined);
  if (result?.outcome === 'refused') throw result.error;
  expect(result).toMatchObject({ outcome: 'changed' });
  expect(state().epoch).toBeGreaterThan(epoch);
}

async function settled(): Promise<void> {
  await cluster.elapse(3000);
  await cluster.elapseUntil(() => (state().elastic?.moving.length ?? 0) === 0);
}

const changeMembers = (change: MemberChange) => made((done) => node().changeMembers(change, 5000, done));

async function join(options: Parameters<TestCluster['addMember']>[0] = {}): Promise<TestMember> {
  const member = await cluster.addMember(options);
  await settled();
  return member;
}

async function lose(...members: TestMember[]): Promise<void> {
  for (const member of members) await cluster.kill(member);
  await cluster.elapseUntil(() => node().members.filter(({ state }) => state === 'down').length === members.length);
}

async function leave(member: TestMember): Promise<void> {
  await changeMembers({ kind: 'leave', name: nameOf(member) });
  await cluster.elapseUntil(() => node().topology.member(member.id) === undefined);
  await cluster.stop(member);
}

async function changeKeyspaces(...changes: KeyspaceChange[]): Promise<void> {
  for (const change of changes) {
    await made((done) => node().changeKeyspace({ change, timeoutMs: 5000 }, done));
    await settled();
  }
}

type Story = () => Promise<unknown>;

/** Each scenario ends with three members. The type demands a scenario for each new kind of member change. */
const stories: Record<MemberChange['kind'], Story> & Record<string, Story> = {
  async join() {
    const lost = present()[1]!;
    await lose(lost);
    await join({ instead: nameOf(lost) });
  },
  leave: async () => leave(await join()),
  async weigh() {
    const member = await join();
    await changeMembers({ kind: 'weigh', name: nameOf(member), weight: 3 });
    await settled();
    await leave(member);
  },
  'name-data-centre': () =>
    changeMembers({ kind: 'name-data-centre', dataCentre: 'berlin', from: state().members[0]!.dataCentre }),
  async 'name-rack'() {
    for (const rack of ['a', 'zone-a'])
      await changeMembers({ kind: 'name-rack', rack, members: [nameOf(present()[0]!)] });
  },
  async remove() {
    const member = await join();
    await lose(member);
    await changeMembers({ kind: 'remove', name: nameOf(member) });
  },
  async recover() {
    const lost = present().slice(1);
    await lose(...lost);
    await changeMembers({ kind: 'recover', lost: lost.map(nameOf), acceptDataLoss: true });
    await settled();
    await join();
    await join();
  },
  async 'remove-centres'() {
    await lose(await join({ dataCentre: 'paris' }));
    await changeMembers({ kind: 'remove-centres', dataCentres: ['paris'], acceptDataLoss: true });
  },
  async healing() {
    const formerly = await join();
    await lose(formerly);
    await cluster.elapseUntil(() => node().topology.member(formerly.id) === undefined);
    await settled();
    await leave(await join({ formerly }));
  },
  async maintenance() {
    for (const forMs of [60_000, 0]) await made((done) => node().healing.announceMaintenance(forMs, 5000, done));
  },
  async plans() {
    const member = await join();
    // The moves of the leaving member cannot end while it receives no frames.
    await changeMembers({ kind: 'leave', name: nameOf(member) });
    member.intercept = () => {};
    await cluster.elapseUntil(() => state().elastic!.moving.length > 0);
    for (const change of ['pause', 'resume', 'call-off'] as const)
      await made((done) => node().plans.change(change, 500, done));
    member.intercept = undefined;
    await settled();
    await leave(member);
  },
  keyspaces: () =>
    changeKeyspaces(
      { kind: 'create', name: 'new', replicas: 1, settings: { changesKeptMs: 60_000 } },
      { kind: 'alter', name: 'new', replicas: 3, settings: { changesKeptMs: 0 } },
      { kind: 'alter', name: 'new', replicas: 2, settings: {} },
      { kind: 'rename', name: 'new', to: 'renamed', replaces: false },
      { kind: 'drop', name: 'renamed' },
    ),
  async tokens() {
    const [first, second] = ['a', 'b'].map((digit) => ({
      id: digit.repeat(8),
      sha256: digit.repeat(64),
      createdMs: 1,
    }));
    const entry = { ...first!, name: 'shop', admin: true, metrics: false, grants: [] };
    await made((done) => node().access.change({ kind: 'create', entry }, 5000, done));
    await made((done) => node().access.change({ kind: 'rotate', id: entry.id, to: second!, untilMs: 2 }, 5000, done));
    await made((done) => node().access.change({ kind: 'revoke', id: second!.id }, 5000, done));
  },
  async autoscaler() {
    await made((done) => node().autoscaler.change({ bounds: { min: 3, max: 5 } }, 5000, done));
    wanted = 4;
    await cluster.elapseUntil(() => state().elastic?.wanted === 4);
    wanted = undefined;
  },
  split: () => made((done) => node().split(16, 5000, done)),
  async restart() {
    const members = present();
    for (const member of members) await cluster.kill(member);
    for (const member of members) await cluster.restart(member);
  },
};

const parts = fc.uniqueArray(fc.record({ tag: fc.integer({ min: 129, max: 255 }), bytes: fc.uint8Array() }), {
  minLength: 1,
  maxLength: 3,
  selector: ({ tag }) => tag,
});
const names = Object.keys(stories);

it('every node keeps the unknown parts of a topology through every kind of change, in any order, and a restart', async () => {
  const property = fc.property(parts, fc.shuffledSubarray(names, { minLength: names.length }), async (drawn, order) => {
    const unknownParts = drawn.toSorted((a, b) => a.tag - b.tag);
    await start(unknownParts);
    await using _ = cluster;
    for (const name of [...order, 'restart']) {
      await stories[name]!();
      await settled();
      const kept = present().map((member) => member.node!.topology.state.unknownParts);
      expect(kept, `after ${name}`).toEqual([unknownParts, unknownParts, unknownParts]);
    }
  });
  await fc.assert(property, { numRuns: 2, endOnFailure: true });
});
