/** Keyspaces with schemas of a real library, on a real node. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { z } from 'zod';
import { type EmbeddedKv, type Keyspace, openKv } from './index.ts';

const rawJson = Reflect.get(JSON, 'rawJSON') as (text: string) => object;

let kv: EmbeddedKv;
let keys = 0;

beforeAll(async () => {
  kv = await openKv({ timeoutMs: 60_000 });
  await kv.keyspaces.create('strong', { mode: 'strong' });
  await kv.keyspaces.create('siblings', { conflict: 'siblings' });
});
afterAll(() => kv.close());

const cents = z.number().transform((euros) => euros * 100);
const item = z.object({ views: z.number(), price: cents });

/** Stores a value without the schema, updates it with the schema, and returns what is stored then. */
async function updated<Schema extends z.ZodType>(
  schema: Schema,
  stored: unknown,
  change: (current: z.output<Schema>) => unknown,
  name = 'strong',
) {
  const key = `key:${++keys}`;
  await kv.keyspace(name).set(key, stored);
  const typed = kv.keyspace(name, { schema }) as Keyspace<z.output<Schema>, unknown>;
  await typed.update(key, (current) => change(current!));
  return kv.keyspace(name).get(key);
}

describe('update', () => {
  it.each(['strong', 'siblings'])('keeps the stored form of untouched and unknown fields (%s)', async (name) => {
    const schema = item.extend({ role: z.string().default('guest'), note: z.string().optional(), inner: item });
    const stored = { views: 0, price: 5, newer: 1, note: 'old', inner: { views: 0, price: 7, newer: 2 } };
    const change = ({ note: _, ...tea }: z.output<typeof schema>) => ({ ...tea, inner: { ...tea.inner, views: 1 } });
    expect(await updated(schema, stored, change, name)).toStrictEqual({
      ...{ views: 0, price: 5, newer: 1 },
      inner: { views: 1, price: 7, newer: 2 },
    });
  });

  it('sees changes that the function makes in place, also of dates', async () => {
    const schema = item.extend({ at: z.coerce.date(), since: z.iso.date().transform((day) => new Date(day)) });
    const stored = { views: 0, price: 5, at: '2001-01-01', since: '1999-01-01' };
    const next = await updated(schema, stored, (tea) => (tea.at.setUTCFullYear(2002), tea.views++, tea));
    expect(next).toEqual({ ...stored, views: 1, at: '2002-01-01T00:00:00.000Z' });
  });

  it('follows the items of a list that move, go or change', async () => {
    const [a, b, c] = [1, 2, 3].map((price) => ({ views: 0, price, newer: price }));
    const list = z.array(item);
    expect(await updated(list, [a, b, c], (items) => items.slice(1).reverse())).toEqual([c, b]);
    expect(await updated(list, [a, b], ([first, second]) => [first, { ...second, views: 1 }])).toEqual([
      a,
      { ...b, views: 1 },
    ]);
    const sorted = z.array(z.number()).transform((numbers) => numbers.toSorted((x, y) => x - y));
    expect(await updated(sorted, [2, 1, 3], (numbers) => numbers.filter((n) => n !== 2))).toEqual([1, 3]);
  });

  it('follows a changed item by its id, while other items come, go or move', async () => {
    const list = z.array(z.object({ kind: z.string(), id: z.number() }).extend(item.shape));
    const [a, b] = [1, 2].map((id) => ({ kind: 'tea', id, views: id, price: id, newer: id }));
    const added = { kind: 'tea', id: 3, views: 1, price: 0 };
    const seen = { ...b, views: 9 };
    const changes: [(items: z.output<typeof list>) => unknown, unknown][] = [
      [([, second]) => [{ ...second, views: 9 }], [seen]],
      [([first, second]) => [added, first, { ...second, views: 9 }], [added, a, seen]],
      [([first, second]) => [{ ...second, views: 9 }, first], [seen, a]],
      [([, second]) => [{ ...second, views: 9 }, added], [seen, added]],
    ];
    for (const [change, stored] of changes) expect(await updated(list, [a, b], change)).toEqual(stored);
  });

  it.each(['id', '_id'])('follows the field %s, and not a rank that comes before it', async (id) => {
    const list = z.array(z.object({ rank: z.number(), [id]: z.number() }));
    const [a, b] = [1, 2].map((rank) => ({ rank, [id]: 10 * rank, newer: rank }));
    const swapRanks = (items: z.output<typeof list>) => items.map((each, index) => ({ ...each, rank: 2 - index }));
    expect(await updated(list, [a, b], swapRanks)).toEqual([
      { ...a, rank: 2 },
      { ...b, rank: 1 },
    ]);
  });

  it('never converts a field of a changed item twice, if the list has changed too', async () => {
    const [a, b] = [5, 5].map((price, views) => ({ views, price }));
    const list = z.array(item);
    const changes: ((items: z.output<typeof list>) => unknown)[] = [
      ([first]) => [{ ...first, views: 9 }],
      ([first, second]) => [{ ...first, views: 9 }, second, { views: 0, price: 0 }],
      ([first, second]) => [{ ...second, views: 9 }, first],
    ];
    for (const change of changes) await expect(updated(list, [a, b], change)).rejects.toThrow('cannot change 0.price');
  });

  it('takes the input of a schema that makes a set, or an instance of a class', async () => {
    const tags = z.array(z.string()).transform((names) => new Set(names));
    expect(await updated(tags, ['a'], (names) => [...names, 'b'])).toEqual(['a', 'b']);
    class Tea {
      views = 0;
      price = 0;
    }
    const toTea = (fields: Tea) => Object.assign(new Tea(), fields);
    const view = ({ views, price }: Tea) => ({ views: views + 1, price });
    const stored = { views: 0, price: 5 };
    expect(await updated(item.extend({ price: z.number() }).transform(toTea), stored, view)).toEqual(view(stored));
    await expect(updated(item.transform(toTea), stored, view)).rejects.toThrow('cannot change price');
  });

  it('refuses a change that would read back as another value, and stores nothing', async () => {
    const refusal = {
      code: 'SCHEMA',
      outcome: 'rejected',
      message: expect.stringContaining('change 0.price') as string,
    };
    const stored = [{ views: 0, price: 5 }];
    await expect(updated(z.array(item), stored, ([tea]) => [{ ...tea, price: 600 }])).rejects.toMatchObject(refusal);
    expect(await kv.keyspace('strong').get(`key:${keys}`)).toEqual(stored);
    await expect(updated(cents, 5, (price) => price + 1)).rejects.toThrow('cannot change the value');
    await expect(updated(item, stored[0], (tea) => ({ ...tea, views: 'many' }))).rejects.toThrow('does not fit');
  });

  it('takes a field of the input type, and the whole value of a new key, as input', async () => {
    const person = z.object({ age: z.coerce.number() });
    expect(await updated(person, { age: '85' }, () => ({ age: '86' }))).toEqual({ age: '86' });
    const goods = kv.keyspace('strong', { schema: item });
    await goods.update('new', () => ({ views: 0, price: 5 }));
    expect(await goods.get('new')).toEqual({ views: 0, price: 500 });
  });

  it('works with schemas that derive a field, or convert an older shape', async () => {
    const derived = item.transform((tea) => ({ ...tea, isSeen: tea.views > 0 }));
    expect(await updated(derived, { views: 0, price: 5 }, (tea) => ({ ...tea, views: 1 }))).toEqual({
      views: 1,
      price: 5,
    });
    const older = z.object({ name: z.string() }).transform(({ name }) => ({ names: [name] }));
    const migrating = z.union([older, z.object({ names: z.array(z.string()) })]);
    expect(await updated(migrating, { name: 'a' }, ({ names }) => ({ names: [...names, 'b'] }))).toEqual({
      names: ['a', 'b'],
    });
  });

  it('keeps the stored form of what resolve takes from each sibling', async () => {
    const resolve = (lists: readonly number[][]) => lists.flat().sort((a, b) => a - b);
    const prices = kv.keyspace('siblings', { schema: z.array(cents), resolve });
    await Promise.all([prices.set('prices', [1]), prices.set('prices', [2])]);
    await prices.update('prices', (merged) => merged);
    expect(await kv.keyspace('siblings').get('prices')).toEqual([1, 2]);
  });

  it('converts nothing twice under 20 callers, with an asynchronous schema', async () => {
    const goods = kv.keyspace('strong', { schema: item.refine(async () => true) });
    await goods.set('hot', { views: 0, price: 5 });
    const view = () => goods.update('hot', (tea) => tea && { ...tea, views: tea.views + 1 });
    await Promise.all(Array.from({ length: 20 }, view));
    expect(await goods.get('hot')).toEqual({ views: 20, price: 500 });
  });
});

it.each([
  ['synchronous', z.object({ at: z.date() })],
  ['asynchronous', z.object({ at: z.date() }).refine(async () => true)],
])('no write stores what its %s schema cannot read', async (_, schema) => {
  const events = kv.keyspace('strong', { schema });
  const event = { at: new Date(0) };
  const writes = [
    () => events.set('event', event),
    () => events.update('event', () => event),
    async () => events.atomic().set('event', event).commit(),
  ];
  for (const write of writes) await expect(write()).rejects.toThrow('the stored form of the value does not fit');
  await expect(events.setMany([['event', event]])).rejects.toMatchObject({ code: 'SOME_FAILED' });
  expect(await events.has('event')).toBe(false);
});

describe('update of a list with fields that the schema lacks', () => {
  const list = z.array(z.object({ role: z.string(), name: z.string(), id: z.number().optional() }));
  type List = z.output<typeof list>;
  const [bea, eve] = [
    { role: 'cook', name: 'Bea', phone: 1 },
    { role: 'guest', name: 'Eve' },
  ];
  const ada = { role: 'clerk', name: 'Ada', isAdmin: true };

  it.each<[string, unknown[], (items: List) => unknown, unknown[]]>([
    ['is added', [bea, ada], (items) => [eve, ...items], [eve, bea, ada]],
    ['has another id', [{ ...ada, id: 1 }], ([only]) => [{ ...only, ...eve, id: 2 }], [{ ...eve, id: 2 }]],
    ['is a second copy', [ada], ([only]) => [{ ...only, ...eve }, only], [eve, ada]],
    ['looks like a removed one', [{ ...eve, isAdmin: true }, eve], (items) => items.slice(1), [eve]],
  ])('gives none to an item that %s', async (_, stored, change, expected) => {
    expect(await updated(list, stored, change)).toEqual(expected);
  });

  it.each<[string, (items: List) => unknown]>([
    ['copied', ([first, second]) => [{ ...second, ...eve }, first]],
    ['changed in place', (items) => (Object.assign(items[1]!, eve), items.reverse())],
  ])('keeps those of an item without an id that is %s', async (_, change) => {
    for (const name of ['strong', 'siblings']) {
      expect(await updated(list, [bea, ada], change, name)).toEqual([{ ...ada, ...eve }, bea]);
    }
  });

  it('keeps those of a copied item if the schema freezes its result', async () => {
    const frozen = z.object({ items: z.array(list.element.readonly()).readonly() }).readonly();
    const stored = await updated(frozen, { items: [bea, ada] }, ({ items }) => ({
      items: [items[0], { ...items[1], ...eve }],
    }));
    expect(stored).toEqual({ items: [bea, { ...ada, ...eve }] });
  });

  it.each<[string, (rows: List[]) => unknown, unknown[][]]>([
    [
      'is copied',
      (rows) => rows.map((row) => row.map((each) => ({ ...each, ...eve }))),
      [[{ ...bea, ...eve }], [{ ...ada, ...eve }]],
    ],
    ['changes in place', (rows) => (Object.assign(rows[1]![0]!, eve), rows), [[bea], [{ ...ada, ...eve }]]],
    ['moves to another row', (rows) => [[], rows.flat()], [[], [bea, ada]]],
    ['is removed', ([first]) => [first, []], [[bea], []]],
  ])('follows an item in a list of lists that %s', async (_, change, expected) => {
    expect(await updated(z.array(list), [[bea], [ada]], change)).toEqual(expected);
  });

  it('refuses an item that may be a changed or a new one', async () => {
    const change = () => [{ role: 'clerk', name: 'Eve' }];
    await expect(updated(list, [ada], change)).rejects.toThrow('the stored field 0.isAdmin,');
    expect(await kv.keyspace('strong').get(`key:${keys}`)).toEqual([ada]);
  });

  it('gives none to a nested object with another id', async () => {
    const team = z.object({ owner: list.element });
    const owner = { ...eve, id: 2 };
    expect(await updated(team, { owner: { ...ada, id: 1 } }, () => ({ owner }))).toEqual({ owner });
  });
});

describe('update of an inner object with fields that the schema lacks', () => {
  const email = z.object({ address: z.string(), id: z.number().optional() });
  const user = z.object({ email, other: email.optional() });
  type User = z.output<typeof user>;
  const [verified, eve] = [{ address: 'ada@x', verified: true }, { address: 'eve@x' }];
  const refusal = { code: 'SCHEMA', outcome: 'rejected', message: expect.stringContaining('cannot tell') as string };

  it.each<[string, object, (user: User) => unknown]>([
    ['is spread', verified, ({ email }) => ({ email: { ...email, ...eve } })],
    ['changes in place', verified, (each) => (Object.assign(each.email, eve), each)],
    ['has the same id', { ...verified, id: 1 }, () => ({ email: { ...eve, id: 1 } })],
  ])('keeps those of an object that %s', async (_, stored, change) => {
    for (const schema of [user, user.extend({ email: email.readonly() })]) {
      expect(await updated(schema, { email: stored }, change)).toEqual({ email: { ...stored, ...eve } });
    }
  });

  it.each<[string, object, (user: User) => unknown]>([
    ['is new', verified, () => ({ email: eve })],
    ['is new, and only it has an id', verified, () => ({ email: { ...eve, id: 1 } })],
    ['is new, and lacks the id', { ...verified, id: 1 }, () => ({ email: eve })],
    ['comes from another field', verified, ({ other }) => ({ email: { ...other } })],
    ['is a changed clone', verified, ({ email }) => ({ email: Object.assign(structuredClone(email), eve) })],
    ['is an instance', verified, ({ email }) => ({ email: Object.assign(new (class {})(), email, eve) })],
  ])('refuses an object that %s', async (_, email, change) => {
    const stored = { email, other: { ...eve, bounced: true } };
    await expect(updated(user, stored, change)).rejects.toMatchObject(refusal);
    expect(await kv.keyspace('strong').get(`key:${keys}`)).toEqual(stored);
  });

  it('takes an equal object, a removal, and a new object in the place of one without such fields', async () => {
    const change = () => ({ email: { address: 'ada@x' }, other: eve });
    expect(await updated(user, { email: verified, other: { address: '' } }, change)).toEqual({
      email: verified,
      other: eve,
    });
    expect(await updated(user, { email: { address: '' }, other: verified }, () => ({ email: eve }))).toEqual({
      email: eve,
    });
  });

  it('follows the objects of a rebuilt map, and refuses a look-alike inside a new object', async () => {
    const team = z.object({ members: z.record(z.string(), email) });
    const stored = { members: { ada: verified, bea: verified } };
    const rebuild = ({ members }: z.output<typeof team>) => ({ members: { ...members, eve } });
    expect(await updated(team, stored, rebuild)).toEqual({ members: { ...stored.members, eve } });
    const lookAlike = () => ({ members: { ada: { address: 'ada@x' }, eve } });
    await expect(updated(team, stored, lookAlike)).rejects.toMatchObject(refusal);
  });

  it('applies the rule inside the items of a list', async () => {
    const stored = [{ email: verified }];
    const spread = ([only]: User[]) => [{ ...only, email: { ...only!.email, ...eve } }];
    expect(await updated(z.array(user), stored, spread)).toEqual([{ email: { ...verified, ...eve } }]);
    await expect(updated(z.array(user), stored, ([only]) => [{ ...only, email: eve }])).rejects.toMatchObject(refusal);
  });

  it('takes the input of a schema that renames a field', async () => {
    const renaming = z.object({ email: email.transform(({ address }) => ({ to: address })) });
    expect(await updated(renaming, { email: { address: 'ada@x' } }, () => ({ email: eve }))).toEqual({ email: eve });
  });

  it('takes none from the object of another sibling', async () => {
    const resolve = (all: readonly User[]) => all.find(({ email }) => email.address === eve.address)!;
    const plain = kv.keyspace('siblings');
    await Promise.all([plain.set('user', { email: verified }), plain.set('user', { email: { ...eve, own: 1 } })]);
    const users = kv.keyspace('siblings', { schema: user, resolve });
    await users.update('user', (each) => ({ email: { ...each!.email, address: 'eve@y' } }));
    expect(await plain.get('user')).toEqual({ email: { address: 'eve@y', own: 1 } });
  });

  it('stores raw JSON beside them as its value', async () => {
    const change = ({ email }: User) => ({ email: { ...email, address: rawJson('"eve@x"') } });
    expect(await updated(user, { email: verified }, change)).toEqual({ email: { ...verified, ...eve } });
  });
});

describe.each<[string, (keyspace: Keyspace<number>, ...given: Parameters<Keyspace['increment']>) => Promise<unknown>]>([
  ['increment', (keyspace, ...given) => keyspace.increment(...given)],
  [
    'an atomic increment',
    (keyspace, ...given) =>
      keyspace
        .atomic()
        .increment(...given)
        .commit(),
  ],
])('%s with a schema', (_, increment) => {
  const schema = z
    .number()
    .int()
    .min(0)
    .refine((count) => count !== 13);

  it.each([
    [-2, {}],
    [12, {}],
    [-2, { min: -5, max: 5 }],
    [0.5, { min: 0, max: 5 }],
  ])('refuses to add %d with the bounds %j if the schema refuses the sum', async (by, bounds) => {
    const stock = kv.keyspace('strong', { schema });
    await stock.set('stock', 1);
    await expect(increment(stock, 'stock', by, bounds)).rejects.toMatchObject({ code: 'SCHEMA', outcome: 'rejected' });
    expect(await stock.get('stock')).toBe(1);
  });

  it('checks the sum of a fractional step, also within bounds that the schema accepts', async () => {
    const balance = kv.keyspace('strong', { schema: z.number().refine((sum) => sum !== 0.1 + 0.2) });
    await balance.set('balance', 0.1);
    await expect(increment(balance, 'balance', 0.2, { min: 0, max: 5 })).rejects.toMatchObject({ code: 'SCHEMA' });
    await increment(balance, 'balance', 0.4, { min: 0, max: 5 });
    expect(await balance.get('balance')).toBe(0.5);
  });

  it('gives its time to live only to a new counter', async () => {
    const [key, stock] = [`key:${++keys}`, kv.keyspace('strong', { schema })];
    await increment(stock, key, 1, { ttlMs: 3_600_000 });
    const first = await stock.getEntry(key);
    await increment(stock, key, 1, { ttlMs: 0 });
    expect(first).toMatchObject({ expiresAt: expect.any(Number) as number });
    expect(await stock.getEntry(key)).toMatchObject({ value: 2, expiresAt: first.found && first.expiresAt });
  });

  it('sells each item once to concurrent buyers', async () => {
    const stock = kv.keyspace('strong', { schema: schema.refine(async () => true) });
    await stock.set('stock', 5);
    const ends = await Promise.allSettled(Array.from({ length: 8 }, () => increment(stock, 'stock', -1)));
    expect([ends.filter(({ status }) => status === 'fulfilled').length, await stock.get('stock')]).toEqual([5, 0]);
  });

  it.each([
    ['"ten"', {}, 'has a value that is not a number'],
    [`${Number.MAX_SAFE_INTEGER}`, {}, 'too large to be exact'],
    ['5', { max: 5 }, 'above max, which is 5'],
    ['5', { min: 7 }, 'below min, which is 7'],
  ])(
    'names the cause of its conflict with the value %s and the bounds %j, as it does without one',
    async (json, bounds, cause) => {
      await kv.keyspace('strong').set('stock', json, { contentType: 'application/json' });
      for (const stock of [kv.keyspace<number>('strong'), kv.keyspace('strong', { schema })]) {
        const conflict = { code: 'CONFLICT', message: expect.stringContaining(cause) as string };
        await expect(increment(stock, 'stock', 1, bounds)).rejects.toMatchObject(conflict);
      }
    },
  );
});
