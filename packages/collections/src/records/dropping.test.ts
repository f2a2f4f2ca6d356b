import { KvError } from '@kv/client-sdk';
import { expect, it } from 'vitest';
import { z } from 'zod';
import { collection, counters } from '../index.ts';
import { fixture, hooked, outcomeOf } from '../testing/fixture.ts';
import { gate, until } from '../testing/time.ts';

const store = fixture();
const User = z.object({ email: z.string(), city: z.string(), age: z.number().default(0) });
const all = { users: collection(User, { unique: { email: 'email' }, indexes: { byCity: 'city', byAge: 'age' } }) };
const bare = { users: collection(User) };
const idsOf = async (records: AsyncIterable<{ id: string }>) => (await Array.fromAsync(records)).map(({ id }) => id);
const drop = async (index: string) => await (await store.open(bare)).dropIndex('users', index);
const isGone = async (index: string) =>
  !JSON.stringify(await Array.fromAsync(store.raw.scan({ prefix: 'users' }))).includes(index);

async function running(ids = 'ab') {
  const db = await store.open(all);
  await db.transaction((tx) => [...ids].map((id) => tx.users.insert({ id, email: id, city: 'Oslo' })));
  return db;
}

it('a program that declares a dropped index goes on, and only its queries of that index fail', async () => {
  const old = await running();
  expect([await drop('byCity'), await drop('byCity')]).toEqual([true, false]);
  await expect(old.users.byCity.page('Oslo')).rejects.toMatchObject({ code: 'OUTDATED', index: 'byCity' });
  await old.users.put('c', { email: 'c', city: 'Rome' });
  await old.users.delete('a');
  expect([await idsOf(old.users.byAge.list(0)), await old.verify()]).toEqual([['b', 'c'], []]);
  expect([await isGone('byCity'), store.errors]).toEqual([true, []]);
});

it('a program that declares a dropped unique index can read, but not write', async () => {
  const old = await running();
  await drop('email');
  const refused = [
    old.users.put('c', { email: 'a', city: '' }),
    old.users.delete('a'),
    old.users.email.get('a'),
    old.ready(),
  ];
  expect(await Promise.all(refused.map(outcomeOf))).toEqual(Array(4).fill('OUTDATED'));
  expect(await idsOf(old.users.byCity.list('Oslo'))).toEqual(['a', 'b']);
  await (await store.open(all)).ready();
  expect(await outcomeOf(old.users.put('c', { email: 'a', city: '' }))).toBe('DUPLICATE');
});

it('dropIndex refuses an index that the program declares, another kind of part, and a program of a lower version', async () => {
  const db = await store.open({ ...all, stock: counters() });
  await expect(db.dropIndex('users', 'byCity')).rejects.toThrow('remove it from the declaration first');
  await expect(db.dropIndex('stock', 'byCity')).rejects.toThrow('this program declares no collection "stock"');
  expect(await db.dropIndex('users', 'constructor')).toBe(false);
  await store.open({ users: collection(User, { indexes: { byName: 'email' }, version: 2 }) });
  expect(await outcomeOf(db.dropIndex('users', 'byName'))).toBe('OUTDATED');
});

it('an index that is declared again has no old entry, and does not wait for their removal', async () => {
  const old = await running();
  await store.raw.set('users.byCity.1/{sRome }=a', 'a');
  await store.raw.delete('users.byCity.1/{sOslo }=b');
  const lock = await store.raw.lock('~removal-lock/users');
  await drop('byCity');
  const restarted = await store.open(all);
  await restarted.ready();
  await old.users.put('c', { email: 'c', city: 'Oslo' });
  expect(await idsOf(old.users.byCity.list([]))).toEqual(['a', 'b', 'c']);
  await lock.release();
  expect([await restarted.verify(), await store.keys('users.byCity.1')]).toEqual([[], []]);
});

it('the next program continues the removal after a crash, and needs to read no record', async () => {
  await running('abcdefghijkl');
  let commits = 0;
  const crashed = gate();
  const crashing = hooked(store.kv, (method, run) =>
    method === 'commit' && (commits += 1) > 5
      ? (crashed.open(), Promise.reject(new KvError('CLOSED', 'crashed')))
      : run(),
  );
  const first = await store.open(bare, {}, crashing);
  await first.dropIndex('users', 'byCity');
  await crashed.opened;
  await first.close();
  expect(await isGone('byCity')).toBe(false);
  await (await store.open({ users: collection(z.object({ other: z.string() })) })).ready();
  await until(() => isGone('byCity'));
  expect([await (await store.open(bare)).verify(), store.errors]).toEqual([[], []]);
});

it('a query fails if its index is dropped and filled again while it runs', async () => {
  await running();
  let interrupt: (() => Promise<unknown>) | undefined;
  const slow = hooked(store.kv, async (method, run) => {
    if (method === 'scanPage') await interrupt?.();
    return await run();
  });
  const old = await store.open(all, {}, slow);
  await old.users.byCity.page('Oslo');
  interrupt = async () => {
    interrupt = undefined;
    await drop('byCity');
    await (await store.open(all)).verify();
  };
  expect(await outcomeOf(old.users.byCity.page('Oslo'))).toBe('INDEX_NOT_READY');
  expect(await idsOf(old.users.byCity.list('Oslo'))).toEqual(['a', 'b']);
});

it('a running program maintains an index of other fields that has taken the name of its dropped one', async () => {
  const old = await running();
  await drop('byCity');
  const db = await store.open({ users: collection(User, { indexes: { byCity: ['city', 'age'] } }) });
  await old.users.put('c', { email: 'c', city: 'Oslo', age: -1 });
  expect([await idsOf(db.users.byCity.list('Oslo')), await db.verify()]).toEqual([['c', 'a', 'b'], []]);
  expect(await outcomeOf(old.users.byCity.page('Oslo'))).toBe('OUTDATED');
});

it('a running program maintains a function index that is declared again, unless it has another function', async () => {
  const lower = { users: collection(User, { indexes: { key: ({ city }) => city.toLowerCase() } }) };
  const old = await store.open(lower);
  await drop('key');
  await store.open(lower);
  await old.users.put('a', { email: 'a', city: 'Oslo' });
  await drop('key');
  const db = await store.open({ users: collection(User, { indexes: { key: ({ city }) => city.toUpperCase() } }) });
  expect(await outcomeOf(old.users.put('b', { email: 'b', city: 'Oslo' }))).toBe('OUTDATED');
  expect([await idsOf(db.users.key.list('OSLO')), await db.verify()]).toEqual([['a'], []]);
});

it('a program that starts after another function has taken the name of its index writes only if their results agree', async () => {
  const lower = { users: collection(User, { indexes: { key: ({ city }) => city.toLowerCase() } }) };
  await (await store.open(lower)).users.put('a', { email: 'a', city: 'Oslo' });
  await drop('key');
  const db = await store.open({ users: collection(User, { indexes: { key: ({ city }) => city.toUpperCase() } }) });
  await db.ready();
  const restarted = await store.open(lower);
  expect(await outcomeOf(restarted.users.put('b', { email: 'b', city: 'Oslo' }))).toBe('INDEX_NOT_READY');
  const minified = await store.open({ users: collection(User, { indexes: { key: (u) => u.city.toUpperCase() } }) });
  await minified.users.put('c', { email: 'c', city: 'Oslo' });
  expect([await idsOf(db.users.key.list('OSLO')), await db.verify()]).toEqual([['a', 'c'], []]);
});

it('a program declares its dropped index again although a newer program has added a function index', async () => {
  await running();
  const next = await store.open({ users: collection(User, { indexes: { key: ({ city }) => city.length } }) });
  await next.dropIndex('users', 'byCity');
  await next.ready();
  expect(await idsOf((await store.open(all)).users.byCity.list('Oslo'))).toEqual(['a', 'b']);
});

it('dropping a unique index that duplicates hold back lets ready() succeed', async () => {
  const db = await store.open(bare);
  for (const id of 'ab') await db.users.put(id, { email: 'same', city: '' });
  const next = await store.open(all);
  expect(await outcomeOf(next.ready())).toBe('INDEX_NOT_READY');
  expect(await idsOf(next.users.byAge.list(0))).toEqual(['a', 'b']);
  await db.dropIndex('users', 'email');
  expect([await db.verify(), await isGone('users.email')]).toEqual([[], true]);
});

it('a collection that is named dropIndex hides the method', async () => {
  expect(await (await store.open({ dropIndex: collection(User) })).dropIndex.get('a')).toBeUndefined();
});
