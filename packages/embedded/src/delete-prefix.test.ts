import { deletePrefix } from '@kv/client-sdk';
import { expect, it } from 'vitest';
import { openKv } from './open-kv.ts';

it.each([{}, { mode: 'strong' }, { conflict: 'siblings' }] as const)(
  'deletePrefix deletes all keys of the prefix, and no other, in a keyspace with %j',
  async (settings) => {
    await using kv = await openKv();
    await kv.keyspaces.create('app', settings);
    const app = kv.keyspace('app');
    const keys = ['a', 'a/', 'a/twice', 'a/twice', Uint8Array.of(97, 47, 255), 'a0'];
    for (const key of keys) await app.set(key, 1);
    await app.setMany(Array.from({ length: 10 }, (_, index) => [`a/${index}`, index]));
    expect([await deletePrefix(app, 'a/'), await deletePrefix(app, 'a/')]).toEqual([13, 0]);
    const { entries } = await app.scanPage({ order: 'ascending' });
    expect(entries.map(({ key }) => key)).toEqual(['a', 'a0']);
  },
);
