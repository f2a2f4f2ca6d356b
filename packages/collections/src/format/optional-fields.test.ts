import type { StandardSchema } from '@kv/client-sdk';
import { expect, it } from 'vitest';
import { z } from 'zod';
import * as mini from 'zod/mini';
import { collection, remove } from '../index.ts';
import { fixture, outcomeOf } from '../testing/fixture.ts';
import { staysAbsent } from './optional-fields.ts';

const store = fixture();
const optional = z.number().optional();
const Plain = z.object({ at: optional });
const kindOf = <Shape extends z.ZodRawShape>(kind: string, shape: Shape) =>
  z.object({ kind: z.literal(kind), ...shape });

it.each<[string, StandardSchema]>([
  ['an optional date', z.object({ at: z.date().nullish() })],
  ['an optional conversion', z.strictObject({ at: z.string().transform(Number).optional() })],
  ['a refined, read-only object', Plain.refine(() => true).readonly()],
  ['one branch of a union', z.discriminatedUnion('kind', [kindOf('a', { at: optional }), kindOf('b', {})])],
  ['zod mini', mini.object({ at: mini.optional(mini.number()) })],
])('a field stays absent in %s', (_, schema) => expect(staysAbsent(schema, 'at')).toBe(true));

it.each<[string, StandardSchema]>([
  ['a required field', z.object({ at: z.number() })],
  ['an undeclared field', z.looseObject({})],
  ['a default', z.object({ at: z.number().default(0).optional() })],
  ['a catch', z.object({ at: z.number().catch(0) })],
  ['a transform of the field', z.object({ at: optional.transform((at) => at ?? 0) })],
  ['a preprocessed field', z.object({ at: z.preprocess((at) => at ?? 0, optional) })],
  ['an asynchronous default', z.object({ at: optional.transform(() => Promise.resolve(0)) })],
  ['a transform of the record', Plain.transform((record) => ({ at: 0, ...record })).pipe(Plain as never)],
  ['an overwritten record', Plain.overwrite((record) => ({ at: 0, ...record }))],
  ['a default in one branch', z.union([kindOf('a', { at: optional }), kindOf('b', { at: z.number().default(0) })])],
  ['an unknown library', { '~standard': { version: 1, vendor: 'other', validate: (value) => ({ value }) } }],
])('a field is not known to stay absent with %s', (_, schema) => expect(staysAbsent(schema, 'at')).toBe(false));

const Before = z.object({ title: z.string() });
const After = Before.extend({ pinnedAt: optional });
const indexes = { pinned: 'pinnedAt', byTitle: ['title', 'pinnedAt'] } as const;

it('a program writes records that lack the optional field of a foreign index, but none in which its schema hides it', async () => {
  const [blind, aware] = [
    await store.open({ chats: collection(Before) }),
    await store.open({ chats: collection(After) }),
  ];
  const db = await store.open({ chats: collection(After, { indexes }) });
  await blind.chats.put('a', { title: 'a' });
  await aware.chats.patch('a', { pinnedAt: 1 });
  expect(await outcomeOf(blind.chats.patch('a', { title: 'b' }))).toBe('OUTDATED');
  await aware.chats.patch('a', { pinnedAt: remove });
  await blind.chats.patch('a', { title: 'b' });
  expect([(await db.chats.byTitle.page(['b', undefined])).items, await db.verify()]).toEqual([
    [{ id: 'a', title: 'b' }],
    [],
  ]);
});

it('a program cannot write a record without a field to which the declaring schema gives a default', async () => {
  const old = await store.open({ chats: collection(After) });
  await store.open({ chats: collection(Before.extend({ pinnedAt: z.number().default(0) }), { indexes }) });
  expect(await outcomeOf(old.chats.put('a', { title: 'a' }))).toBe('OUTDATED');
});

it('a field that the stored record lacks is absent in a foreign index, even if the writer reads a default', async () => {
  // This default is not stored, because the schema cannot read it back.
  const old = await store.open({ chats: collection(Before.extend({ icon: z.url().default('/icon.png') })) });
  const WithId = Before.extend({ icon: z.url().optional(), id: z.string().optional() });
  const db = await store.open({ chats: collection(WithId, { indexes: { byTitle: ['title', 'icon', 'id'] } }) });
  await db.ready();
  await old.chats.put('a', { title: 'a' });
  expect([await db.verify(), (await db.chats.byTitle.page('a')).items]).toEqual([[], [{ id: 'a', title: 'a' }]]);
});
