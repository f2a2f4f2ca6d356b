/** Indexes after damage, and after a restore under a running program. */
// @module-tag thorough
import { KvError } from '@kv/client-sdk';
import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { collection, queue } from '../index.ts';
import { fixture, hooked, outcomeOf } from '../testing/fixture.ts';
import { gate, until } from '../testing/time.ts';

const store = fixture();
const User = z.object({ email: z.string(), city: z.string().default('Oslo') });
const options = { unique: { email: 'email' }, indexes: { byCity: 'city' } } as const;
const users = collection(User, options);
const entryOf = (email: string) => `users.email.1/{s${email} }`;

async function filled(ids: readonly string[]) {
  const db = await store.open({ users });
  await db.transaction((tx) => ids.map((id) => tx.users.insert({ id, email: id })));
  return db;
}

describe('repair', () => {
  const damage = async () => {
    await store.raw.deleteMany([entryOf('a'), 'users/b']);
    await store.raw.set(entryOf('c'), 'd');
    await store.raw.set('users.gone.1/{sx }=a', 'a');
  };

  it('adds missing entries, removes stray ones, and then finds nothing to do', async () => {
    const db = await filled([...'abcd']);
    await damage();
    await store.raw.set(entryOf('d'), 'd', { ttlMs: 3_600_000 });
    expect(await db.repair()).toEqual({ repaired: 7, remaining: [] });
    expect([await db.verify(), await db.repair()]).toEqual([[], { repaired: 0, remaining: [] }]);
    expect(await store.keys('~repair')).toEqual([]);
    expect((await Array.fromAsync(store.raw.scan({ prefix: entryOf('d') }))).map(({ expiresAt }) => expiresAt)).toEqual(
      [undefined],
    );
  });

  it('names duplicates and unreadable records, and changes none of their fields', async () => {
    const db = await filled([...'ab']);
    await store.raw.delete(entryOf('a'));
    await db.users.put('twin', { email: 'a' });
    await store.raw.set('users/b', 'edited by hand');
    const remaining = [
      { type: 'missing', collection: 'users', id: 'a', index: 'email', duplicateOf: 'twin' },
      { type: 'unreadable', collection: 'users', id: 'b' },
    ];
    expect([(await db.repair()).remaining, await db.verify()]).toEqual([remaining, remaining]);
    await db.users.patch('a', { email: 'other' });
    await db.users.delete('b');
    expect([await db.repair(), await db.verify()]).toEqual([{ repaired: 2, remaining: [] }, []]);
  });

  it('leaves the indexes correct although another program writes between its steps', async () => {
    const writer = await filled([...'abcd']);
    await damage();
    const writes = [
      () => writer.users.patch('a', { email: 'x' }),
      () => writer.users.put('b', { email: 'b' }),
      () => writer.users.patch('c', { city: 'Rome' }),
      () => writer.users.put('e', { email: 'a' }),
      () => writer.users.delete('d'),
    ];
    const interrupted = hooked(store.kv, async (method, run) => {
      if (method === 'commit') await writes.shift()?.();
      return await run();
    });
    expect((await (await store.open({ users }, {}, interrupted)).repair()).remaining).toEqual([]);
    expect([writes, await writer.verify()]).toEqual([[], []]);
  });

  it('continues where an interrupted call has stopped', async () => {
    await filled(Array.from({ length: 40 }, (_, n) => `u${n}`));
    await store.raw.delete(entryOf('u9'));
    const scanned: number[] = [];
    let isOpen = false;
    const failing = hooked(store.kv, async (method, run) => {
      if (method !== 'scanPage' || !isOpen) return await run();
      if (scanned.length === 1) throw (scanned.push(0), new KvError('UNREACHABLE', 'cut off'));
      const page = (await run()) as { entries: [] };
      scanned.push(page.entries.length);
      return page;
    });
    const db = await store.open({ users }, {}, failing);
    isOpen = true;
    expect(await outcomeOf(db.repair())).toBe('UNREACHABLE');
    await store.raw.delete(entryOf('u0'));
    expect([await db.repair(), scanned]).toEqual([{ repaired: 2, remaining: [] }, [100, 0, 19, 100, 0]]);
  });

  it('also fixes new damage in the keys that an interrupted call had already checked', async () => {
    await filled(['a']);
    let isCut = true;
    const failing = hooked(store.kv, (method, run, key) =>
      isCut && method === 'set' && key === '~repair/others'
        ? Promise.reject(new KvError('UNREACHABLE', 'cut off'))
        : run(),
    );
    const db = await store.open({ users, others: collection(User) }, {}, failing);
    expect(await outcomeOf(db.repair())).toBe('UNREACHABLE');
    isCut = false;
    await store.raw.delete(entryOf('a'));
    expect([await db.repair(), await db.verify()]).toEqual([{ repaired: 1, remaining: [] }, []]);
  });

  it('is refused to a program that does not know every index', async () => {
    const old = await filled(['a']);
    const db = await store.open({ users: collection(User, { ...options, indexes: { own: ({ city }) => city } }) });
    await db.ready();
    expect([await outcomeOf(old.repair()), await db.verify()]).toEqual(['OUTDATED', []]);
  });

  it('is shadowed by a collection that has the name `repair`', async () => {
    const db = await store.open({ repair: collection(User) });
    expect(await db.repair.get('a')).toBeUndefined();
  });
});

it('a write can reuse a unique index entry that points to its record, even if the record does not list that entry', async () => {
  const db = await filled(['a']);
  await store.raw.set(entryOf('next'), 'a');
  await db.users.patch('a', { email: 'next' });
  expect(await db.verify()).toEqual([]);
});

describe('after a restore', () => {
  const plain = { users: collection(User) };

  it('from a backup that lacks an index, a program is refused until the index is declared again', async () => {
    await (await store.open(plain)).users.put('a', { email: 'a' });
    const restore = await store.backUp();
    const [db, idle] = [await store.open({ users }), await store.open({ users })];
    await Promise.all([db.ready(), idle.ready()]);
    const mailer = await store.open({ mail: queue(z.string()) });
    await restore();
    const calls = [
      () => idle.users.email.get('a'),
      () => db.users.put('b', { email: 'a' }),
      () => db.users.byCity.page('Oslo'),
      () => db.transaction((tx) => tx.users.email.get('a')),
      () => db.ready(),
      () => db.verify(),
      () => mailer.ready(),
    ];
    for (const call of calls) expect(await outcomeOf(call()), String(call)).toBe('OUTDATED');
  });

  it('from a backup with an incomplete index, a program completes the index before it answers', {}, async () => {
    await (await store.open(plain)).users.put('a', { email: 'a' });
    const [reached, resumed] = [gate(), gate()];
    const stalled = hooked(store.kv, (method, run) =>
      method === 'scanPage' ? (reached.open(), resumed.opened.then(run)) : run(),
    );
    const db = await store.open({ users }, {}, stalled);
    await reached.opened;
    const restore = await store.backUp();
    resumed.open();
    await db.ready();
    await restore();
    expect(await outcomeOf(db.users.email.get('a'))).toBe('INDEX_NOT_READY');
    expect(await Array.fromAsync(db.users.byCity.list('Oslo'))).toHaveLength(1);
  });

  it('a worker runs the restored jobs', async () => {
    const db = await store.open({ mail: queue(z.string()) });
    await db.mail.enqueue('job');
    const restore = await store.backUp();
    const done: string[] = [];
    db.mail.work((job) => done.push(job));
    await until(async () => (await store.keys('mail.due')).length === 0);
    await restore();
    await until(() => done.length === 2);
  });
});

it('an index is not marked complete if the restore has undone a part of its build', async () => {
  await (await store.open({ users: collection(User) })).users.put('a', { email: 'a' });
  const record = await store.raw.get('users/a');
  let undo: (() => Promise<unknown>) | undefined = async () => {
    await store.raw.deleteMany(['~fill/users', ...(await store.keys('users.'))]);
    await store.raw.set('users/a', record);
  };
  const restoring = hooked(store.kv, async (method, run, key) => {
    const result = await run();
    const isLast = method === 'set' && ((await store.raw.get(String(key))) as { after: string }).after === 'users/a';
    if (isLast) await undo?.().then(() => (undo = undefined));
    return result;
  });
  expect([await (await store.open({ users }, {}, restoring)).verify(), undo]).toEqual([[], undefined]);
});

it('a repair begins again if a restore has replaced the keyspace between two pages', async () => {
  await (await store.open({ users })).users.put('a', { email: 'a' });
  let isReplaced = false;
  const restoring = hooked(store.kv, (method, run) => {
    if (method !== 'scanPage' || !isReplaced) return run();
    isReplaced = false;
    return Promise.reject(new KvError('INVALID_CURSOR', 'the cursor belongs to another keyspace'));
  });
  const db = await store.open({ users }, {}, restoring);
  await store.raw.deleteMany(await store.keys('users.'));
  isReplaced = true;
  await db.repair();
  expect([await db.verify(), isReplaced]).toEqual([[], false]);
});
