// @module-tag thorough
import { setImmediate } from 'node:timers/promises';
import { zeroStamp } from '@kv/quorum';
import { decodeFrame, encodeFrame } from '@kv/wire';
import { features } from '@kv/wire/internal';
import { afterEach, describe, expect, it } from 'vitest';
import type { ClusterNodeOptions } from '../../base/options.ts';
import { awaitedAt } from '../../cluster/topology/removed-members.ts';
import { restoringName } from '../../cluster/topology/restoring-name.ts';
import { defaultStrategies } from '../../node/strategies.ts';
import { TestCluster } from '../../testing/test-cluster.ts';
import type { TestMember } from '../../testing/test-member.ts';
import { withoutIdle } from '../rebalance/member-change.ts';
import { readCheckpoint, unmergedKeys } from './hand-back-files.ts';
import { mergeRecord } from './merge-record.ts';

const purgeAfterMs = 8000;
const options = { removeDownAfterMs: 4000, repairIntervalMs: 3_600_000, purgeAfterMs, purgeIntervalMs: 1000 };
const keyspaces = [
  { name: 'carts', replicas: 3, conflict: 'siblings' },
  { name: 'strong', replicas: 3, mode: 'strong' },
] as const;
const keys = Array.from({ length: 40 }, (_, index) => `key ${index}`);

let cluster: TestCluster;
let first: TestMember;
let lost: TestMember;
/** The keys that `lost` owns. For other keys it can keep only hints. */
let owned: string[];
/** The members that have no disk space. */
const full = new Set<TestMember>();
/** The keys whose offers the owners refuse. */
const refused = new Set<string>();
const offered: string[] = [];
afterEach(() => {
  full.clear();
  refused.clear();
  offered.length = 0;
  return cluster.close();
});

const total = 1e9;
const diskSpace = (member: TestMember) => ({ total, free: full.has(member) ? 0 : total });
const refusingMerge: typeof mergeRecord = async (parts, old) => {
  const key = new TextDecoder().decode(old.key);
  offered.push(key);
  return refused.has(key) ? { member: first.id, code: 'DISK_FULL' } : mergeRecord(parts, old);
};
const strategies = { ...defaultStrategies, mergeRecord: refusingMerge };

async function start(more: Partial<ClusterNodeOptions> = {}, setUp = {}): Promise<void> {
  const settings = { turn: setImmediate, members: 4, partitions: 8, keyspaces, diskSpace, strategies };
  cluster = await TestCluster.start({ ...settings, ...setUp, options: { ...options, ...more } });
  [first, , , lost] = cluster.members as [TestMember, TestMember, TestMember, TestMember];
  owned = keys.filter((key) => cluster.placesOf(key).owners.includes(lost));
  await cluster.elapse(3000);
}

async function cutOff(member = lost): Promise<void> {
  for (const other of cluster.members) if (other !== member) cluster.cut(member, other);
  await cluster.elapseUntil(() => member.node!.status().members.filter(({ state }) => state === 'down').length === 3);
}

async function untilRemoved(member = lost): Promise<void> {
  await cluster.elapseUntil(() => first.node!.topology.member(member.id) === undefined);
  await cluster.kill(member);
  await cluster.elapseUntil(() => first.node!.plans.current().state === 'still');
}

const handBacksAt = ({ node }: TestMember) => node!.status().handBacks ?? [];
const purged = () => cluster.members.reduce((sum, { node }) => sum + (node?.counters.deletionsPurged ?? 0), 0);

async function rejoin(formerly = lost): Promise<TestMember> {
  const returned = await cluster.addMember({ formerly });
  await cluster.elapseUntil(() => handBacksAt(returned).every(({ state }) => state !== 'running'));
  return returned;
}

/** The new member gets no answers to its reads, so its hand-back cannot end. */
async function rejoinStuck(formerly = lost): Promise<TestMember> {
  const returned = await cluster.addMember({ formerly });
  returned.intercept = (frame, from) => {
    if (!/^replica-(read|scan)-reply$/.test(decodeFrame(frame).message.type)) returned.node?.receive(from, frame);
  };
  return returned;
}

async function rejoinWithoutLogs(): Promise<TestMember> {
  for (const name of await lost.disk.list('')) if (name.endsWith('.log')) await lost.disk.remove(name);
  return rejoin();
}

async function valuesOf(wanted: readonly string[], keyspace = 'default') {
  const results = await Promise.all(wanted.map((key) => cluster.get(first, key, { keyspace, r: 2, sloppy: false })));
  return results.map((result) =>
    result.outcome === 'found' ? new TextDecoder().decode(result.value) : result.outcome,
  );
}

async function putAll(at: TestMember, wanted: readonly string[], text: string, more = {}): Promise<void> {
  for (const key of wanted) expect(await cluster.put(at, key, text, more)).toMatchObject({ outcome: 'applied' });
}

async function listedKeys(): Promise<string[]> {
  const listed = await Array.fromAsync(unmergedKeys(lost.disk, 1), (key) => new TextDecoder().decode(key));
  return listed.sort();
}

/** Writes keys of one partition that `lost` owns, and returns them in their order. */
async function putMany(at: TestMember, count: number, more: object, suffix = ''): Promise<string[]> {
  const many = Array.from({ length: count }, (_, index) => `{${owned[0]}}${10_000 + index}${suffix}`);
  const request = { keyspace: 'default', value: new TextEncoder().encode('many'), contentType: 'text/plain', ...more };
  let applied = 0;
  for (const [index, key] of many.entries()) {
    const done = ({ outcome }: { outcome: string }) => void (applied += Number(outcome === 'applied'));
    at.node!.put({ ...request, key: new TextEncoder().encode(key) }, done, (error) =>
      expect.unreachable(error.message),
    );
    if (index % 100 === 99 || index === many.length - 1) await cluster.elapseUntil(() => applied > index);
  }
  return many;
}

async function restart(member: TestMember): Promise<void> {
  await cluster.kill(member);
  await cluster.restart(member);
}

async function expectFolderKept(returned: TestMember): Promise<void> {
  full.add(returned);
  await cluster.elapse(2000);
  await restart(returned);
  await cluster.elapse(3000);
  expect(returned.predecessors).toHaveLength(1);
  full.delete(returned);
}

describe('a removed member that returns', () => {
  it('hands back its copies, hints, siblings and deletions, but replaces no later write', async () => {
    await start();
    const [deleted = '', replaced = '', ...others] = owned;
    const hinted = keys.filter((key) => !owned.includes(key));
    await putAll(first, [deleted, 'known'], 'before', { w: 3 });
    await cluster.change(first, deleted, 'strong');
    await cutOff();
    await putAll(lost, [replaced, ...others, ...hinted], 'cut off', { w: 1 });
    await putAll(lost, [deleted], 'cut off', { w: 1, keyspace: 'carts' });
    await cluster.delete(lost, deleted, { w: 1 });
    await cluster.elapse(1000);
    await putAll(first, [replaced], 'later');
    await putAll(first, [deleted], 'later', { keyspace: 'carts' });
    await untilRemoved();
    const returned = await rejoin();

    expect(new Set(await valuesOf([...others, ...hinted]))).toEqual(new Set(['cut off']));
    expect(await valuesOf([deleted, replaced, 'known'])).toEqual(['absent', 'later', 'before']);
    expect(await cluster.get(first, deleted, { keyspace: 'carts' })).toMatchObject({ siblings: { length: 2 } });
    const complete = { member: 'node-5', state: 'complete', merged: keys.length, unmerged: 0 };
    expect([handBacksAt(returned), handBacksAt(first)]).toMatchObject([[complete], [complete]]);
    expect(returned.logged).toContain('hand-back-complete');
  });

  it('delays the purge of tombstones from its removal until the end of its hand-back', async () => {
    await start();
    await putAll(first, owned, 'before', { w: 3 });
    await cutOff();
    await putAll(lost, ['new'], 'cut off', { w: 1 });
    for (const key of [...owned, 'other']) await cluster.delete(first, key);
    await untilRemoved();
    await cluster.elapse(3 * purgeAfterMs);
    expect(first.node!.status().healing?.awaited).toMatchObject([{ name: 'node-4', atRisk: false }]);
    const returned = await rejoinStuck();
    await cluster.elapse(purgeAfterMs);
    expect([purged(), first.node!.status().healing?.awaited]).toEqual([0, undefined]);

    returned.intercept = undefined;
    await cluster.elapseUntil(() => purged() >= 3 * owned.length);
    expect(handBacksAt(first)).toMatchObject([{ state: 'complete', merged: 1 }]);
    expect(await valuesOf([...owned, 'new'])).toEqual([...owned.map(() => 'absent'), 'cut off']);
  });

  it('after the wait has ended revives no deleted key, and reports its unmerged keys until its directory is deleted', async () => {
    await start({ awaitRemovedMs: 1000 });
    await putAll(first, owned, 'before', { w: 3 });
    await cutOff();
    for (const key of owned) await cluster.delete(first, key);
    await untilRemoved();
    await cluster.elapseUntil(() => purged() === 3 * owned.length);
    const returned = await rejoin();
    expect(new Set(await valuesOf(owned))).toEqual(new Set(['absent']));
    expect(await listedKeys()).toEqual(owned.toSorted());

    await expectFolderKept(returned);
    expect(handBacksAt(returned)).toMatchObject([{ state: 'incomplete', merged: 0, unmerged: owned.length }]);
    for (const name of await lost.disk.list('')) await lost.disk.remove(name);
    await cluster.elapseUntil(() => handBacksAt(returned).length + handBacksAt(first).length === 0);
  });

  it.each([
    ['running', () => rejoinStuck()],
    ['incomplete', () => rejoinWithoutLogs()],
  ])('is refused an automatic leave while its hand-back is %s', async (state, join) => {
    await start();
    await cutOff();
    await putAll(lost, ['new'], 'cut off', { w: 1 });
    await untilRemoved();
    await join();
    await cluster.elapseUntil(() => handBacksAt(first)[0]?.state === state);
    const { member: name } = handBacksAt(first)[0]!;
    const leave = (leaver: string) => cluster.changeMembers(first, { kind: 'leave', name: leaver, automatic: true });
    const refusal = (text: string) => ({
      error: { code: 'NOT_WANTED', message: expect.stringContaining(text) as string },
    });
    expect(await leave(name)).toMatchObject(refusal('has not handed back'));
    expect(await leave('node-2')).toMatchObject(refusal('does not want fewer nodes'));
  });

  it('delays its automatic leave while its hand-back is incomplete, until an operator repeats the leave', async () => {
    const policy = { decide: () => ({ members: 3, rule: 'load', because: 'the test wants it' }) };
    await start({}, { scaling: () => ({ policy, acts: true, bounds: { min: 3, max: 9 }, loop: () => 0 }) });
    await cutOff();
    await putAll(lost, ['new'], 'cut off', { w: 1 });
    await untilRemoved();
    first.intercept = (frame, from) => {
      if (decodeFrame(frame).message.type !== 'hand-back-report') first.node?.receive(from, frame);
    };
    const { id } = await rejoinWithoutLogs();
    await cluster.elapseUntil(
      () => first.node!.plans.current().state === 'still' && first.node!.status().scaling.wanted === 3,
    );
    const leave = { kind: 'leave', name: first.node!.topology.member(id)!.name } as const;
    expect(await cluster.changeMembers(first, { ...leave, automatic: true })).toMatchObject({ outcome: 'changed' });
    await cluster.elapse(20_000);
    expect(first.node!.topology.member(id)).toBeDefined();
    await cluster.changeMembers(first, leave);
    await cluster.elapseUntil(() => first.node!.topology.member(id) === undefined);
  });

  it('merges nothing into a keyspace that a restore has replaced, and counts those keys', async () => {
    await start();
    await cutOff();
    await putAll(lost, owned, 'cut off', { w: 1 });
    await cluster.elapseUntil(() => first.node!.topology.member(lost.id) === undefined);
    await cluster.elapseUntil(() => first.node!.plans.current().state === 'still');
    const name = restoringName(1, 'ab');
    for (const change of [
      { kind: 'create', name, settings: {} },
      { kind: 'rename', name, to: 'default', replaces: true },
    ] as const) {
      expect(await cluster.changeKeyspace(first, change)).toMatchObject({ outcome: 'changed' });
    }
    // A connection has survived the network cut, so the member stores a topology that lacks the old keyspace.
    const header = {
      operationId: 1,
      keyspaceId: 0,
      deadlineMs: 1000,
      epoch: first.node!.topology.epoch,
      stamp: zeroStamp,
    };
    lost.node!.receive(first.id, encodeFrame(header, { type: 'topology-adopt', topology: first.node!.topology.state }));
    await cluster.elapseUntil(() => lost.fatal !== undefined);
    await cluster.kill(lost);
    expect(handBacksAt(await rejoin())).toMatchObject([{ state: 'incomplete', merged: 0, unmerged: owned.length }]);
    expect(new Set(await valuesOf(owned))).toEqual(new Set(['absent']));
  });

  it('counts no keys of a dropped keyspace', async () => {
    await start();
    await cutOff();
    await putAll(lost, owned, 'cut off', { w: 1, keyspace: 'carts' });
    await untilRemoved();
    await cluster.changeKeyspace(first, { kind: 'drop', name: 'carts' });
    expect(handBacksAt(await rejoin())).toMatchObject([{ state: 'complete', merged: 0 }]);
  });

  it('is still awaited if it rejoins under a new id, never starts, and is removed again', async () => {
    await start();
    await cutOff();
    await untilRemoved();
    const member = { id: '00000000-0000-4000-8000-000000000099', address: 'memory:99' };
    await cluster.changeMembers(first, { kind: 'join', member, formerly: lost.id });
    const { state } = first.node!.topology;
    const without = withoutIdle(state, { isDrained: () => false, isMissing: (id) => id === member.id });
    expect(without.members).toHaveLength(3);
    expect(awaitedAt(without, cluster.time.wallMs())).toMatchObject([{ id: member.id }]);
  });

  it('must be upgraded first if its release is too old', async () => {
    await start();
    const hello = lost.node!.hello('node');
    await cutOff();
    await untilRemoved();
    const refusalOf = (known: number) => () => first.node!.checkHello({ ...hello, features: known });
    expect(refusalOf(hello.features & ~features.release10)).toThrow('upgrade all nodes to 0.12.0 first');
    expect(refusalOf(hello.features)).toThrow(expect.objectContaining({ code: 'REMOVED' }));
  });

  it('merges nothing from the directory of a member of another cluster', async () => {
    await start();
    await cutOff();
    await putAll(lost, ['key'], 'cut off', { w: 1 });
    await untilRemoved();
    const returned = await rejoin({ ...lost, id: '00000000-0000-4000-8000-000000000077' });
    expect(handBacksAt(returned)).toMatchObject([{ state: 'incomplete', merged: 0 }]);
    expect(await valuesOf(['key'])).toEqual(['absent']);
  });

  it('hands back both old data directories if it is removed twice, and cannot leave before it has done so', async () => {
    await start();
    await cutOff();
    await putAll(lost, ['first'], 'cut off', { w: 1 });
    await untilRemoved();
    const returned = await rejoinStuck();
    await cluster.elapse(5000);
    await cutOff(returned);
    await putAll(returned, ['second'], 'cut off', { w: 1 });
    await untilRemoved(returned);

    const third = await rejoinStuck(returned);
    await cluster.elapse(5000);
    await cluster.changeMembers(first, { kind: 'leave', name: 'node-6' });
    await cluster.elapse(20_000);
    expect(first.node!.topology.member(third.id)).toBeDefined();
    third.intercept = undefined;
    await cluster.elapseUntil(() => first.node!.topology.member(third.id) === undefined);
    expect(await valuesOf(['first', 'second'])).toEqual(['cut off', 'cut off']);
  });

  it('starts although its old directory is unreadable, delays the purge, and tries again at its next start', async () => {
    await start();
    await putAll(first, owned, 'before', { w: 3 });
    await cutOff();
    await putAll(lost, ['new'], 'cut off', { w: 1 });
    for (const key of owned) await cluster.delete(first, key);
    await untilRemoved();
    const logs = (await lost.disk.list('')).filter((name) => name.endsWith('.log'));
    for (const name of logs) await lost.disk.rename(name, `away-${name}`);
    const returned = await rejoin();
    await cluster.elapse(2 * purgeAfterMs);
    expect(handBacksAt(returned)).toMatchObject([{ state: 'incomplete', unreadable: expect.any(String) as unknown }]);
    expect(returned.warned).toContain('hand-back-incomplete');
    expect(purged()).toBe(0);
    await expectFolderKept(returned);

    for (const name of logs) await lost.disk.rename(`away-${name}`, name);
    await cluster.stop(returned);
    await cluster.restart(returned);
    await cluster.elapseUntil(() => handBacksAt(returned)[0]?.state === 'complete');
    expect(await valuesOf(['new'])).toEqual(['cut off']);
  });
});

describe('a hand-back', () => {
  const checkpointFile = 'hand-back-checkpoint';

  async function rejoinUntilPostponed(count: number): Promise<TestMember> {
    const returned = await cluster.addMember({ formerly: lost });
    await cluster.elapse(6000);
    await cluster.elapseUntil(() => handBacksAt(first)[0]?.postponed === count);
    return returned;
  }

  it.each(['default', 'carts'])(
    'finds the missing keys of keyspace %s with few requests, even after a split and many new writes',
    async (keyspace) => {
      await start();
      await putMany(first, 600, { keyspace, w: 3 });
      await cutOff();
      const missing = await putMany(lost, 3, { keyspace, w: 1 }, ' missing');
      await untilRemoved();
      for (const suffix of ['a', 'b']) await putMany(first, 600, { keyspace, w: 3 }, suffix);
      expect(await cluster.split(first, 16)).toMatchObject({ outcome: 'changed' });
      let requests = 0;
      cluster.tap(({ type }) => (requests += Number(type === 'replica-read' || type === 'replica-scan')));
      expect(handBacksAt(await rejoin())).toMatchObject([{ state: 'complete', merged: 3 }]);
      expect(new Set(offered)).toEqual(new Set(missing));
      expect(requests).toBeLessThan(20);
    },
  );

  it('postpones values that full disks refuse, and keeps the tombstones and its directory until the values are stored', async () => {
    await start();
    await putAll(first, owned, 'before', { w: 3 });
    await cutOff();
    const [grown = '', ...deleted] = owned;
    await putAll(lost, [grown], 'a longer value', { w: 1 });
    for (const key of deleted) await cluster.delete(lost, key, { w: 1 });
    await untilRemoved();
    for (const member of cluster.members) full.add(member);
    const returned = await rejoinUntilPostponed(1);
    expect(returned.warned).toContain('hand-back-postponed');
    expect(new Set(await valuesOf(deleted))).toEqual(new Set(['absent']));

    offered.length = 0;
    await expectFolderKept(returned);
    await cluster.elapse(purgeAfterMs);
    expect(handBacksAt(returned)).toMatchObject([{ state: 'running', merged: deleted.length, postponed: 1 }]);
    expect([new Set(offered), purged()]).toEqual([new Set([grown]), 0]);

    full.clear();
    await cluster.elapseUntil(() => purged() > 0);
    // The new member had space for the value, so repair may spread it before the next retry counts it as merged.
    expect(handBacksAt(returned)).toMatchObject([{ state: 'complete', unmerged: 0 }]);
    expect(await valuesOf([grown])).toEqual(['a longer value']);
  });

  it('resumes in the middle of a bucket', async () => {
    await start();
    await cutOff();
    const many = await putMany(lost, 1100, { w: 1 });
    await untilRemoved();
    const returned = await cluster.addMember({ formerly: lost });
    await cluster.elapseUntil(() => offered.includes(many[1030]!));
    await cluster.kill(returned);
    const checkpoint = await readCheckpoint(lost.disk);
    expect(checkpoint?.merged).toBeGreaterThan(400);
    const starts: string[] = [];
    cluster.tap((message) => message.type === 'replica-scan' && starts.push(new TextDecoder().decode(message.gte)));
    await cluster.restart(returned);
    await cluster.elapseUntil(() => handBacksAt(returned)[0]?.state === 'complete');
    expect(starts).not.toContain(many[0]);
    expect(new Set(offered)).toEqual(new Set(many));
    expect(new Set(await valuesOf(many.slice(1000)))).toEqual(new Set(['many']));
  });

  it.each(['intact', 'corrupt'])(
    'lists each unmerged key once, even if it postponed many keys and restarts with a checkpoint that is %s',
    async (state) => {
      await start({ awaitRemovedMs: 1000 });
      await cutOff();
      const many = await putMany(lost, 600, { w: 1 });
      await cluster.elapse(1000);
      await cluster.delete(first, `{${owned[0]}}`);
      await untilRemoved();
      await cluster.elapseUntil(() => purged() === 3);
      for (const key of many.filter((_, index) => index % 2 === 0)) refused.add(key);
      const returned = await cluster.addMember({ formerly: lost });
      await cluster.elapse(6000);
      await cluster.kill(returned);
      expect((await readCheckpoint(lost.disk))?.spans.length).toBeLessThan(refused.size);
      if (state === 'corrupt') lost.disk.place(checkpointFile, lost.disk.contents(checkpointFile).with(-10, 1));
      refused.clear();
      await cluster.restart(returned);
      await cluster.elapseUntil(() => handBacksAt(returned)[0]?.state === 'incomplete');
      expect(handBacksAt(returned)).toMatchObject([{ unmerged: many.length }]);
      expect(await listedKeys()).toEqual(many);
    },
  );

  it('tries an unreadable value again after a restart, instead of skipping the value', async () => {
    await start({ storage: { memtableBytes: 8192, separateBytes: 2000 } });
    await cutOff();
    await putAll(lost, owned, 'x'.repeat(5000), { w: 1 });
    await putAll(lost, ['refused'], 'cut off', { w: 1 });
    await untilRemoved();
    const name = (await lost.disk.list('')).find((each) => each.includes('.val'))!;
    const intact = lost.disk.contents(name).slice();
    lost.disk.place(name, intact.with(1000, 0));
    refused.add('refused');
    const returned = await rejoinUntilPostponed(1);
    refused.clear();
    await restart(returned);
    await cluster.elapseUntil(() => handBacksAt(returned)[0]?.state === 'incomplete');
    await expectFolderKept(returned);

    lost.disk.place(name, intact);
    await restart(returned);
    await cluster.elapseUntil(() => handBacksAt(returned)[0]?.state === 'complete');
    expect(await valuesOf(owned)).not.toContain('absent');
  });

  it('leaves a directory that counts as free space once merged, and is deleted only when the space is needed', async () => {
    await start();
    await putAll(first, owned, 'x'.repeat(10_000), { w: 3 });
    await cutOff();
    await untilRemoved();
    const returned = await rejoin();
    await restart(returned);
    await cluster.elapse(3000);
    const [rooms] = await Promise.all([first.node!.room.ofMembers(), cluster.elapse(500)]);
    expect(rooms[3]!.spareBytes! - rooms[0]!.spareBytes!).toBeGreaterThan(owned.length * 9000);
    expect(returned.predecessors).toHaveLength(1);
    full.add(returned);
    await cluster.elapseUntil(() => handBacksAt(first).length === 0);
    expect(returned.predecessors).toHaveLength(0);
    expect(returned.logged).toContain('removed-folder-deleted');
  });
});
