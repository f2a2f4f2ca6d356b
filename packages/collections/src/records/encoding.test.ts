/** Tests that the stored record, its index entries and the result of a read all agree. */
/// <reference lib="esnext.temporal" />
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { type Fields, fromJson, toJson } from '../format/values.ts';
import { collection, queue, remove } from '../index.ts';
import { fixture, outcomeOf } from '../testing/fixture.ts';
import { portsAt } from '../testing/time.ts';

const store = fixture();
let drawn = 0;
/** Like the present time or a random number, it differs at each call. */
const fresh = () => `made-${(drawn += 1)}`;
const isMade: unknown = expect.stringMatching(/^made-\d+$/);

describe('for any schema with defaults, transforms and ids', async () => {
  interface Field {
    readonly schema: z.ZodType;
    readonly input: unknown;
    readonly output: unknown;
  }
  const leaves: Field[] = [
    { schema: z.string(), input: 'a', output: 'a' },
    { schema: z.string().optional(), input: undefined, output: undefined },
    { schema: z.string().trim(), input: ' a ', output: 'a' },
    { schema: z.string().default(fresh), input: undefined, output: isMade },
    { schema: z.string().transform(Number), input: '7', output: 7 },
    { schema: z.string().transform((text) => `${text}!`), input: 'a', output: 'a!' },
    { schema: z.string().default('7').transform(Number), input: undefined, output: 7 },
    { schema: z.string().transform((text) => Promise.resolve(text.length)), input: 'abc', output: 3 },
    { schema: z.url().transform((url) => new URL(url)), input: 'http://a/', output: new URL('http://a/') },
    { schema: z.array(z.any()).transform((items) => new Set(items)), input: [{ a: 1 }], output: new Set([{ a: 1 }]) },
    { schema: z.unknown(), input: { at: new Date(5) }, output: { at: new Date(5) } },
  ];
  /** Each input also has a field that the schema does not declare. */
  const objectOf = (fields: Record<string, Field>) => {
    const each = <Name extends keyof Field>(name: Name) =>
      Object.fromEntries(Object.entries(fields).map(([key, field]) => [key, field[name]]));
    return { schema: z.object(each('schema')), input: { ...each('input'), role: 'admin' }, output: each('output') };
  };
  const { field } = fc.letrec<{ field: Field }>((tie) => ({
    field: fc.oneof(
      { maxDepth: 2 },
      { arbitrary: fc.constantFrom(...leaves), weight: 4 },
      fc.record({ a: tie('field'), b: tie('field') }).map(objectOf),
      tie('field').map((inner) => {
        const { schema, input, output } = objectOf({ inner });
        return { schema: z.array(schema), input: [input, input], output: [output, output] };
      }),
      fc.constant({
        schema: z.object({ old: z.string() }).transform(({ old }) => ({ renamed: old })),
        input: { old: 'a', role: 'admin' },
        output: { renamed: 'a' },
      }),
    ),
  }));
  const uuid: unknown = expect.stringMatching(/^[\da-f-]{36}$/);
  const ids: Field[] = [
    { schema: z.string().optional(), input: undefined, output: uuid },
    { schema: z.string().default(fresh), input: undefined, output: isMade },
    { schema: z.string().toLowerCase(), input: 'Ada', output: 'ada' },
    { schema: z.string().transform((id) => `user-${id}`), input: 'ada', output: 'user-ada' },
  ];
  const wrappers: [(schema: z.ZodObject) => z.ZodType, object][] = [
    [(schema) => schema, {}],
    [(schema) => z.preprocess((input) => ({ ...(input as object) }), schema), {}],
    [(schema) => schema.transform((record) => ({ ...record, role: 'user' })), { role: 'user' }],
  ];
  const cases = await fc.sample(fc.tuple(fc.constantFrom(...ids), field, field, fc.constantFrom(...wrappers)), {
    seed: 1,
    numRuns: 80,
  });

  it('reads and indexes return what was written, and undeclared fields are not stored', {
    tags: 'thorough',
  }, async () => {
    const key: Field = { schema: z.string().default(fresh), input: undefined, output: isMade };
    const records = cases.map(([id, a, b, [wrap, added]]) => {
      const { schema, input, output } = objectOf({ id, key, a, b });
      const part = collection(wrap(schema) as z.ZodType<{ key: string }, object>, { unique: { key: 'key' } });
      return { part, input, output: { ...output, ...added } };
    });
    const db = await store.open(Object.fromEntries(records.map(({ part }, at) => [`c${at}`, part])));
    for (const [at, { input, output }] of records.entries()) {
      const [name, calls] = [`c${at}`, db[`c${at}`]!];
      const id = await calls.insert(input);
      const read = (await calls.get(id))!;
      expect(read, name).toEqual(output);
      expect(await calls.key.get(read.key), name).toEqual(read);
      const patched = await calls.patch(id, { a: (fromJson(toJson(input)) as Fields)['a'] ?? remove, role: 'admin' });
      expect(patched, name).toEqual(output);
      expect({ ...patched, a: 0 }, name).toEqual({ ...read, a: 0 });
      expect(await calls.key.get(read.key), name).toEqual(patched);
      expect(JSON.stringify(await store.raw.get(`${name}/${id}`)), name).not.toContain('admin');
    }
  });
});

describe('a default that a newer schema adds', () => {
  const Old = z.object({ address: z.object({ city: z.string() }), name: z.string().optional() });
  const address = z.object({ city: z.string(), code: z.string().default(fresh) });
  const New = Old.extend({ address, token: z.string().default(fresh) });

  it.each([1, 2])('is stored when its index is filled, in version %i', async (version) => {
    const newer = await store.open({ users: collection(Old.extend({ later: z.string() })) });
    await newer.users.put('a', { address: { city: 'Oslo' }, later: 'kept' });
    const db = await store.open({ users: collection(New, { version, unique: { token: 'token' } }) });
    await db.ready();
    const ada = (await db.users.get('a'))!;
    expect(await db.users.token.get(ada.token)).toEqual(ada);
    expect(await store.raw.get('users/a')).toMatchObject({ fields: { later: 'kept' } });
  });

  it('is stored by a patch of another field, at any depth', async () => {
    await (await store.open({ users: collection(Old) })).users.put('a', { address: { city: 'Oslo' } });
    const db = await store.open({ users: collection(New) });
    expect(await db.users.patch('a', { name: 'Ada' })).toEqual(await db.users.get('a'));
  });
});

describe('a default', () => {
  const day = () => Temporal.PlainDate.from('2030-01-01');

  it.each<[string, z.ZodType, unknown]>([
    ['a number', z.string().default('7').transform(Number), '7'],
    [
      'another text',
      z
        .string()
        .default('a')
        .transform((text) => `${text}!`),
      'a',
    ],
    [
      'a list',
      z
        .string()
        .transform((text) => text.split(';'))
        .prefault('a;b'),
      'a;b',
    ],
    [
      'a boolean',
      z
        .enum(['yes', 'no'])
        .default('no')
        .transform((word) => word === 'yes'),
      'no',
    ],
    [
      'a day',
      z
        .string()
        .transform((text) => Temporal.PlainDate.from(text))
        .default(day),
      '2030-01-01',
    ],
    [
      'a set',
      z
        .array(z.string())
        .default(['a'])
        .transform((all) => new Set(all)),
      ['a'],
    ],
  ])('that the schema converts to %s is stored unconverted', async (_, field, stored) => {
    const db = await store.open({ orders: collection(z.object({ field })) });
    await db.orders.put('a', {} as never);
    expect(await store.raw.get('orders/a')).toMatchObject({ fields: { field: stored } });
  });

  it('is stored unconverted beside a date, and beside another default of the same name', async () => {
    const price = (cents: number) =>
      z
        .number()
        .default(cents)
        .transform((given) => given / 100);
    const Order = z.object({
      at: z.date().optional(),
      price: price(500),
      items: z.array(z.object({ price: price(250) })),
    });
    const db = await store.open({ orders: collection(Order) });
    await db.orders.put('a', { items: [{}, { price: 100 }] });
    expect(await store.raw.get('orders/a')).toMatchObject({
      fields: { price: 500, items: [{ price: 250 }, { price: 100 }] },
    });
    expect(await db.orders.get('a')).toMatchObject({ price: 5, items: [{ price: 2.5 }, { price: 1 }] });
  });

  it.each<[string, z.ZodType]>([
    ['a time of day', z.instanceof(Temporal.PlainTime).default(() => Temporal.Now.plainTimeISO())],
    ['a day, which two runs agree on', z.instanceof(Temporal.PlainDate).default(day)],
    ['a value of any type', z.any().default(day)],
    ['a day as text', z.uuid().default(() => new Date().toISOString().slice(0, 10))],
    [
      'the present second',
      z
        .int()
        .max(0)
        .default(() => Math.floor(Date.now() / 1000)),
    ],
    [
      'a later time',
      z
        .int()
        .max(0)
        .default(() => Date.now() + 1e10),
    ],
    [
      'a number that two runs agree on',
      z
        .int()
        .max(-1)
        .default(() => Math.floor((drawn += 1) / 16)),
    ],
    [
      'a text that the schema changes',
      z
        .string()
        .default(fresh)
        .transform((text) => `${text}!`),
    ],
  ])('that cannot be stored fails each write: %s', async (_, at) => {
    await (await store.open({ orders: collection(z.object({ items: z.any() })) })).orders.put('a', { items: [{}] });
    const Order = z.object({ items: z.array(z.strictObject({ at })), note: z.string().default('none') });
    const db = await store.open({ orders: collection(Order, { indexes: { byNote: 'note' } }), jobs: queue(Order) });
    await db.ready();
    const order = { items: [{}] } as never;
    const writes = [db.orders.insert(order), db.orders.patch('a', { note: '' }), db.jobs.enqueue(order)];
    const refusal = { code: 'SCHEMA', message: expect.stringContaining('the default of items.0.at') as string };
    expect(await Promise.allSettled(writes)).toMatchObject(writes.map(() => ({ reason: refusal })));
  });

  const renaming = (made: z.ZodType) =>
    z.object({ n: z.number().optional(), made }).transform(({ made: at, ...rest }) => ({ ...rest, at }));

  it.each<[string, z.ZodType, unknown]>([
    ['an id', z.string().default(fresh), 'a'],
    ['a date', z.date().default(() => new Date()), new Date(5)],
    ['a later time', z.number().default(() => Date.now() + 1e10), 5],
    ['seconds', z.number().default(() => Math.floor(Date.now() / 1000)), 5],
    ['a day', z.string().default(() => new Date().toISOString().slice(0, 10)), '2020-01-01'],
  ])('that varies and is renamed fails a write that omits the field: %s', async (_, made, given) => {
    const Order = z.object({ items: z.array(renaming(made)) });
    const db = await store.open({ flat: collection(renaming(made)), orders: collection(Order) });
    const refusal = (path: string) => ({ code: 'SCHEMA', message: expect.stringContaining(`of ${path} in`) as string });
    await expect(db.flat.put('a', { n: 1 } as never)).rejects.toMatchObject(refusal('made'));
    await expect(db.orders.put('a', { items: [{}] } as never)).rejects.toMatchObject(refusal('items.0.made'));
    await db.flat.put('a', { made: given });
    expect(await db.flat.get('a')).toEqual({ id: 'a', at: given });
  });

  it('may be renamed if it is constant, and may vary in another branch of a union', async () => {
    const made = z.string().default(fresh);
    const event = z.discriminatedUnion('kind', [
      z.object({ kind: z.literal('timed'), made }),
      z.object({ kind: z.literal('plain') }),
    ]);
    const Order = z.object({
      made,
      event,
      fixed: renaming(z.string().default('x')),
      open: renaming(z.string().optional()),
    });
    const db = await store.open({ orders: collection(Order) });
    await db.orders.put('a', { event: { kind: 'plain' }, fixed: {}, open: {} } as never);
    expect(await db.orders.get('a')).toMatchObject({ fixed: { at: 'x' } });
    expect(await db.orders.get('a')).toEqual(await db.orders.get('a'));
  });

  const words = z.string().transform((text) => text.split(' '));

  it.each<[string, z.ZodType, unknown]>([
    ['no text', z.url().default(''), ''],
    ['zero', z.number().positive().default(0), 0],
    ['no limit', z.number().default(Infinity), Infinity],
    ['null', z.optional(z.string()).transform((text) => text ?? null), null],
    ['an empty list', words.default([]), []],
    ['an empty object', z.object({ size: z.number().default(1) }).default({} as never), {}],
    ['an empty set', z.set(z.string()).default(() => new Set<string>()), new Set()],
    ['a set', z.set(z.string()).default(() => new Set(['a'])), new Set(['a'])],
    ['a path in place of a URL', z.url().default('/avatar.png'), '/avatar.png'],
    ['a number out of range', z.int().min(0).default(-1), -1],
    ['a date out of range', z.date().min(new Date(5)).default(new Date(0)), new Date(0)],
    ['an object', z.object({ city: z.string().min(1) }).default({ city: '' }), { city: '' }],
    ['a converted boolean', z.literal([0, 1]).transform(Boolean).default(true), true],
  ])('that is constant need not be stored, and hides no other one: %s', async (_, field, read) => {
    const Order = z.object({ n: z.number(), field });
    const Dated = Order.extend({ at: z.any().default(day) });
    const db = await store.open({ orders: collection(Order), dated: collection(Dated), jobs: queue(Order) });
    const order = { n: 1 } as never;
    await db.orders.put('a', order);
    await db.orders.patch('a', { n: 2 });
    await db.jobs.enqueue(order, { id: 'a' });
    expect(await db.orders.get('a')).toEqual({ id: 'a', n: 2, field: read });
    await expect(db.dated.put('a', order)).rejects.toThrow('the default of at in');
  });

  it.each([z.object, z.strictObject, z.looseObject])(
    'is not confused with a field that a transform derives (%#)',
    async (object) => {
      const Page = object({ href: z.string() }).transform(({ href }) => ({ href, url: new URL(href) }));
      const db = await store.open({ pages: collection(Page) });
      await db.pages.put('a', { href: 'http://a/' });
      expect(await db.pages.get('a')).toMatchObject({ url: new URL('http://a/') });
    },
  );
});

it('a write is refused if the schema would give an indexed field a different value at each read', async () => {
  const token = z
    .string()
    .default(fresh)
    .transform((text) => `${text}!`);
  const db = await store.open({ users: collection(z.object({ token }), { indexes: { byToken: 'token' } }) });
  await expect(db.users.insert({})).rejects.toMatchObject({ code: 'SCHEMA', index: 'byToken' });
  await db.users.insert({ token: 'given' });
});

it("a patch neither sets nor removes a newer program's field, also if the schema converts its input", async () => {
  const Old = z.object({ cents: z.string().transform(Number) });
  const next = await store.open({ users: collection(Old.extend({ role: z.string() })) });
  await next.users.put('a', { cents: '1', role: 'user' });
  await (await store.open({ users: collection(Old) })).users.patch('a', { cents: '2', role: 'admin' } as never);
  expect(await next.users.get('a')).toEqual({ id: 'a', cents: 2, role: 'user' });
});

it('a declared field is stored, also if it has no effect on the output yet', async () => {
  const Offer = z
    .object({ cents: z.number(), discount: z.number().optional(), isOn: z.boolean() })
    .transform(({ cents, discount = 0, isOn }) => ({ total: cents - (isOn ? discount : 0) }));
  const db = await store.open({ offers: collection(Offer) });
  await db.offers.put('a', { cents: 10, discount: 3, isOn: false });
  expect(await db.offers.patch('a', { isOn: true })).toEqual({ id: 'a', total: 7 });
});

describe('an id', () => {
  const Made = z.object({ id: z.string().startsWith('made-').default(fresh) });
  const Lower = z.object({ id: z.string().toLowerCase().optional(), name: z.string().optional() });

  it('is generated by the schema even in a transaction, and is taken from the argument in put', async () => {
    const db = await store.open({ users: collection(Made) });
    const id = await db.transaction((tx) => tx.users.insert({}));
    await db.users.put('made-by-hand', {});
    expect([id, await Array.fromAsync(db.users.list())]).toEqual([isMade, [{ id }, { id: 'made-by-hand' }]]);
    expect(await store.raw.get('users/made-by-hand')).toMatchObject({ fields: { id: 'made-by-hand' } });
  });

  it('is refused if the record cannot be stored under it', async () => {
    const db = await store.open({
      made: collection(Made),
      lower: collection(Lower),
      late: collection(Made.refine(() => Promise.resolve(true))),
      narrow: collection(z.object({ id: z.string().max(5).optional() })),
      slugs: collection(z.object({ name: z.string() }).transform(({ name }) => ({ id: name.toLowerCase(), name }))),
    });
    await db.slugs.insert({ name: 'Ada' });
    const calls = [
      db.made.put('other', {}),
      db.lower.put('Ada', {}),
      db.lower.put('Ada', { id: 'Ada' }),
      db.transaction((tx) => tx.late.insert({})),
      db.narrow.insert({}),
      db.slugs.patch('ada', { name: 'Grace' }),
      db.slugs.put('ada', { name: 'Grace' }),
    ];
    expect(await Promise.all(calls.map(outcomeOf))).toEqual(calls.map(() => 'INVALID_ARGUMENT'));
  });

  it('still finds a record that was stored before the schema began to change ids', async () => {
    await (await store.open({ users: collection(z.object({ id: z.string() })) })).users.insert({ id: 'Ada' });
    const { users } = await store.open({ users: collection(Lower) });
    await users.put('Ada', { ...(await users.patch('Ada', (user) => ({ ...user, name: 'a' }))), name: 'b' });
    expect(await Array.fromAsync(users.list())).toEqual([{ id: 'Ada', name: 'b' }]);
    expect(await outcomeOf(users.insert({ id: 'Ada' }))).toBe('DUPLICATE');
    await users.delete('Ada');
    expect(await users.insert({ id: 'Ada' })).toBe('ada');
  });

  it('sorts after the ids that the program has generated earlier in the same millisecond', async () => {
    const db = await store.open({ notes: collection(z.strictObject({})) }, { ports: portsAt(Date.now()) });
    const first = await db.transaction((tx) => Array.from({ length: 20 }, () => tx.notes.insert({})));
    const second = await Promise.all([1, 2, 3, 4].map(() => db.notes.insert({})));
    expect((await Array.fromAsync(db.notes.list())).map(({ id }) => id)).toEqual([...first, ...second]);
  });
});

it('a page leaves out a record that no longer fits the schema, and reports its id', async () => {
  const indexes = { byCity: 'city' } as const;
  const Loose = z.object({ city: z.string(), age: z.number() });
  const old = await store.open({ users: collection(Loose, { indexes }) });
  for (const [id, age] of Object.entries({ a: 1, b: -1, c: 1 })) await old.users.put(id, { city: 'Oslo', age });
  const { users } = await store.open({ users: collection(Loose.extend({ age: z.number().min(0) }), { indexes }) });
  const page = { items: [{ id: 'a' }, { id: 'c' }], unreadable: ['b'] };
  expect([await users.page({ limit: 2 }), await users.byCity.page('Oslo')]).toMatchObject([page, page]);
  expect(store.errors).toMatchObject(Array(2).fill({ code: 'SCHEMA', collection: 'users', id: 'b' }));
  expect(await outcomeOf(users.get('b'))).toBe('SCHEMA');
  await users.patch('b', { age: 1 });
  expect(await users.page()).toEqual({ items: expect.objectContaining({ length: 3 }) as unknown });
});

it('list throws for a record that no longer fits the schema, and skips it only with onUnreadable', async () => {
  const indexes = { byCity: 'city' } as const;
  const Loose = z.object({ city: z.string(), age: z.number() });
  const old = await store.open({ users: collection(Loose, { indexes }) });
  for (const [id, age] of Object.entries({ a: 1, b: -1, c: 1 })) await old.users.put(id, { city: 'Oslo', age });
  const { users } = await store.open({ users: collection(Loose.extend({ age: z.number().min(0) }), { indexes }) });
  const error = { code: 'SCHEMA', collection: 'users', id: 'b', issues: [{ path: ['age'] }] };
  for (const list of [users.list(), users.byCity.list('Oslo')])
    await expect(Array.fromAsync(list)).rejects.toMatchObject(error);
  const skipped: unknown[] = [];
  const onUnreadable = (each: unknown): void => void skipped.push(each);
  for (const list of [users.list({ onUnreadable }), users.byCity.list('Oslo', { onUnreadable })]) {
    expect(await Array.fromAsync(list)).toMatchObject([{ id: 'a' }, { id: 'c' }]);
  }
  expect([skipped, store.errors]).toMatchObject([[error, error], []]);
});

it('a record that was read can be put back, although its schema changes every id', async () => {
  const db = await store.open({ users: collection(z.object({ id: z.string().transform((id) => `u_${id}`) })) });
  const id = await db.users.insert({ id: 'a' });
  const record = (await db.users.get(id)) ?? expect.fail();
  await db.users.put(id, record);
  await db.users.delete(id);
  await db.users.put(id, record);
  expect(await Array.fromAsync(db.users.list())).toEqual([{ id: 'u_a' }]);
});

it('an empty id from a default of the schema counts as no id', async () => {
  const db = await store.open({ users: collection(z.object({ id: z.string().default('') })) });
  const ids = [await db.users.insert({}), await db.transaction((tx) => tx.users.insert({})), 'put'];
  await db.users.put('put', {});
  expect(await Array.fromAsync(db.users.list())).toEqual(ids.map((id) => ({ id })));
});
