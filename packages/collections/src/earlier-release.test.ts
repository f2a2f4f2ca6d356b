/** Programs of release 0.12.0 and of this one share a database. testdata/release-0.12.0.mjs is the package of that release, bundled. */
// @module-tag thorough
import { afterEach, expect, it } from 'vitest';
import { z } from 'zod';
import * as present from './index.ts';
import { fixture, outcomeOf } from './testing/fixture.ts';
import { until } from './testing/time.ts';

const earlier = (await import(new URL('../testdata/release-0.12.0.mjs', import.meta.url).href)) as typeof present;
const store = fixture();
const User = z.object({ email: z.string(), city: z.string().optional() });
const indexed = { unique: { email: 'email' }, indexes: { byCity: 'city' } } as const;
const lean = { unique: indexed.unique };
const opened: AsyncDisposable[] = [];
afterEach(() => Promise.all(opened.splice(0).map((db) => db[Symbol.asyncDispose]())));

async function openEarlier<Parts extends present.Declaration>(parts: Parts) {
  const db = await earlier.openDatabase(store.kv, store.raw.name, parts, { onError() {}, timeoutMs: 60_000 });
  opened.push(db);
  return db;
}

const idsOf = async (records: AsyncIterable<{ id: string }>) => (await Array.fromAsync(records)).map(({ id }) => id);

it('this release and 0.12.0 read, change and index the records of each other, and run the jobs of each other', async () => {
  const old = await openEarlier({ users: earlier.collection(User, indexed), mail: earlier.queue(z.string()) });
  const db = await store.open({ users: present.collection(User, indexed), mail: present.queue(z.string()) });
  await old.users.put('a', { email: 'a' });
  await db.users.put('b', { email: 'b', city: 'Oslo' });
  await db.users.patch('a', { email: 'c' });
  await old.users.patch('b', { email: 'a' });
  expect(await outcomeOf(old.users.insert({ email: 'c' }))).toBe('DUPLICATE');
  expect(await Array.fromAsync(old.users.email.list([]))).toEqual(await Array.fromAsync(db.users.email.list([])));
  expect([await db.repair(), await old.verify()]).toEqual([{ repaired: 0, remaining: [] }, []]);
  await db.mail.enqueue('job');
  expect(await new Promise((resolve) => old.mail.work(resolve))).toBe('job');
});

it.each([
  ['0.12.0', true],
  ['this release', false],
])('an index that 0.12.0 declares again before its old entries are gone is exact, if %s fills it', async (_, isOld) => {
  const declaration = { users: earlier.collection(User, indexed) };
  const old = await openEarlier(declaration);
  for (const id of 'abc') await old.users.put(id, { email: id, city: 'Oslo' });
  const locks = [await store.raw.lock('~removal-lock/users'), await store.raw.lock('~fill-lock/users')];
  const db = await store.open({ users: present.collection(User, lean) });
  await db.dropIndex('users', 'byCity');
  const refused = [old.users.byCity.page('Oslo'), old.users.put('d', { email: 'd' })];
  expect(await Promise.all(refused.map(outcomeOf))).toEqual(['OUTDATED', 'OUTDATED']);
  await db.users.patch('a', { city: 'Rome' });
  await db.users.patch('b', { email: 'x' });
  const restarted = await openEarlier(declaration);
  if (!isOld) await restarted.close();
  for (const lock of locks) await lock.release();
  await (isOld ? restarted : await store.open({ users: present.collection(User, indexed) })).ready();
  expect([await idsOf(old.users.byCity.list([])), await old.verify()]).toEqual([['b', 'c', 'a'], []]);
});

it('this release completes the removal of an index after 0.12.0 has added another one', async () => {
  await (await store.open({ users: present.collection(User, indexed) })).users.put('a', { email: 'a', city: 'Oslo' });
  const locks = [await store.raw.lock('~removal-lock/users'), await store.raw.lock('~fill-lock/users')];
  await (await store.open({ users: present.collection(User, lean) })).dropIndex('users', 'byCity');
  const added = { ...lean, indexes: { byBoth: ['email', 'city'] } } as const;
  await (await openEarlier({ users: earlier.collection(User, added) })).close();
  for (const lock of locks) await lock.release();
  await store.open({ users: present.collection(User, added) });
  await until(async () => (await store.keys('users.byCity')).length === 0);
});

it('a field no longer counts as optional after 0.12.0 has raised the version', async () => {
  await store.open({ users: present.collection(User, indexed) });
  const WithDefault = User.extend({ city: z.string().default('Oslo') });
  await (await openEarlier({ users: earlier.collection(WithDefault, { ...indexed, version: 2 }) })).ready();
  const db = await store.open({ users: present.collection(User, { ...lean, version: 2 }) });
  expect(await outcomeOf(db.users.put('a', { email: 'a' }))).toBe('OUTDATED');
});

it('this release completes an index whose check 0.12.0 has given up at an unreadable record', async () => {
  const first = await openEarlier({ users: earlier.collection(User, { indexes: { byEmail: 'email' } }) });
  await first.users.put('a', { email: 'a', city: 'Oslo' });
  await first.users.put('odd', { email: 'odd' });
  const [Strict, options] = [User.required(), { indexes: { byEmail: 'email' }, version: 2 } as const];
  const old = await openEarlier({ users: earlier.collection(Strict, options) });
  expect(await outcomeOf(old.users.byEmail.page('a'))).toBe('INDEX_NOT_READY');
  const db = await store.open({ users: present.collection(Strict, options) });
  expect([await idsOf(db.users.byEmail.list('a')), await idsOf(old.users.byEmail.list('a'))]).toEqual([['a'], ['a']]);
});

it('0.12.0 neither writes nor queries an index whose name another function has taken, until the version rises', async () => {
  const old = await openEarlier({ users: earlier.collection(User, { indexes: { key: ({ email }) => email } }) });
  await old.users.put('a', { email: 'a' });
  await old.users.key.page('a');
  await (await store.open({ users: present.collection(User) })).dropIndex('users', 'key');
  const indexes = { key: ({ email }: { email: string }) => email.toUpperCase() };
  const db = await store.open({ users: present.collection(User, { indexes }) });
  await db.ready();
  const refused = [old.users.put('b', { email: 'b' }), old.users.key.page('a')];
  expect(await Promise.all(refused.map(outcomeOf))).toEqual(['OUTDATED', 'OUTDATED']);
  expect(await db.verify()).toEqual([]);
  await store.open({ users: present.collection(User, { indexes, version: 2 }) });
  const next = await openEarlier({ users: earlier.collection(User, { indexes, version: 2 }) });
  expect(await idsOf(next.users.key.list('A'))).toEqual(['a']);
});
