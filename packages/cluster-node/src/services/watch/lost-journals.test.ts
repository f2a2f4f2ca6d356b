/** Feeds after a node has died, and was removed. */
// @module-tag thorough
import { afterEach, describe, expect, it } from 'vitest';
import { TestMirror } from '../../testing/test-mirror.ts';
import {
  a,
  allWith,
  asIfLarge,
  b,
  c,
  cluster,
  eventsOf,
  expectReset,
  isStill,
  keys,
  mirrorAt,
  putAll,
  remove,
  restart,
  start,
  stayAway,
} from '../../testing/watched-cluster.ts';

afterEach(() => cluster.close());

const last = (back = 1) => cluster.members.at(-back)!;

function fromNow(): Promise<TestMirror> {
  return Object.assign(new TestMirror(cluster), { options: { startsNow: true, values: true } }).catchUp(a);
}

describe.each([
  ['exact positions', {}],
  ['a shared position', asIfLarge],
])('with %s', (_, settings) => {
  it.each([2, 3])('the loss of one of %i replicas causes no reset', async (replicas) => {
    await start({ ...settings, members: 4, defaultKeyspace: { replicas } });
    const [away, connected] = [await mirrorAt(a), await mirrorAt(a)];
    await putAll('1');
    await remove(last(), { mirror: connected });
    for (const mirror of [away, connected])
      expect([eventsOf(await mirror.catchUp(a)), mirror.contents]).toEqual([['synced'], allWith('1')]);
  });

  it('a second loss causes no reset if the watcher has polled since the refill, even if the journals are quiet', async () => {
    await start({ ...settings, members: 5 });
    const mirror = await mirrorAt(a);
    await remove(last());
    for (let poll = 0; poll < 24; poll += 1) await mirror.poll(a);
    await putAll('1');
    await remove(last(2));
    expect([eventsOf(await mirror.catchUp(b)), mirror.contents]).toEqual([['synced'], allWith('1')]);
  });

  it('a feed that starts now while a node is down gets the later writes, and not those in its journal', async () => {
    await start(settings);
    await putAll('old');
    await cluster.elapse(5000);
    await cluster.kill(c);
    const mirror = await fromNow();
    await cluster.restart(c);
    await cluster.elapse(3000);
    await cluster.put(a, 'new', '1');
    expect((await mirror.catchUp(b)).seen).toEqual(['synced', 'new=1']);
  });
});

describe('a loss causes a reset', () => {
  it('if the replicas have grown from one since the cursor', async () => {
    await start({ members: 4, defaultKeyspace: { replicas: 1 } });
    const mirror = await mirrorAt(a);
    await stayAway();
    await putAll('1');
    await cluster.changeKeyspace(a, { kind: 'alter', name: 'default', replicas: 3, settings: {} });
    await cluster.elapseUntil(isStill);
    await remove(last());
    await expectReset(mirror);
  });

  it('if it is the second one since the cursor', async () => {
    await start({ members: 5, defaultKeyspace: { replicas: 2 } });
    const mirror = await mirrorAt(a);
    await stayAway();
    await putAll('1');
    for (const back of [1, 2]) await remove(last(back));
    await expectReset(mirror);
  });

  it('if it takes the only replica, so the watcher drops the lost keys', async () => {
    await start({ members: 4, defaultKeyspace: { replicas: 1 } });
    await putAll('1');
    const mirror = await mirrorAt(a);
    const left = keys.filter((key) => cluster.placesOf(key).owners[0] !== last());
    await remove(last(), { acceptDataLoss: true });
    expect((await mirror.catchUp(a)).contents).toEqual(left.map((key) => `${key}=1`).sort());
  });

  it('at a node that has restarted since', async () => {
    await start({ members: 4 });
    const mirror = await mirrorAt(a);
    await putAll('1');
    await remove(last());
    await restart(b);
    await expectReset(mirror);
  });
});

describe('a feed that starts now', () => {
  it('gets the entries of all other journals after a reset for a lost one', async () => {
    await start({ members: 4 });
    const mirror = await fromNow();
    await putAll('1');
    await remove(last());
    await restart(b);
    expect([eventsOf(await mirror.catchUp(b)), mirror.contents]).toEqual([['synced', 'reset'], allWith('1')]);
  });

  it('gets one reset for trimmed journals, and then the entries that they still have', async () => {
    await start({ defaultKeyspace: { changesKeptMs: 20_000 } });
    const mirror = await fromNow();
    await cluster.put(a, 'trimmed', '1');
    await cluster.elapse(30_000);
    await cluster.put(a, 'kept', '1');
    expect((await mirror.catchUp(b)).seen).toEqual(['synced', 'reset', 'kept=1']);
  });

  it('gets one reset for a restored directory, and none of its old entries', async () => {
    await start();
    await putAll('old');
    const mirror = await fromNow();
    await restart(c, true);
    await cluster.elapse(1000);
    await cluster.put(a, 'new', '1');
    expect((await mirror.catchUp(b)).seen).toEqual(['synced', 'reset', 'new=1']);
  });

  it('replays no journal of a whole rack that was down at its start', async () => {
    await start({ members: 6, racks: ['x', 'y', 'z', 'x', 'y', 'z'] });
    await putAll('old');
    await cluster.elapse(5000);
    for (const member of [c, last()]) await cluster.kill(member);
    const mirror = await fromNow();
    for (const member of [c, last()]) await cluster.restart(member);
    await cluster.elapse(3000);
    expect((await mirror.catchUp(b)).seen).toEqual(['synced']);
  });
});
