/** The check of the indexes after a higher version. */
import { expect, it } from 'vitest';
import { z } from 'zod';
import { collection } from '../index.ts';
import { fixture, hooked, outcomeOf } from '../testing/fixture.ts';

const store = fixture();
const Loose = z.object({ room: z.string(), slug: z.string(), text: z.string().optional() });
const Strict = Loose.required();
const byRoom = { indexes: { byRoom: 'room' } } as const;
const idsOf = async (records: AsyncIterable<{ id: string }>) => (await Array.fromAsync(records)).map(({ id }) => id);

/** The records whose ids begin with `odd` have no text, so `Strict` cannot read them. */
async function stored(ids: readonly string[], options: object = byRoom) {
  const db = await store.open({ posts: collection(Loose, options) });
  const recordOf = (id: string) => ({
    id,
    slug: id,
    ...(id.startsWith('odd') ? { room: 'odd' } : { room: 'a', text: '' }),
  });
  await db.transaction((tx) => ids.map((id) => tx.posts.insert(recordOf(id))));
}

it('an unreadable record holds back only new, redefined and unique indexes', async () => {
  const unique = { slug: 'slug' } as const;
  await stored(['odd', 'x'], { unique, indexes: { byRoom: 'room', changed: 'room' } });
  const indexes = { byRoom: 'room', changed: 'slug', added: 'room' } as const;
  const db = await store.open({ posts: collection(Strict, { unique, indexes, version: 2 }) });
  expect(await idsOf(db.posts.byRoom.list('a'))).toEqual(['x']);
  expect(await db.posts.byRoom.page('odd')).toMatchObject({ items: [], unreadable: ['odd'] });
  const { slug, changed, added } = db.posts;
  for (const call of [
    () => slug.get('x'),
    () => changed.page('x'),
    () => added.page('a'),
    () => db.ready(),
    () => db.verify(),
  ]) {
    await expect(call()).rejects.toThrow('"odd": the stored record');
  }
  await db.posts.delete('odd');
  expect([await db.verify(), await idsOf(added.list('a'))]).toEqual([[], ['x']]);
});

it('the records behind many unreadable ones are checked too', async () => {
  await stored([...Array.from({ length: 30 }, (_, n) => `odd${n}`), 'x']);
  const migrate = (old: unknown) => ({ ...Strict.parse(old), room: 'b' });
  const db = await store.open({ posts: collection(Strict, { ...byRoom, version: 2, migrate }) });
  expect(await idsOf(db.posts.byRoom.list('b'))).toEqual(['x']);
});

it('the next program that can read a record corrects its entries', async () => {
  await stored(['odd', 'x']);
  await (await store.open({ posts: collection(Strict, { ...byRoom, version: 2 }) })).posts.byRoom.page('a');
  const migrate = (old: unknown) => ({ text: '', ...(old as object), room: 'a', slug: '' });
  const db = await store.open({ posts: collection(Strict, { ...byRoom, version: 2, migrate }) });
  expect([await idsOf(db.posts.byRoom.list('a')), await db.verify()]).toEqual([['odd', 'x'], []]);
});

it('a record for which one index function throws holds back an index in which its entry is wrong', async () => {
  await stored(['odd'], { indexes: { byRoom: 'room', bySlug: 'slug' } });
  const posts = collection(Loose, {
    indexes: { byRoom: 'room', bySlug: 'slug', byLength: ({ text }) => text!.length },
    version: 2,
    migrate: (old) => ({ ...Loose.parse(old), room: 'b' }),
  });
  const db = await store.open({ posts });
  expect(await outcomeOf(db.posts.byRoom.page('b'))).toBe('INDEX_NOT_READY');
  expect(await idsOf(db.posts.bySlug.list('odd'))).toEqual(['odd']);
});

it('the check makes no call for a record whose entries stay the same', async () => {
  await stored([...'abcdefgh']);
  const read: unknown[] = [];
  const counting = hooked(store.kv, (_, run, key) => (read.push(key), run()));
  const migrate = (old: unknown) =>
    Loose.transform((post) => (post.slug === 'c' ? { ...post, room: 'b' } : post)).parse(old);
  await (await store.open({ posts: collection(Loose, { ...byRoom, version: 2, migrate }) }, {}, counting)).ready();
  expect(read.filter((key) => typeof key === 'string' && key.startsWith('posts/'))).toEqual(['posts/c']);
});

it('stable counts after the check has begun, but only for an index that was ready in the previous version', async () => {
  await stored(['x']);
  await using _lock = await store.raw.lock('~fill-lock/posts');
  const query = async (version: number, stable: boolean, index: 'byRoom' | 'added') => {
    const indexes = { byRoom: { by: 'room', stable }, added: { by: 'room', stable } } as const;
    const db = await store.open({ posts: collection(Loose, { indexes, version }) }, { timeoutMs: 1 });
    return await outcomeOf(db.posts[index].page('a'));
  };
  const refused = 'INDEX_NOT_READY';
  expect([await query(2, false, 'byRoom'), await query(2, true, 'byRoom')]).toEqual([refused, 'ok']);
  expect([await query(2, true, 'added'), await query(3, true, 'added')]).toEqual([refused, refused]);
  expect([await query(4, false, 'byRoom'), await query(5, true, 'byRoom')]).toEqual([refused, refused]);
});
