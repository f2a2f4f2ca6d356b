/** Watchers of a prefix in a cluster that is large, or whose members and ranges change. */
import { setImmediate } from 'node:timers/promises';
import type { StorageEngine } from '@kv/lsm-storage/core';
import { decodeChangesCursor, decodeFrame, features, maxPollItems } from '@kv/wire';
import { keptJournalsRange } from '@kv/wire/internal';
import { afterEach, describe, expect, it } from 'vitest';
import { memberWaitMs } from '../../cluster/calls/long-polls.ts';
import { defaultStrategies } from '../../node/strategies.ts';
import { TestCluster, type TestClusterSettings } from '../../testing/test-cluster.ts';
import { newMember, type TestMember } from '../../testing/test-member.ts';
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
const isStill = () => a.node!.topology.state.elastic?.moving.length === 0;

function keeperOf({ id }: TestMember): TestMember {
  const { keeper } = a.node!.topology.state.keepers!.find(({ former }) => former === id)!;
  return cluster.members.find((member) => member.id === keeper)!;
}

/** Lets the feeds of clients that are away end. */
const stayAway = () => cluster.elapse(14_000);

/** @param mirror polls meanwhile */
async function leave(members: readonly TestMember[], mirror?: TestMirror) {
  for (const member of members) await cluster.changeMembers(a, { kind: 'leave', name: nameOf(member) });
  const haveLeft = () => members.every(({ id }) => a.node!.topology.member(id) === undefined);
  while (mirror !== undefined && !haveLeft()) await mirror.poll(a);
  await cluster.elapseUntil(haveLeft);
  for (const member of members) await cluster.kill(member);
  await cluster.elapseUntil(() =>
    cluster.members.every(({ node }) => (node ?? a.node!).topology.epoch === a.node!.topology.epoch),
  );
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

function pretendEarlierRelease(member: TestMember, at = a) {
  const hello = member.node!.hello('node');
  if (at !== member) at.node!.checkHello({ ...hello, features: hello.features & ~features.release4 });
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

  it('finds the writes of an owner that has left while it was away', async () => {
    await start({ members: 4, defaultKeyspace: { replicas: 1 } });
    if (ownersOfTag().includes(a)) await moveTag();
    const mirror = await mirrorAt(a, prefix);
    await stayAway();
    await moveTag();
    if (ownersOfTag().includes(a)) await moveTag();
    await cluster.put(a, `${prefix}k`, '1');
    await leave(ownersOfTag());
    expect((await mirror.catchUp(a)).seen).toEqual(['synced', `${prefix}k=1`]);
    expect(briefOf(mirror)).toMatchObject({ formers: 0, listed: { length: 1 } });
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

  it('cause no reset for a watcher that is away, even if their keepers leave too', async () => {
    await start({ ...settings, members: 5, defaultKeyspace: { replicas: 1 } });
    const mirror = await mirrorAt(a);
    await stayAway();
    await putAll('1');
    for (let last = cluster.members[4]!; last !== a; last = keeperOf(last)) await leave([last]);
    await leave(cluster.members.filter((member) => member !== a && a.node!.topology.member(member.id)));
    await restart(a);
    expect([eventsOf(await mirror.catchUp(a)), mirror.contents]).toEqual([['synced'], allWith('1')]);
    expect(briefOf(mirror)?.formers ?? 0).toBe(0);
  });

  it('cause no reset if they had joined after the cursor was made, and the partitions have split', async () => {
    await start({ ...settings, defaultKeyspace: { replicas: 1, changesKeptMs: 60_000 } });
    await putAll('old');
    await cluster.elapse(80_000);
    const mirror = await mirrorAt(a);
    await stayAway();
    const newcomer = await cluster.addMember();
    await cluster.elapseUntil(() => keys.some((key) => cluster.placesOf(key).owners[0] === newcomer) && isStill());
    await cluster.split(a, 16);
    await putAll('1');
    await leave([newcomer, c]);
    expect([eventsOf(await mirror.catchUp(b)), mirror.contents]).toEqual([['synced'], allWith('1')]);
  });

  it('bring a client forward that takes one reply from each feed, and repeat no earlier change', async () => {
    await start({ ...settings, members: 4, defaultKeyspace: { replicas: 1 } });
    await putAll('old');
    await cluster.elapse(5000);
    const mirror = await mirrorAt(a);
    await stayAway();
    const many = Array.from({ length: 5000 }, (_, index) => `many${index}`);
    const theirs = many.filter((key) => cluster.placesOf(key).owners[0] === cluster.members[3]!).slice(0, 1100);
    for (const key of theirs) await cluster.put(a, key, '1');
    await leave(cluster.members.slice(3));
    for (let poll = 0; poll < 12; poll += 1) await mirror.poll(poll % 2 === 0 ? b : c);
    expect(new Set(mirror.seen.slice(keys.length))).toEqual(new Set(['synced', ...theirs.map((key) => `${key}=1`)]));
    expect(theirs.length).toBeGreaterThan(maxPollItems);
  });

  it('stall a watcher while their keeper is down, and lose nothing', async () => {
    await start({ ...settings, members: 5, defaultKeyspace: { replicas: 1 } });
    const mirror = await mirrorAt(a);
    await stayAway();
    await putAll('1');
    await leave(cluster.members.slice(4));
    const keeper = keeperOf(cluster.members[4]!);
    const at = keeper === a ? b : a;
    await cluster.kill(keeper);
    await mirror.poll(at);
    await cluster.elapse(5000);
    expect([(await mirror.poll(at)).stalled, briefOf(mirror)?.formers ?? 1]).toEqual([true, 1]);
    await cluster.restart(keeper);
    await cluster.elapse(3000);
    expect([eventsOf(await mirror.catchUp(c)), mirror.contents]).toEqual([['synced'], allWith('1')]);
  });
});

describe('the journal of a member that has left', () => {
  /** In the order in which they were opened. */
  let engines: StorageEngine[];

  async function leaveUnread(defaultKeyspace = {}) {
    const engine = (opened: StorageEngine) => (engines.push(opened), opened);
    engines = [];
    await start({ members: 4, defaultKeyspace, strategies: { ...defaultStrategies, engine } });
    const mirror = await mirrorAt(a);
    await stayAway();
    await putAll('1');
    await leave(cluster.members.slice(3));
    return { mirror, keeper: keeperOf(cluster.members[3]!) };
  }
  const keptAt = (member: TestMember, engine = engines[cluster.members.indexOf(member)]!) =>
    [...engine.scanMeta(keptJournalsRange(1))].length;
  const expectReset = async (mirror: TestMirror, at = b) =>
    expect([eventsOf(await mirror.catchUp(at)), mirror.contents]).toEqual([
      ['synced', 'reset', 'synced'],
      allWith('1'),
    ]);

  it('is erased when its entries have expired, and a watcher that had not read them gets a reset', async () => {
    const { mirror, keeper } = await leaveUnread({ changesKeptMs: 30_000 });
    expect(keptAt(keeper)).toBeGreaterThan(1);
    await cluster.elapse(61_000);
    expect(keptAt(keeper)).toBe(1);
    await expectReset(mirror);
  });

  it('is erased when the keyspace stops keeping changes', async () => {
    const { keeper } = await leaveUnread();
    await cluster.changeKeyspace(a, { kind: 'alter', name: 'default', settings: { changesKeptMs: 0 } });
    await cluster.elapse(1000);
    expect(keptAt(keeper)).toBe(0);
  });

  it('is erased when the folder of its keeper is restored', async () => {
    const { keeper } = await leaveUnread();
    await restart(keeper, true);
    expect(keptAt(keeper, engines.at(-1))).toBe(0);
  });

  it('is gone with a keeper that is removed', async () => {
    const { mirror, keeper } = await leaveUnread({ replicas: 2, writeLevel: 'all' });
    const at = keeper === a ? b : a;
    const name = nameOf(keeper);
    await cluster.kill(keeper);
    await cluster.elapseUntil(() => at.node!.status().members.some(({ state }) => state === 'down'));
    await cluster.changeMembers(at, { kind: 'remove', name });
    await cluster.elapseUntil(() => at.node!.topology.state.elastic?.moving.length === 0);
    expect(at.node!.topology.state.keepers).toBeUndefined();
    await expectReset(mirror, at);
  });

  it('is sent again from its start if the keeper restarts between two pages', async () => {
    await start({ members: 4, defaultKeyspace: { replicas: 1 } });
    const mirror = await mirrorAt(a);
    await stayAway();
    await putAll('1');
    let [keeper, starts]: [TestMember | undefined, number] = [undefined, 0];
    for (const member of [a, b, c]) {
      member.intercept = (frame, from) => {
        const { message } = decodeFrame(frame);
        if (message.type === 'keep-journal' && message.after === 0) starts += 1;
        if (message.type === 'keep-journal' && message.after > 0 && keeper === undefined) keeper = member;
        else member.node?.receive(from, frame);
      };
    }
    await cluster.changeMembers(a, { kind: 'leave', name: nameOf(cluster.members[3]!) });
    await cluster.elapseUntil(() => keeper !== undefined);
    await restart(keeper!);
    await cluster.elapseUntil(() => a.node!.topology.state.members.length === 3);
    expect([starts, eventsOf(await mirror.catchUp(b)), mirror.contents]).toEqual([2, ['synced'], allWith('1')]);
  });

  it('goes to another keeper if the first one does not store it', async () => {
    await start({ members: 4 });
    let first: TestMember | undefined;
    for (const member of [a, b, c]) {
      member.intercept = (frame, from) => {
        const isPage = decodeFrame(frame).message.type === 'keep-journal';
        if (!isPage || (first ??= member) !== member) member.node?.receive(from, frame);
      };
    }
    await leave(cluster.members.slice(3));
    expect([a, b, c].filter((member) => member !== first)).toContain(keeperOf(cluster.members[3]!));
    expect(cluster.members[3]!.warned).toContain('journal-handover-failed');
  });

  it.each([
    [2, ['synced']],
    [3, ['synced', 'reset', 'synced']],
  ])('takes no room at %i of 3 members whose disks are nearly full, and the leave ends', async (full, events) => {
    const engine = (opened: StorageEngine) => (engines.push(opened), opened);
    engines = [];
    const short = new Set<TestMember>();
    const diskSpace = (member: TestMember) => ({ free: short.has(member) ? 1 : 2 ** 39, total: 2 ** 40 });
    await start({ members: 4, diskSpace, strategies: { ...defaultStrategies, engine } });
    const mirror = await mirrorAt(a);
    await stayAway();
    await putAll('1');
    // The disks fill up after the first page.
    for (const member of [a, b, c].slice(0, full)) {
      member.intercept = (frame, from) => {
        const { message } = decodeFrame(frame);
        if (message.type === 'keep-journal' && message.after > 0) short.add(member);
        member.node?.receive(from, frame);
      };
    }
    await leave(cluster.members.slice(3));
    expect([...short].map((member) => keptAt(member))).toEqual(Array(full).fill(0));
    expect([eventsOf(await mirror.catchUp(b)), mirror.contents]).toEqual([events, allWith('1')]);
    expect(cluster.members[3]!.warned.includes('journals-given-up')).toBe(full === 3);
  });

  it('is not given up because a member has not said which release it runs: the leave waits', async () => {
    await start({ members: 4 });
    const silent = { id: newMember(9).id, name: 'silent', address: 'memory:9', weight: 1 };
    await cluster.changeMembers(a, { kind: 'join', member: silent });
    const leaver = cluster.members[3]!;
    const sent = new Set<string>();
    cluster.tap(({ type }) => sent.add(type));
    await cluster.changeMembers(a, { kind: 'leave', name: nameOf(leaver) });
    await cluster.elapseUntil(() => sent.has('journal-kept'));
    await cluster.elapse(10_000);
    expect(a.node!.topology.member(leaver.id)).toBeDefined();
  });

  it('is not kept while a member runs release 0.3.0, which could not read the topology', async () => {
    await start({ members: 4 });
    const mirror = await mirrorAt(a);
    await stayAway();
    await putAll('1');
    for (const member of cluster.members) pretendEarlierRelease(c, member);
    await leave(cluster.members.slice(3));
    expect(a.node!.topology.state.keepers).toBeUndefined();
    await expectReset(mirror);
  });
});
