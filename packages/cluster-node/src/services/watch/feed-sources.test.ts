/** Watchers of a prefix in a cluster that is large, or whose members and ranges change. */
import { setImmediate } from 'node:timers/promises';
import { decodeChangesCursor, decodeFrame, features } from '@kv/wire';
import { afterEach, describe, expect, it } from 'vitest';
import { memberWaitMs } from '../../cluster/calls/long-polls.ts';
import { defaultStrategies } from '../../node/strategies.ts';
import { TestCluster, type TestClusterSettings } from '../../testing/test-cluster.ts';
import type { TestMember } from '../../testing/test-member.ts';
import { TestMirror } from '../../testing/test-mirror.ts';

let cluster: TestCluster;
let a: TestMember;
let b: TestMember;
let c: TestMember;

async function start({ defaultKeyspace, ...settings }: Partial<TestClusterSettings> = {}) {
  cluster = await TestCluster.start({
    ...{ turn: () => setImmediate(), partitions: 8, ...settings },
    defaultKeyspace: { changesKeptMs: 3_600_000, sloppy: false, ...defaultKeyspace },
    // Repair would hide a missed entry.
    options: { repairIntervalMs: 3_600_000 },
  });
  [a, b, c] = cluster.members as [TestMember, TestMember, TestMember];
  await cluster.elapse(1000);
}
afterEach(() => cluster.close());

/** Makes cursors as in a large cluster. */
const asIfLarge: Partial<TestClusterSettings> = {
  strategies: { ...defaultStrategies, watches: (parts) => defaultStrategies.watches({ ...parts, exactMembers: 0 }) },
};
const mirrorAt = (at: TestMember, prefix = '') => new TestMirror(cluster, 'default', prefix).catchUp(at);
const eventsOf = ({ seen }: TestMirror) => seen.filter((text) => !text.includes('='));
const briefOf = ({ cursor }: TestMirror) => decodeChangesCursor(cursor!).brief;
const keys = Array.from({ length: 20 }, (_, index) => `k${index}`);
const putAll = (text: string) => Promise.all(keys.map((key) => cluster.put(a, key, text)));
const allWith = (text: string) => keys.map((key) => `${key}=${text}`).sort();
const nameOf = ({ id }: TestMember) => a.node!.topology.member(id)!.name;

/** Lets the feeds of clients that are away end. */
const stayAway = () => cluster.elapse(14_000);

/** @param mirror polls meanwhile */
async function leave(members: readonly TestMember[], mirror?: TestMirror) {
  for (const member of members) await cluster.changeMembers(a, { kind: 'leave', name: nameOf(member) });
  const haveLeft = () => members.every(({ id }) => a.node!.topology.member(id) === undefined);
  while (mirror !== undefined && !haveLeft()) await mirror.poll(a);
  await cluster.elapseUntil(haveLeft);
}

async function restart(member: TestMember, restored = false) {
  await cluster.kill(member);
  await cluster.restart(member, { restored });
  await cluster.elapseUntil(() => member.node?.ready === true);
}

/** Returns the ids of the members that get a read of their journal from now on. */
function noteAsked(): Set<string> {
  const asked = new Set<string>();
  for (const member of cluster.members) {
    member.intercept = (frame, from) => {
      if (decodeFrame(frame).message.type === 'journal-read') asked.add(member.id);
      member.node?.receive(from, frame);
    };
  }
  return asked;
}

function pretendEarlierRelease(member: TestMember) {
  const hello = member.node!.hello('node');
  a.node!.checkHello({ ...hello, features: hello.features & ~features.release4 });
}

describe('a cursor with one position for all members', () => {
  it('continues at any member, also after all have restarted', async () => {
    await start(asIfLarge);
    await putAll('1');
    const mirror = await mirrorAt(a);
    expect(briefOf(mirror)).toMatchObject({ listed: [], shared: { members: 3 } });
    for (const member of [a, b, c]) await restart(member);
    await cluster.put(b, 'k0', '2');
    expect((await mirror.catchUp(c)).seen.slice(keys.length)).toEqual(['synced', 'k0=2']);
  });

  it('follows the time while members are idle, so it outlives the entries that it has passed', async () => {
    await start({ ...asIfLarge, members: 4, defaultKeyspace: { replicas: 1, changesKeptMs: 8000 } });
    const mirror = await mirrorAt(a);
    for (let round = 0; round < 12; round += 1) {
      await cluster.put(a, 'k', `${round}`);
      await mirror.catchUp(a);
      await cluster.elapse(500);
    }
    expect(briefOf(mirror)!.listed.length).toBeLessThanOrEqual(1);
    expect([eventsOf(await mirror.catchUp(b)), mirror.contents]).toEqual([['synced'], ['k=11']]);
  });

  it('lists a member that is down, and finds what only that one has', async () => {
    await start({ ...asIfLarge, defaultKeyspace: { replicas: 1 } });
    const key = keys.find((each) => cluster.placesOf(each).owners[0] === c) as string;
    const mirror = await mirrorAt(a);
    await stayAway();
    await cluster.put(a, key, '1');
    await cluster.kill(c);
    await mirror.catchUp(a);
    expect(briefOf(mirror)!.listed).toHaveLength(1);
    await cluster.restart(c);
    await cluster.elapse(3000);
    expect((await mirror.catchUp(b)).seen).toEqual(['synced', `${key}=1`]);
  });

  it('brings a client forward that takes one reply from each feed', async () => {
    await start({ ...asIfLarge, members: 5 });
    const mirror = await mirrorAt(a);
    await putAll('1');
    await cluster.elapse(100);
    const counts: number[] = [];
    for (const member of cluster.members.slice(1)) counts.push((await mirror.poll(member)).states.length);
    expect([mirror.contents, counts.at(-1)]).toEqual([allWith('1'), 0]);
  });

  it('gives one reset if a folder was restored', async () => {
    await start(asIfLarge);
    const mirror = await mirrorAt(a);
    await restart(b, true);
    await cluster.elapse(1000);
    expect(eventsOf(await mirror.catchUp(c))).toEqual(['synced', 'reset', 'synced']);
  });

  it('becomes a cursor of release 0.3.0 while a member runs that release, and back', async () => {
    await start(asIfLarge);
    const mirror = await mirrorAt(b);
    pretendEarlierRelease(c);
    await cluster.put(a, 'k', '1');
    await mirror.catchUp(a);
    expect(decodeChangesCursor(mirror.cursor!)).toMatchObject({ keyspaceId: 1, positions: { length: 3 } });
    await cluster.put(a, 'k', '2');
    await mirror.catchUp(b);
    expect([mirror.seen, briefOf(mirror)?.shared?.members]).toEqual([['synced', 'k=1', 'k=2'], 3]);
  });
});

describe('a watcher of a hash tag', () => {
  const prefix = '{tag}/';
  const ownersOfTag = () => cluster.placesOf(prefix).owners;

  /** Gives the tag to another owner. */
  async function moveTag() {
    const [owner] = ownersOfTag() as [TestMember];
    await cluster.changeMembers(a, { kind: 'weigh', name: nameOf(owner), weight: 0.001 });
    await cluster.elapseUntil(
      () => !ownersOfTag().includes(owner) && a.node!.topology.state.elastic?.moving.length === 0,
    );
  }

  it('asks only the owners, and gets a hinted write when it has reached them', async () => {
    await start({ members: 6, defaultKeyspace: { sloppy: true } });
    const { owners, others } = cluster.placesOf(prefix);
    const [at] = others as [TestMember];
    const asked = noteAsked();
    const mirror = await mirrorAt(at, prefix);
    for (const owner of owners) await cluster.kill(owner);
    expect(await cluster.put(at, `${prefix}k`, '1')).toMatchObject({ outcome: 'applied' });
    for (const owner of owners) await cluster.restart(owner);
    while (mirror.contents.length === 0) await mirror.poll(at);
    expect([mirror.seen, asked]).toEqual([['synced', `${prefix}k=1`], new Set(owners.map(({ id }) => id))]);
  });

  it('follows its range to a new owner, and then asks only that one', async () => {
    await start({ members: 4, defaultKeyspace: { replicas: 1 } });
    const [at] = cluster.placesOf(prefix).owners as [TestMember];
    const mirror = await mirrorAt(at, prefix);
    await cluster.put(a, `${prefix}before`, '1');
    await moveTag();
    await cluster.put(a, `${prefix}after`, '1');
    // The poll that waits at the former owner ends.
    await cluster.elapse(memberWaitMs);
    await mirror.catchUp(at);
    expect(mirror.seen).toEqual(['synced', `${prefix}before=1`, `${prefix}after=1`]);
    expect(briefOf(mirror)!.listed).toHaveLength(1);
  });

  it('finds the writes of an owner that came and went while it was away, although older entries are trimmed', async () => {
    await start({ members: 4, defaultKeyspace: { replicas: 1, changesKeptMs: 30_000 } });
    await putAll('old');
    await cluster.elapse(40_000);
    const mirror = await mirrorAt(a, prefix);
    await stayAway();
    await moveTag();
    const [between] = ownersOfTag() as [TestMember];
    await cluster.put(a, `${prefix}between`, '1');
    await moveTag();
    await restart(between);
    await cluster.elapse(1000);
    expect((await mirror.catchUp(b)).seen).toEqual(['synced', `${prefix}between=1`]);
    expect(briefOf(mirror)!.listed).toHaveLength(1);
  });

  it('asks all members while one runs an earlier release', async () => {
    await start({ members: 5 });
    pretendEarlierRelease(c);
    expect(decodeChangesCursor((await mirrorAt(a, prefix)).cursor!).positions).toHaveLength(5);
  });
});

describe.each([
  ['exact positions', {}],
  ['a shared position', asIfLarge],
])('members that leave in order, with %s,', (_, settings) => {
  it('cause no reset for a watcher that is there, even if they had the only copies', async () => {
    await start({ ...settings, members: 5, defaultKeyspace: { replicas: 1 } });
    const mirror = await mirrorAt(a);
    await putAll('1');
    await leave(cluster.members.slice(2), mirror);
    await mirror.catchUp(a);
    expect([eventsOf(await mirror.catchUp(b)), mirror.contents]).toEqual([['synced'], allWith('1')]);
  });

  it('cause no reset for a watcher that is away, if it returns between them', async () => {
    await start({ ...settings, members: 5 });
    const mirror = await mirrorAt(a);
    for (const member of cluster.members.slice(3)) {
      await stayAway();
      await putAll(member.id);
      await leave([member]);
      expect([eventsOf(await mirror.catchUp(b)), mirror.contents]).toEqual([['synced'], allWith(member.id)]);
    }
  });

  it('cause a reset if two of three owners may have gone unread', async () => {
    await start({ ...settings, members: 5 });
    const mirror = await mirrorAt(a);
    await stayAway();
    await leave(cluster.members.slice(3));
    expect(eventsOf(await mirror.catchUp(b))).toEqual(['synced', 'reset', 'synced']);
  });
});

describe('a member that has left unread causes a reset', () => {
  it('if the keyspace had fewer copies meanwhile', async () => {
    await start({ members: 4, defaultKeyspace: { replicas: 1 } });
    const mirror = await mirrorAt(a);
    await stayAway();
    await putAll('1');
    await cluster.changeKeyspace(a, { kind: 'alter', name: 'default', replicas: 3, settings: {} });
    await cluster.elapseUntil(() => a.node!.topology.state.elastic?.moving.length === 0);
    await leave(cluster.members.slice(3));
    expect([eventsOf(await mirror.catchUp(b)), mirror.contents]).toEqual([['synced', 'reset', 'synced'], allWith('1')]);
  });

  it('if another member is down, which may have the only other entry', async () => {
    await start({ members: 4 });
    const mirror = await mirrorAt(a);
    await stayAway();
    await leave(cluster.members.slice(3));
    await cluster.kill(c);
    await cluster.elapseUntil(() => b.node!.status().members.some(({ state }) => state === 'down'));
    expect(eventsOf(await mirror.catchUp(b))).toEqual(['synced', 'reset', 'synced']);
  });
});
