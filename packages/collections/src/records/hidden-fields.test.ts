/** An older program patches the objects in which a newer one has stored more fields. */
import { isDeepStrictEqual } from 'node:util';
import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { collection, remove } from '../index.ts';
import { fixture } from '../testing/fixture.ts';

const store = fixture();
const Place = z.object({ city: z.string().trim(), id: z.number().optional() });
const Old = z.object({ home: Place, trips: z.array(Place), name: z.string().optional() });
type User = z.output<typeof Old>;
const [home, rome, oslo] = [
  { city: 'Lodnon', flat: '3b' },
  { city: 'Rome', paid: true },
  { city: 'Oslo', paid: false },
];
const ada = { home, trips: [rome, oslo] };
const refusal = { code: 'SCHEMA', id: 'a', message: expect.stringContaining('patch cannot tell') as string };

/** Returns the stored fields after the patch. */
async function patched(stored: object, changes: object | ((user: User) => object), schema: z.ZodType = Old) {
  const newer = await store.open({ users: collection(z.looseObject({})) });
  await newer.users.put('a', { ...stored });
  const { users } = await store.open({ users: collection(schema as typeof Old) });
  expect(await users.patch('a', changes)).toStrictEqual(await users.get('a'));
  const { id: _, ...fields } = (await newer.users.get('a'))!;
  return fields;
}

it.each<[string, object | ((user: User) => object), object]>([
  ['is spread', (user: User) => ({ home: { ...user.home, city: 'London' } }), { home: { ...home, city: 'London' } }],
  ['changes in place', (user: User) => ((user.home.city = 'London'), user), { home: { ...home, city: 'London' } }],
  ['is unchanged', { home: { city: 'Lodnon' }, name: 'Ada' }, { name: 'Ada' }],
  ['names the hidden field', (user: User) => ({ home: { ...user.home, flat: '1', role: 'admin' } }), {}],
  [
    'moves in a list',
    ({ trips }: User) => ({ trips: [{ city: 'Bern' }, ...trips.toReversed()] }),
    { trips: [{ city: 'Bern' }, oslo, rome] },
  ],
  [
    'is spread in a list',
    ({ trips }: User) => ({ trips: trips.map((trip) => ({ ...trip, city: 'Bern' })).reverse() }),
    { trips: [oslo, rome].map((trip) => ({ ...trip, city: 'Bern' })) },
  ],
])('a patch keeps the undeclared fields of an object that %s', async (_, changes, expected) => {
  expect(await patched(ada, changes)).toEqual({ ...ada, ...expected });
});

it('a patch keeps the undeclared fields of a nested object only if its id stays the same', async () => {
  const stored = { ...ada, home: { ...home, id: 1 } };
  expect(await patched(stored, { home: { city: 'Bern', id: 1 } })).toEqual({
    ...ada,
    home: { ...stored.home, city: 'Bern' },
  });
  expect(await patched(stored, { home: { city: 'Bern', id: 2 } })).toEqual({ ...ada, home: { city: 'Bern', id: 2 } });
});

it.each([{ home: { city: 'Bern' } }, () => ({ home: { city: 'Bern' } })])(
  'a patch refuses to replace an object that has undeclared fields (%#)',
  async (changes) => {
    await expect(patched(ada, changes)).rejects.toMatchObject(refusal);
    expect(await store.raw.get('users/a')).toMatchObject({ fields: ada });
  },
);

it('a field that a transform consumes still counts as declared', async () => {
  const Price = z
    .object({ cents: z.number(), off: z.number().optional() })
    .transform(({ cents, off = 0 }) => ({ total: cents - off }));
  const changes = { price: { cents: 5 } };
  expect(await patched({ price: { cents: 9, off: 1 } }, changes, z.object({ price: Price }))).toEqual(changes);
});

it('an item copied with a spread keeps its undeclared fields, even if a default is not stored yet', async () => {
  let drawn = 0;
  const schema = z.object({ trips: z.array(Place.extend({ code: z.number().default(() => (drawn += 1)) })) });
  const changes = ({ trips }: User) => ({ trips: [{ ...trips[0], city: 'Bern' }] });
  expect(await patched({ trips: [rome] }, changes, schema)).toMatchObject({ trips: [{ ...rome, city: 'Bern' }] });
});

it('a patch keeps the undeclared fields of an object that moves to another field, also if that field shows them', async () => {
  const move = ({ trips }: User) => ({ trips: trips.slice(1), past: [{ ...trips[0], city: 'Bern' }] });
  for (const past of [z.array(Place), z.array(z.any())]) {
    const schema = Old.extend({ past: past.optional() });
    expect(await patched(ada, move, schema)).toEqual({ home, trips: [oslo], past: [{ ...rome, city: 'Bern' }] });
  }
});

it.each<[string, object | ((user: User) => object), string]>([
  ['edits an item without a function', { trips: [{ city: 'Rome' }, { city: 'Bern' }] }, 'trips.1.paid'],
  ['moves an object without a function', { trips: remove, past: [{ city: 'Rome' }] }, 'trips.0.paid'],
  ['moves an item to a field that refuses it', ({ trips }: User) => ({ trips: [], strict: trips }), 'strict.0.paid'],
])('a patch that %s is refused, and names the field', async (_, changes, path) => {
  const schema = Old.extend({ past: z.array(Place), strict: z.array(Place.strict()) }).partial();
  await expect(patched(ada, changes, schema)).rejects.toThrow(`the stored field ${path}, which`);
  expect(await store.raw.get('users/a')).toMatchObject({ fields: ada });
});

it('the function of a patch can compare one object while it spreads another', async () => {
  const changes = (user: User) => ({
    home: { ...user.home, city: 'London' },
    name: String(isDeepStrictEqual(user.trips[0], { city: 'Rome' })),
  });
  expect(await patched(ada, changes)).toEqual({ ...ada, home: { ...home, city: 'London' }, name: 'true' });
});

describe('a patch of an object that the schema converts from an older shape', () => {
  const phones = z.object({ phones: z.array(z.string()) });
  const older = z.object({ phone: z.string() }).transform(({ phone }) => ({ phones: [phone] }));
  const schema = z.object({ contact: z.union([older, phones]) });
  const add = ({ contact }: z.output<typeof schema>) => ({ contact: { ...contact, phones: [...contact.phones, '2'] } });

  it.each([{}, { phones: ['1'] }])('stores the change, and keeps the undeclared fields (%j)', async (more) => {
    const stored = { contact: { phone: '1', verified: true, ...more }, top: 1 };
    expect(await patched(stored, add as never, schema)).toEqual({
      contact: { phones: ['1', '2'], verified: true },
      top: 1,
    });
  });

  it('needs no function if the object has no undeclared fields', async () => {
    const changes = { contact: { phones: ['2'] } };
    expect(await patched({ contact: { phone: '1' } }, changes, schema)).toEqual(changes);
  });
});
