/** Watchers of a prefix while members leave, and the journals that these members hand over. */
import { type StorageEngine, StorageError } from '@kv/lsm-storage/core';
import { decodeFrame, journalRange, maxPollItems, type Message } from '@kv/wire';
import { encodeKeptJournalKey, keptJournalsRange, memberOfKeptJournal } from '@kv/wire/internal';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { deleteRanges } from '../../base/range.ts';
import { defaultStrategies } from '../../node/strategies.ts';
import { Journal } from '../../replica/watch/journal.ts';
import { newMember, type TestMember } from '../../testing/test-member.ts';
import type { TestMirror } from '../../testing/test-mirror.ts';
import {
  a,
  allWith,
  asIfLarge,
  b,
  briefOf,
  c,
  cluster,
  eventsOf,
  keeperOf,
  keys,
  leave,
  mirrorAt,
  nameOf,
  pretendEarlierRelease,
  putAll,
  restart,
  start,
  stayAway,
} from '../../testing/watched-cluster.ts';

afterEach(() => cluster.close());

const isStill = () => a.node!.topology.state.elastic?.moving.length === 0;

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

  function notingEngines() {
    engines = [];
    return { ...defaultStrategies, engine: (opened: StorageEngine) => (engines.push(opened), opened) };
  }

  async function leaveUnread(defaultKeyspace = {}) {
    await start({ members: 4, defaultKeyspace, strategies: notingEngines() });
    const mirror = await mirrorAt(a);
    await stayAway();
    await putAll('1');
    await leave(cluster.members.slice(3));
    return { mirror, keeper: keeperOf(cluster.members[3]!) };
  }

  /** For each message of the last `drop`, a function that delivers it after all. */
  let dropped: (() => void)[];

  /** Drops these messages until the result is called. */
  function drop(isDropped: (message: Message, ends: readonly string[]) => boolean) {
    dropped = [];
    for (const member of cluster.members) {
      member.intercept = (frame, from) => {
        const deliver = () => member.node?.receive(from, frame);
        if (isDropped(decodeFrame(frame).message, [from, member.id])) dropped.push(deliver);
        else deliver();
      };
    }
    return () => void (isDropped = () => false);
  }

  const isReportOfKeeper = (message: Message) => message.type === 'moves-told' && message.journals !== undefined;
  const space = (isShort: boolean) => ({ free: isShort ? 1 : 2 ** 39, total: 2 ** 40 });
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
    const short = new Set<TestMember>();
    const diskSpace = (member: TestMember) => space(short.has(member));
    await start({ members: 4, diskSpace, strategies: notingEngines() });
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

  it('is trimmed while the member still takes writes', async () => {
    await start({ members: 4, defaultKeyspace: { changesKeptMs: 8000 }, strategies: notingEngines() });
    const leaver = cluster.members[3]!;
    drop(({ type }) => type === 'copy-range');
    await cluster.changeMembers(a, { kind: 'leave', name: nameOf(leaver) });
    await putAll('1');
    const stored = () => [...engines[3]!.scanMeta(journalRange(1))].length;
    expect(stored()).toBeGreaterThan(1);
    await cluster.elapse(20_000);
    expect([stored(), isStill()]).toEqual([1, false]);
  });

  it.each(['sees', 'misses'])('makes room for moves that its member %s, and is copied again', async (how) => {
    // A complete copy uses up the room of its keeper, once.
    const filled = new Set<TestMember>();
    const diskSpace = (member: TestMember) => space(filled.has(member) && keptAt(member) > 0);
    const settings = { members: 5, partitions: 64, weights: [1, 1, 1, 0.5, 3], defaultKeyspace: { replicas: 1 } };
    await start({ ...settings, diskSpace, strategies: notingEngines() });
    const [first, second] = cluster.members.slice(3) as [TestMember, TestMember];
    const mirror = await mirrorAt(a);
    await stayAway();
    await putAll('1');
    drop(isReportOfKeeper);
    await cluster.changeMembers(a, { kind: 'leave', name: nameOf(first) });
    await cluster.elapseUntil(() => dropped.length > 0);
    const keeper = cluster.members.find((member) => keptAt(member) > 0)!;
    filled.add(keeper);
    // The keeper's next sweep is near, so the leaving member is not cut off for long enough to take the keeper for dead.
    await cluster.elapse(55_000);
    const resume = drop((message, ends) => (how === 'misses' ? ends.includes(first.id) : isReportOfKeeper(message)));
    await cluster.elapse(1200);
    await cluster.changeMembers(a, { kind: 'leave', name: nameOf(second), ignoreRoom: true });
    await cluster.elapseUntil(() => keptAt(keeper) === 0);
    expect(keeper.warned).toContain('move-paused');
    filled.clear();
    await cluster.elapseUntil(isStill);
    resume();
    await cluster.elapseUntil(() => a.node!.topology.state.members.length === 3);
    expect([eventsOf(await mirror.catchUp(b)), mirror.contents]).toEqual([['synced'], allWith('1')]);
  });

  it('is not given up while the only member with room is down', async () => {
    let isShort = false;
    await start({ members: 5, diskSpace: (member) => space(isShort && [a, b, c].includes(member)) });
    const [roomy, leaver] = cluster.members.slice(3) as [TestMember, TestMember];
    const resume = drop(({ type }) => type === 'keep-journal');
    await cluster.changeMembers(a, { kind: 'leave', name: nameOf(leaver) });
    await cluster.elapseUntil(() => dropped.length > 0);
    isShort = true;
    await cluster.kill(roomy);
    await cluster.elapse(2000);
    resume();
    await cluster.elapse(40_000);
    await cluster.restart(roomy);
    await cluster.elapseUntil(() => a.node!.topology.member(leaver.id) === undefined);
    expect(a.node!.topology.state.keepers).toMatchObject([{ keeper: roomy.id }]);
  });

  it.each([
    ['has room', false],
    ['has no more room', true],
  ])('stays complete at a keeper that %s if its member restarts after its report', async (_, fillsUp) => {
    let isShort = false;
    await start({ members: 4, diskSpace: (member) => space(isShort && [a, b, c].includes(member)) });
    const leaver = cluster.members[3]!;
    const mirror = await mirrorAt(a);
    await stayAway();
    await putAll('1');
    drop(isReportOfKeeper);
    await cluster.changeMembers(a, { kind: 'leave', name: nameOf(leaver) });
    await cluster.elapseUntil(() => dropped.length > 0);
    const [deliverReport] = dropped;
    await cluster.kill(leaver);
    isShort = fillsUp;
    await cluster.elapse(1500);
    drop((message) => message.type === 'moves-told' || (message.type === 'keep-journal' && message.after > 0));
    const sent = new Set<string>();
    cluster.tap(({ type }) => sent.add(type));
    await cluster.restart(leaver);
    await cluster.elapseUntil(() => sent.has('keep-journal'));
    await cluster.elapse(200);
    deliverReport!();
    await cluster.elapseUntil(() => a.node!.topology.member(leaver.id) === undefined);
    expect([eventsOf(await mirror.catchUp(b)), mirror.contents]).toEqual([['synced'], allWith('1')]);
  });

  it('is given up if its member cannot read it, even while another member is down', async () => {
    await start({ members: 6 });
    const leaver = cluster.members[5]!;
    const resume = drop(({ type }) => type === 'keep-journal');
    await cluster.changeMembers(a, { kind: 'leave', name: nameOf(leaver) });
    await cluster.elapseUntil(() => dropped.length > 0);
    await cluster.kill(cluster.members[4]!);
    using _ = vi.spyOn(Journal.prototype, 'read').mockRejectedValue(new StorageError('IO_ERROR', 'the disk fails'));
    resume();
    await cluster.elapseUntil(() => a.node!.topology.member(leaver.id) === undefined);
    expect(leaver.warned).toContain('journals-given-up');
  });

  it('goes to another keeper if the first one dies before the leave ends', async () => {
    await start({ members: 6, strategies: notingEngines() });
    const leaver = cluster.members[5]!;
    const resume = drop(isReportOfKeeper);
    await cluster.changeMembers(a, { kind: 'leave', name: nameOf(leaver) });
    await cluster.elapseUntil(() => dropped.length > 0);
    const first = cluster.members.find((member) => keptAt(member) > 0)!;
    await cluster.kill(first);
    await cluster.elapse(30_000);
    resume();
    const topology = () => (first === a ? b : a).node!.topology;
    await cluster.elapseUntil(() => topology().member(leaver.id) === undefined);
    expect(topology().state.keepers!.map(({ keeper }) => keeper === first.id)).toEqual([false]);
  });

  it('is erased when it has expired, even if its header is lost', async () => {
    const { keeper } = await leaveUnread({ changesKeptMs: 30_000 });
    const engine = engines[cluster.members.indexOf(keeper)]!;
    const header = encodeKeptJournalKey(1, cluster.members[3]!.id, 0);
    await engine.batch(deleteRanges([{ gte: header, lt: Uint8Array.of(...header, 0) }]));
    await cluster.elapse(61_000);
    expect(keptAt(keeper)).toBe(0);
  });

  it('is not trimmed while it is being copied', async () => {
    await start({ members: 4, defaultKeyspace: { replicas: 1, changesKeptMs: 30_000 } });
    const leaver = cluster.members[3]!;
    const key = keys.find((each) => cluster.placesOf(each).owners[0] === leaver)!;
    const mirror = await mirrorAt(a);
    await stayAway();
    await cluster.put(a, key, '1');
    const resume = drop(({ type }) => type === 'keep-journal');
    await cluster.changeMembers(a, { kind: 'leave', name: nameOf(leaver) });
    await cluster.elapse(45_000);
    resume();
    await cluster.elapseUntil(() => a.node!.topology.member(leaver.id) === undefined);
    expect((await mirror.catchUp(b)).seen).toEqual(['synced', `${key}=1`]);
  });

  it('is erased at the next keeper if the keeper loses it while it leaves', async () => {
    await start({ members: 5, strategies: notingEngines() });
    await putAll('1');
    const former = cluster.members[4]!;
    await leave([former]);
    const keeper = keeperOf(former);
    const others = cluster.members.filter((member) => member !== former && member !== keeper);
    const copies = () =>
      others
        .flatMap((member) => [...engines[cluster.members.indexOf(member)]!.scanMeta(keptJournalsRange(1))])
        .filter(({ key }) => memberOfKeptJournal(key) === former.id).length;
    const resume = drop((page) => page.type === 'keep-journal' && page.member === former.id && page.after > 0);
    await cluster.changeMembers(keeper, { kind: 'leave', name: nameOf(keeper) });
    await cluster.elapseUntil(() => copies() > 0);
    await cluster.kill(keeper);
    resume();
    await cluster.restart(keeper, { restored: true });
    await cluster.elapseUntil(() => others[0]!.node!.topology.member(keeper.id) === undefined);
    expect(copies()).toBe(0);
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
