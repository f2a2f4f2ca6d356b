/** Watchers of a prefix in a cluster that is large, or whose members and ranges change. */
// @module-tag thorough
import { decodeFrame } from '@kv/wire';
import { maxPollItems } from '@kv/wire/internal';
import { afterEach, describe, expect, it } from 'vitest';
import { memberWaitMs } from '../../cluster/calls/long-polls.ts';
import type { TestMember } from '../../testing/test-member.ts';
import {
  a,
  allWith,
  asIfLarge,
  b,
  briefOf,
  c,
  cluster,
  eventsOf,
  isStill,
  keeperOf,
  keys,
  leave,
  mirrorAt,
  nameOf,
  putAll,
  restart,
  start,
  stayAway,
} from '../../testing/watched-cluster.ts';

afterEach(() => cluster.close());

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

  it('advances with time while members are idle, so it stays valid after older entries expire', async () => {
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

  it('lists a member that is down separately, and later finds the writes that only this member has', async () => {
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

  it('advances for a client that polls a different member each time', async () => {
    await start({ ...asIfLarge, members: 5 });
    const mirror = await mirrorAt(a);
    await putAll('1');
    await cluster.elapse(100);
    const counts: number[] = [];
    for (const member of [...cluster.members.slice(1), ...cluster.members])
      counts.push((await mirror.poll(member)).states.length);
    expect([mirror.contents, counts.at(-1)]).toEqual([allWith('1'), 0]);
  });

  it('gives one reset if a data directory was restored', async () => {
    await start(asIfLarge);
    const mirror = await mirrorAt(a);
    await restart(b, true);
    await cluster.elapse(1000);
    expect(eventsOf(await mirror.catchUp(c))).toEqual(['synced', 'reset', 'synced']);
  });
});

describe('a watcher of a hash tag', () => {
  const prefix = '{tag}/';
  const ownersOfTag = () => cluster.placesOf(prefix).owners;

  /** Moves the hash tag's range to another owner. */
  async function moveTag() {
    const [owner] = ownersOfTag() as [TestMember];
    await cluster.changeMembers(a, { kind: 'weigh', name: nameOf(owner), weight: 0.001 });
    await cluster.elapseUntil(
      () => !ownersOfTag().includes(owner) && a.node!.topology.state.elastic?.moving.length === 0,
    );
  }

  it('asks only the owners, and gets a hinted write once it has reached an owner', async () => {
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

  it('follows the range of the tag to a new owner, and then asks only the new owner', async () => {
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

  it('finds the writes of an owner that joined and left while the watcher was away, although older entries are trimmed', async () => {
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

  it('finds the writes of an owner that left while the watcher was away', async () => {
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
});

describe.each([
  ['exact positions', {}],
  ['a shared position', asIfLarge],
])('members that leave cleanly, with %s,', (_, settings) => {
  it('cause no reset for a connected watcher, even if they had the only replicas', async () => {
    await start({ ...settings, members: 5, defaultKeyspace: { replicas: 1 } });
    const mirror = await mirrorAt(a);
    await putAll('1');
    await leave(cluster.members.slice(2), mirror);
    await mirror.catchUp(a);
    expect([eventsOf(await mirror.catchUp(b)), mirror.contents]).toEqual([['synced'], allWith('1')]);
  });

  it('cause no reset for a disconnected watcher, even if the nodes that keep their journals leave too', async () => {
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

  it('neither stall a client that polls a different member each time, nor make earlier changes arrive again', async () => {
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

  it('stall a watcher while the node that keeps their journals is down, and lose no change', async () => {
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
