// @module-tag thorough
import { zeroStamp } from '@kv/quorum';
import { afterEach, expect, it, vi } from 'vitest';
import { cluster, erase, first, holders, second, start, statusAt, third } from '../../testing/erasure-cluster.ts';
import { Sweep } from './sweep.ts';

const indexKey = 'users.name.1/{sada }ssecret ';
const quickPurge = { purgeAfterMs: 20_000, purgeIntervalMs: 4000 };

afterEach(() => cluster.close());

async function putAndDelete(key: string): Promise<void> {
  await cluster.change(first, key, 'id');
  await cluster.change(first, key, undefined);
}

const untilPurged = (): Promise<void> =>
  cluster.elapse(statusAt(first).indexKeys!.left!.purgedByMs - cluster.time.wallMs());

it('a single node purges deleted and expired index keys at once, and no other tombstone', async () => {
  await start({ members: 1 });
  const to = { type: 'put', value: new Uint8Array(1), contentType: 'text/plain', ttlMs: 100 } as const;
  await cluster.change(first, 'users.city.1/sexpired-secret =id', undefined, { to });
  await cluster.change(first, 'users.city.1/sliving =id', 'id');
  for (const key of [indexKey, 'users/other']) await putAndDelete(key);
  await cluster.elapse(500);
  await erase();
  const { erasedUpToMs, indexKeys } = statusAt(first);
  expect([await holders('secret'), indexKeys]).toEqual([[], { erasedUpToMs }]);
  expect(first.node!.counters.deletionsPurged).toBe(2);
  expect(await cluster.get(first, 'users.city.1/sliving =id', { keyspace: 'strong' })).toMatchObject({
    outcome: 'found',
  });
  expect(await cluster.change(first, indexKey, 'new id')).toMatchObject({ outcome: 'applied' });
});

it('a single node completes an erasure even if it is always killed before it has read all its keys', async () => {
  await start({ members: 1, options: { eraseWithinMs: 60_000 } });
  const to = { type: 'put', value: new Uint8Array(1), contentType: 'text/plain', ttlMs: 100 } as const;
  for (let n = 0; n < 40; n++) {
    await cluster.change(first, `users.city.1/sexpired-secret-${n} =id`, undefined, { to });
    await putAndDelete(`${indexKey}=${n}`);
  }
  await cluster.kill(first);
  await cluster.elapse(45_000);
  let [starts, finished] = [0, 0];
  const finish: Sweep['finish'] = Reflect.get(Sweep.prototype, 'finish');
  // The node may finish only three ranges before it is killed again. Each of the two sweeps has eight ranges.
  vi.spyOn(Sweep.prototype, 'finish').mockImplementation(function (this: Sweep, range, wasRead) {
    if (wasRead && ++finished > 3) throw new Error('the time is up');
    finish.call(this, range, wasRead);
  });
  do {
    [starts, finished] = [starts + 1, 0];
    await cluster.restart(first);
    await cluster.elapseUntil(
      () => finished > 3 || (!first.node!.erasure.hurryIfDue() && statusAt(first).completedId > 0),
    );
    await cluster.elapse(50);
    if (statusAt(first).completedId > 0) break;
    await cluster.kill(first);
  } while (starts < 30);
  expect([statusAt(first).completedId > 0, starts > 2, await holders('secret')]).toEqual([true, true, []]);
});

it('a late retry cannot bring a purged index key back, also after a restart', async () => {
  await start({ members: 1 });
  const operation = { ...zeroStamp, ms: Math.trunc(cluster.time.wallMs()), actor: '1'.repeat(32) };
  await cluster.change(first, indexKey, 'id', { operation });
  await cluster.change(first, indexKey, undefined);
  await erase();
  await cluster.kill(first);
  await cluster.restart(first);
  expect(await cluster.change(first, indexKey, 'id', { operation })).toMatchObject({ reason: 'forgotten' });
  expect(await cluster.change(first, 'users/other', 'id', { operation })).toMatchObject({ outcome: 'applied' });
});

it('a cluster reports when its deleted index keys will be purged, and an erasure at that time removes them', async () => {
  await start({ options: quickPurge });
  // A single tombstone among this many keys would normally wait a day for its purge.
  for (let n = 0; n < 400; n++) await cluster.change(first, `{sada }/${n}`, 'record');
  await putAndDelete(indexKey);
  await erase();
  await cluster.kill(third);
  await cluster.restart(third);
  expect(statusAt(third).indexKeys).toEqual(statusAt(first).indexKeys);
  expect(statusAt(first).indexKeys!.erasedUpToMs).toBeLessThan(statusAt(first).erasedUpToMs!);
  expect(await holders('secret')).toHaveLength(3);
  await untilPurged();
  await erase();
  expect([await holders('secret'), statusAt(second).indexKeys]).toEqual([
    [],
    { erasedUpToMs: statusAt(second).erasedUpToMs },
  ]);
});

it('an erasure does not wait for tombstones of other keys', async () => {
  await start();
  await putAndDelete('users/1');
  await cluster.delete(first, indexKey);
  await erase();
  expect(statusAt(first).indexKeys).toEqual({ erasedUpToMs: statusAt(first).erasedUpToMs });
});

it('an index key in a journal counts as remaining until the journal has dropped it', async () => {
  await start({ members: 1, keyspaces: [{ name: 'strong', replicas: 1, mode: 'strong', changesKeptMs: 60_000 }] });
  await putAndDelete(indexKey);
  await erase();
  expect(await holders('secret')).toHaveLength(1);
  await untilPurged();
  await erase();
  expect([await holders('secret'), statusAt(first).indexKeys?.left]).toEqual([[], undefined]);
});

it('after a node has handed over a range, an erasure removes the index keys of that range from its expiry records', async () => {
  await start({ keyspaces: [{ name: 'strong', replicas: 3, mode: 'strong', changesKeptMs: 10_000 }] });
  const keys = Array.from({ length: 24 }, (_, n) => `users.name.1/ssecret${n} =id`);
  const to = { type: 'put', value: new Uint8Array(1), contentType: 'text/plain', ttlMs: 86_400_000 } as const;
  for (const key of keys) await cluster.change(first, key, undefined, { to });
  // Add two nodes, because the background check of the expiry records pauses after the first join.
  for (let joins = 0; joins < 2; joins++) {
    await cluster.addMember();
    await cluster.elapse(30_000);
  }
  await erase();
  const counts = await Promise.all(keys.map(async (key) => (await holders(key.slice(13))).length));
  expect(Math.max(...counts)).toBe(3);
});
