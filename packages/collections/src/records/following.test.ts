import type { KvClient } from '@kv/client-sdk';
import { expect, it, vi } from 'vitest';
import { z } from 'zod';
import { collection, type RecordChange } from '../index.ts';
import { fixture, outcomeOf } from '../testing/fixture.ts';

const store = fixture();
const Note = z.object({ at: z.date() });
const declaration = { notes: collection(Note, { indexes: { byTime: 'at' } }), notes2: collection(Note) };
const [hour, at] = [3_600_000, new Date(0)];
const kept = { changesKeptMs: hour };

async function untilSynced<Item>(feed: AsyncIterable<RecordChange<Item>>): Promise<RecordChange<Item>[]> {
  const changes: RecordChange<Item>[] = [];
  for await (const change of feed) if (changes.push(change) && change.type === 'synced') break;
  return changes;
}

it('changes lists the migrated records of its collection alone, and continues at a cursor', async () => {
  const old = await store.open(declaration, kept);
  await old.notes.put('a {1}', { at });
  await old.notes2.put('other', { at });
  const migrate = (stored: unknown) => ({ ...Note.parse(stored), tag: 'old' });
  const { notes } = await store.open({ notes: collection(Note.extend({ tag: z.string() }), { version: 2, migrate }) });
  const listed = await untilSynced(notes.changes());
  const cursor = expect.any(String) as string;
  expect(listed).toEqual([
    { type: 'set', id: 'a {1}', record: { id: 'a {1}', at, tag: 'old' }, cursor },
    { type: 'synced', cursor },
  ]);
  await notes.delete('a {1}');
  for await (const change of notes.changes({ cursor: listed[1]!.cursor })) {
    if (change.type === 'set') continue;
    expect(change).toEqual({ type: 'delete', id: 'a {1}', cursor });
    break;
  }
  await notes.put('b', { at, tag: 'new' });
  expect(await outcomeOf(untilSynced(old.notes.changes({ onUnreadable() {} })))).toBe('OUTDATED');
});

it('changes throws at an unreadable record, unless it has onUnreadable', async () => {
  const { notes } = await store.open(declaration, kept);
  await notes.put('a', { at });
  await store.raw.set('notes/odd', { version: 1, fields: {}, entries: [] });
  await store.raw.set('notes/raw', new TextEncoder().encode('{'), { contentType: 'application/json' });
  await expect(untilSynced(notes.changes())).rejects.toThrow('without the option onUnreadable, a feed of notes');
  const skipped: unknown[] = [];
  const changes = await untilSynced(notes.changes({ onUnreadable: ({ code, id }) => skipped.push(`${code} ${id}`) }));
  expect([changes.map(({ id }) => id), skipped.sort()]).toEqual([
    ['a', undefined],
    ['SCHEMA odd', 'SCHEMA raw'],
  ]);
});

it('return and a signal end a feed that waits for a change', async () => {
  const { notes } = await store.open(declaration, kept);
  const stop = new AbortController();
  const [returned, aborted] = [notes.changes({ start: 'now' }), notes.changes({ start: 'now', signal: stop.signal })];
  await Promise.all([returned.next(), aborted.next()]);
  const waiting = [returned.next(), outcomeOf(aborted.next())];
  await returned.return();
  stop.abort();
  expect(await Promise.all(waiting)).toEqual([{ done: true, value: undefined }, 'ABORTED']);
});

it('the segments of list, page and changes have the same records, and together all of them', async () => {
  const db = await store.open(declaration, kept);
  const ids = [...'abcdefghijklmnopqrst'];
  await db.transaction((tx) => ids.map((id) => tx.notes.put(id, { at })));
  const shares: string[][] = [];
  for (const segment of [0, 1, 2].map((index) => ({ index, count: 3 }))) {
    const share = (await Array.fromAsync(db.notes.list({ segment }))).map(({ id }) => id);
    const first = await db.notes.page({ segment, order: 'descending', limit: 2 });
    const rest = await db.notes.page({ segment, order: 'descending', cursor: first.cursor });
    expect([...first.items, ...rest.items].map(({ id }) => id)).toEqual(share.toReversed());
    expect((await untilSynced(db.notes.changes({ segment }))).flatMap(({ id }) => id ?? []).sort()).toEqual(share);
    shares.push(share);
  }
  expect(shares.flat().sort()).toEqual(ids);
});

it('changesKeptMs only ever raises the setting of the keyspace, also if programs start at once', async () => {
  const keptMs = async () =>
    (await store.kv.keyspaces.list()).find(({ name }) => name === store.raw.name)?.changesKeptMs;
  expect(await outcomeOf((await store.open(declaration)).notes.changes().next())).toBe('CHANGES_NOT_KEPT');
  await Promise.all([3, 2, 1].map((hours) => store.open(declaration, { changesKeptMs: hours * hour })));
  expect(await keptMs()).toBe(3 * hour);
  const { keyspaces } = store.kv;
  const alter = vi.fn(() => Promise.reject(new Error('forbidden')));
  const limited = {
    keyspace: store.kv.keyspace.bind(store.kv),
    keyspaces: { list: keyspaces.list.bind(keyspaces), ensure: keyspaces.ensure.bind(keyspaces), alter },
  } as unknown as KvClient;
  await store.open(declaration, kept, limited);
  expect(await outcomeOf(store.open(declaration, { changesKeptMs: 4 * hour }, limited))).toBe('forbidden');
  expect(await keptMs()).toBe(3 * hour);
});

it('an index that is named changes hides the method', async () => {
  const { notes } = await store.open({ notes: collection(Note, { indexes: { changes: 'at' } }) });
  expect((await notes.changes.page(at)).items).toEqual([]);
});
