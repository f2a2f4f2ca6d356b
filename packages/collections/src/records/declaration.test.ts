/** Old and new programs on one database. */
// @module-tag thorough
import { KvError } from '@kv/client-sdk';
import { describe, expect, it, vi } from 'vitest';
import { z } from 'zod';
import { collection, counters } from '../index.ts';
import { fixture, hooked, outcomeOf } from '../testing/fixture.ts';

const store = fixture();
const User = z.object({ name: z.string(), city: z.string().optional() });
const plain = { users: collection(User) };
const byCity = { users: collection(User, { indexes: { byCity: 'city' } }) };
const byName = { users: collection(User, { unique: { name: (user) => user.name.toLowerCase() } }) };

async function oldProgram(records: number) {
  const db = await store.open(plain);
  const insert = (n: number) => db.users.insert({ id: `u${1000 + n}`, name: `n${n}`, city: 'Oslo' });
  await Promise.all(Array.from({ length: records }, (_, n) => insert(n)));
  return db;
}

/** Returns a client and a function. The client fills no index until the function is called. */
function stalledFill() {
  const { promise: paused, resolve: resume } = Promise.withResolvers<void>();
  return [hooked(store.kv, (_, run, key) => (key === '~fill/users' ? paused.then(run) : run())), resume] as const;
}

describe('a new index', () => {
  it('is not used before it is complete', async () => {
    await oldProgram(3);
    const [slow, resume] = stalledFill();
    const patient = await store.open(byCity, {}, slow);
    const waiting = Array.fromAsync(patient.users.byCity.list('Oslo'));
    const hasty = await store.open(byCity, { timeoutMs: 1 }, slow);
    await expect(hasty.users.byCity.page('Oslo')).rejects.toThrow(
      'index byCity of users is not ready: it is still being filled',
    );
    resume();
    expect(await waiting).toHaveLength(3);
    expect((await hasty.users.byCity.page('Oslo')).items).toHaveLength(3);
  });

  it('is filled by the next program, which continues where a crashed program stopped', async () => {
    await oldProgram(110);
    let pages = 0;
    const crashing = hooked(store.kv, (method, run) =>
      method === 'scanPage' && (pages += 1) > 1 ? Promise.reject(new KvError('CLOSED', 'crashed')) : run(),
    );
    expect(await outcomeOf((await store.open(byCity, {}, crashing)).ready())).toBe('CLOSED');
    let scanned = 0;
    const counting = hooked(store.kv, async (method, run) => {
      const result = await run();
      if (method === 'scanPage') scanned += (result as { entries: [] }).entries.length;
      return result;
    });
    const db = await store.open(byCity, {}, counting);
    await db.ready();
    expect(scanned).toBe(10);
    expect(await Array.fromAsync(db.users.byCity.list('Oslo'))).toHaveLength(110);
  });

  it('reports the duplicates that keep it from being built, and is completed once they are gone', async () => {
    const old = await oldProgram(2);
    await old.users.put('twin', { name: 'N1' });
    const db = await store.open(byName);
    await expect(db.ready()).rejects.toThrow(/"(twin|u1001)": the unique index name of users .* record "(twin|u1001)"/);
    await expect(db.users.name.get('n0')).rejects.toThrow('twin');
    expect(store.errors).toMatchObject([{ code: 'INDEX_NOT_READY' }]);
    await db.users.delete('twin');
    await db.ready();
    expect(await db.users.name.get('n1')).toMatchObject({ id: 'u1001' });
  });
});

describe('an old program', () => {
  it('maintains a new index on fields, also if the record that it writes lacks an optional one', async () => {
    const old = await oldProgram(1);
    const db = await store.open(byCity);
    await db.ready();
    await old.users.put('new', { name: 'Ada', city: 'Rome' });
    await old.users.patch('u1000', { city: 'Rome' });
    await old.users.put('other', { name: 'Grace' });
    expect(await Array.fromAsync(db.users.byCity.list([]))).toHaveLength(2);
    expect(await db.verify()).toEqual([]);
  });

  it('can only read and delete if the collection has a function index that the program does not declare', async () => {
    const old = await oldProgram(1);
    const db = await store.open(byName);
    await db.ready();
    await expect(old.users.put('new', { name: 'n0' })).rejects.toThrow(
      'users has the index name, which this program cannot update',
    );
    expect(await old.users.get('u1000')).toBeDefined();
    await old.users.delete('u1000');
    expect(await store.keys('users')).toEqual([]);
    await expect(store.open(byCity)).rejects.toThrow('index name of users is stored, but not declared');
  });

  it('gets OUTDATED from ready() if only a newer program can fill its new index', async () => {
    await oldProgram(1);
    const lock = await store.raw.lock('~fill-lock/users');
    const db = await store.open(byCity);
    const both = { users: collection(User, { indexes: { byCity: 'city', byLength: (user) => user.name.length } }) };
    await (await store.open(both)).close();
    const outcome = outcomeOf(db.ready());
    await lock.release();
    expect(await outcome).toBe('OUTDATED');
    await (await store.open(both)).ready();
    expect(await Array.fromAsync(db.users.byCity.list('Oslo'))).toHaveLength(1);
  });

  it('adds the entry of an index that was created while its transaction was running', async () => {
    const old = await oldProgram(0);
    let db: Awaited<ReturnType<typeof store.open<typeof byCity>>> | undefined;
    await old.transaction(async (tx) => {
      tx.users.put('late', { name: 'Ada', city: 'Rome' });
      await tx.users.get('late');
      await (db ??= await store.open(byCity)).ready();
    });
    expect(await Array.fromAsync(db!.users.byCity.list('Rome'))).toHaveLength(1);
  });
});

describe('a higher version of a collection', () => {
  const Split = z.object({ first: z.string(), city: z.string().optional() });
  const migrate = (stored: unknown) => {
    const { name, city } = User.parse(stored);
    return { first: name, city: city?.toUpperCase() };
  };

  it('migrates records when they are read, and brings their entries up to date', async () => {
    const old = await store.open(byCity);
    await old.users.put('a', { name: 'Ada', city: 'Oslo' });
    const db = await store.open({ users: collection(Split, { version: 2, migrate, indexes: { byCity: 'city' } }) });
    expect(await db.users.get('a')).toEqual({ id: 'a', first: 'Ada', city: 'OSLO' });
    expect(await Array.fromAsync(db.users.byCity.list('OSLO'))).toHaveLength(1);
    expect(await db.verify()).toEqual([]);

    expect(await old.users.get('a')).toMatchObject({ name: 'Ada' });
    expect(await outcomeOf(old.users.byCity.page('Oslo'))).toBe('OUTDATED');
    expect(await outcomeOf(old.users.put('b', { name: 'Bob' }))).toBe('OUTDATED');
    await db.users.patch('a', { first: 'Augusta' });
    await expect(old.users.get('a')).rejects.toThrow(
      'record "a" of users has version 2, but this program declares version 1',
    );
  });

  it('allows queries only on stable indexes until all records are migrated', async () => {
    const old = await store.open({ users: collection(User, { indexes: { byCity: 'city', byName: 'name' } }) });
    await old.users.put('a', { name: 'Ada', city: 'Oslo' });
    const [stalled, resume] = stalledFill();
    const users = collection(User, {
      indexes: { byCity: 'city', byName: { by: 'name', stable: true } },
      version: 2,
      migrate: (stored) => ({ ...User.parse(stored), city: 'Rome' }),
    });
    const db = await store.open({ users }, { timeoutMs: 1 }, stalled);
    expect(await Array.fromAsync(db.users.byName.list('Ada'))).toMatchObject([{ city: 'Rome' }]);
    expect(await outcomeOf(db.users.byCity.page('Rome'))).toBe('INDEX_NOT_READY');
    resume();
    await db.ready();
    expect(await Array.fromAsync(db.users.byCity.list('Rome'))).toHaveLength(1);
  });

  it('does not mistake an index entry from before the migration for a duplicate', async () => {
    const Seat = z.object({ number: z.number() });
    const unique = { number: 'number' } as const;
    const old = await store.open({ seats: collection(Seat, { unique }) });
    for (const number of [0, 1, 2, 3]) await old.seats.put(`s${number}`, { number });
    const lock = await store.raw.lock('~fill-lock/seats');
    // s0 and s2 swap their numbers, s1 keeps its own, and s3 leaves 3 free.
    const mirrored = (stored: unknown) => ({ number: 2 - Seat.parse(stored).number });
    const db = await store.open({ seats: collection(Seat, { unique, version: 2, migrate: mirrored }) });
    await db.seats.put('new', { number: 3 });
    expect(await outcomeOf(db.seats.put('twin', { number: 1 }))).toBe('DUPLICATE');
    await lock.release();
    expect(await db.verify()).toEqual([]);
    expect((await Array.fromAsync(db.seats.number.list([]))).map(({ id }) => id)).toEqual([
      's3',
      's2',
      's1',
      's0',
      'new',
    ]);
  });

  it('removes the indexes that it does not declare, and an old program does not bring them back', async () => {
    await (await store.open(byName)).users.put('a', { name: 'Ada' });
    const db = await store.open({ users: collection(User, { version: 2 }) });
    await store.open(byName);
    await vi.waitFor(async () => expect(await store.keys('users')).toEqual(['users/a']), 60_000);
    await db.users.put('b', { name: 'Ada' });
  });

  it('is required to change the definition of an index', async () => {
    await (await store.open(byCity)).users.put('a', { name: 'Ada', city: 'Oslo' });
    const indexes = { byCity: ['city', 'name'] } as const;
    await expect(store.open({ users: collection(User, { indexes }) })).rejects.toThrow('raise the version');
    const db = await store.open({ users: collection(User, { indexes, version: 2 }) });
    expect(await Array.fromAsync(db.users.byCity.list(['Oslo', 'Ada']))).toHaveLength(1);
    expect(await db.verify()).toEqual([]);
  });
});

it('openDatabase refuses a name that is stored as another kind of part, and a catalog of a later format', async () => {
  await store.open(plain);
  await expect(store.open({ users: counters() })).rejects.toThrow(
    'users is stored as collection, and declared as counters',
  );
  await store.raw.set('~catalog', { format: 2 });
  expect(await outcomeOf(store.open(plain))).toBe('OUTDATED');
});

it('a wrong declaration is refused with a message that names the cause', async () => {
  expect(() => collection({ name: z.string() } as never)).toThrow('the first argument must be a Standard Schema');
  expect(() => collection(User, { indexes: { none: [] as never } })).toThrow('index none must be a field');
  expect(() => collection(User, { indexes: { a: { by: 'name', unique: true } as never } })).toThrow('no option unique');
  await store.open(plain);
  await expect(store.open({ users: User as never })).rejects.toThrow('declare users with collection()');
});
