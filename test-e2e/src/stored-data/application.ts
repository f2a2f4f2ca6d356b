/** An application with collections and Redis hashes. An earlier release writes its data, and today's code must read all of it. */
import assert from 'node:assert/strict';
import type { KvClient } from '@kv/client-sdk';
import * as present from '@kv/collections';
import { Redis } from 'ioredis';
import { z } from 'zod';

type Collections = typeof present;

const User = z.object({ email: z.string(), team: z.string(), joined: z.date(), points: z.bigint() });
const Photo = z.object({ bytes: z.instanceof(Uint8Array) });
const centuryMs = 100 * 365 * 86_400_000;

/** The application writes the first half before the partitions split, and the second half afterwards. */
const halves = ['before', 'after'] as const;
type Half = (typeof halves)[number];

export const keyspaces = ['app', 'redis'] as const;

const usersOf = (half: Half) =>
  Array.from({ length: 10 }, (_, number) => ({
    id: `${half}-${number}`,
    email: `${half}-${number}@Example.com`,
    team: half,
    joined: new Date(Date.UTC(2026, 0, 20 - number)),
    points: 2n ** 70n + BigInt(halves.indexOf(half) * 10 + number),
  }));

const binary = Buffer.from([0, 255, 128]);

function openApplication(kv: KvClient, { openDatabase, collection, counters, queue }: Collections = present) {
  const declaration = {
    users: collection(User, {
      unique: { email: (user) => user.email.toLowerCase() },
      indexes: { byTeam: ['team', 'joined'], byPoints: { by: 'points', spread: true } },
    }),
    photos: collection(Photo, { ttlMs: centuryMs }),
    stock: counters(),
    mail: queue(z.string(), { backoffMs: [] }),
  };
  // The job of the dead letter fails on purpose.
  return openDatabase(kv, 'app', declaration, { onError: () => undefined });
}

/** @param address where a node serves Redis clients */
export function connectRedis(address: string | undefined): Redis & Disposable {
  if (address === undefined) throw new Error('the node serves no Redis clients');
  const redis = new Redis(`redis://${address}`);
  return Object.assign(redis, { [Symbol.dispose]: () => redis.disconnect() });
}

export async function writeHalf(half: Half, kv: KvClient, collections: Collections, redis: Redis): Promise<void> {
  await using db = await openApplication(kv, collections);
  for (const user of usersOf(half)) await db.users.insert(user);
  await db.photos.put(half, { bytes: new Uint8Array(binary) });
  await db.stock.add('tea', 3);
  if (half === 'before') {
    await db.users.insert({ id: 'gone', email: 'gone', team: half, joined: new Date(0), points: 0n });
    await db.mail.enqueue('hopeless');
    const failed = new Promise<void>((resolve) => {
      db.mail.work(() => {
        resolve();
        throw new Error('no such address');
      });
    });
    await failed;
    await redis.hset('session', { user: 'ada', visits: 1, gone: 'soon' });
    await redis.hset('binary', binary, binary);
    await redis.pexpire('binary', centuryMs);
  } else {
    await db.users.delete('gone');
    await db.mail.enqueue('later', { delayMs: centuryMs });
    await db.mail.enqueue('due', { id: 'named' });
    await redis.hincrby('session', 'visits', 1);
    await redis.hdel('session', 'gone');
  }
}

/** Throws unless today's code finds both halves. It runs the due job, so call it once. */
export async function checkAllData(kv: KvClient, redis: Redis): Promise<void> {
  await using db = await openApplication(kv);
  assert.deepEqual((await db.users.byPoints.page([])).items, halves.flatMap(usersOf));
  for (const half of halves) {
    const users = usersOf(half);
    assert.deepEqual((await db.users.byTeam.page(half)).items, users.toReversed());
    assert.deepEqual(await db.users.email.get(`${half}-0@example.com`), users[0]);
    for (const user of users) await assert.rejects(db.users.insert({ ...user, id: 'twin' }), { code: 'DUPLICATE' });
    assert.deepEqual(await db.photos.get(half), { id: half, bytes: new Uint8Array(binary) });
  }
  assert.equal(await db.users.get('gone'), undefined);
  assert.equal(await db.stock.get('tea'), 6);
  assert.deepEqual(
    (await db.mail.deadLetters()).items.map(({ job }) => job),
    ['hopeless'],
  );
  assert.deepEqual(await db.verify(), []);
  const job = await new Promise((resolve) => db.mail.work((text, { id }) => resolve({ id, text })));
  assert.deepEqual(job, { id: 'named', text: 'due' });

  assert.deepEqual(await redis.hgetall('session'), { user: 'ada', visits: '2' });
  assert.deepEqual(await redis.hgetBuffer('binary', binary), binary);
  assert.ok((await redis.ttl('binary')) > 0);
}
