/** Updates of values that have fields which the schema does not declare. */
import { isDeepStrictEqual } from 'node:util';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { z } from 'zod';
import { type EmbeddedKv, type Keyspace, openKv } from './index.ts';

let kv: EmbeddedKv;
let keys = 0;

beforeAll(async () => {
  kv = await openKv({ timeoutMs: 60_000 });
  await kv.keyspaces.create('strong', { mode: 'strong' });
  await kv.keyspaces.create('siblings', { conflict: 'siblings' });
});
afterAll(() => kv.close());

/** Returns the stored value after the update. After a refusal, it returns the path that the error names. */
async function outcomeOf<Schema extends z.ZodType>(
  schema: Schema,
  stored: unknown,
  change: (current: z.output<Schema>) => unknown,
) {
  const [key, plain] = [`key:${++keys}`, kv.keyspace('strong')];
  await plain.set(key, stored);
  try {
    await (kv.keyspace('strong', { schema }) as Keyspace<z.output<Schema>, unknown>).update(key, (old) => change(old!));
    return await plain.get(key);
  } catch (error) {
    expect([error, await plain.get(key)]).toMatchObject([{ code: 'SCHEMA', outcome: 'rejected' }, stored]);
    return /the stored field (\S+), .* Declare that field as optional/.exec(String(error))?.[1] ?? error;
  }
}

const Line = z.object({ sku: z.string(), n: z.number() });
const Cart = z.object({
  address: z.object({ city: z.string() }),
  lines: z.array(Line),
  saved: z.array(Line),
  roles: z.record(z.string(), z.object({ role: z.string() })),
  team: z.array(z.object({ id: z.number(), home: z.object({ city: z.string() }) })),
  log: z.array(z.object({ text: z.string() })),
  note: z.unknown().optional(),
});
type Cart = z.output<typeof Cart>;
const cart = {
  address: { city: 'Rome', flat: '3b' },
  lines: [
    { sku: 'tea', n: 1, cents: 9 },
    { sku: 'ink', n: 1, cents: 12 },
    { sku: 'pen', n: 1 },
  ],
  saved: [{ sku: 'jam', n: 1 }],
  roles: { ada: { role: 'guest', since: 3 } },
  team: [{ id: 1, home: { city: 'Bern', floor: 2 }, isAdmin: true }],
  log: [],
  top: 1,
};
const edited = (value: Cart, edit: (copy: Cart) => unknown): Cart => {
  const copy = structuredClone(value);
  edit(copy);
  return copy;
};

/** Copies each object and list with a spread, as a reducer does. */
function spread<Value>(value: Value): Value {
  if (Array.isArray(value)) return value.map(spread) as Value;
  if (typeof value !== 'object' || value === null) return value;
  return { ...value, ...Object.fromEntries(Object.entries(value).map(([name, field]) => [name, spread(field)])) };
}

/** Each edit has the field that an update names if it makes the edit in a clone. */
const edits: [string, (cart: Cart) => unknown, string?][] = [
  ['edits an object', (each) => (each.address.city = 'Oslo'), 'address.flat'],
  ['edits an item', (each) => (each.lines[0]!.sku += '!'), 'lines.0.cents'],
  ['edits an item of another list', (each) => (each.saved[0]!.n += 1)],
  ['moves an item', (each) => each.saved.push(each.lines.shift()!), 'lines.0.cents'],
  ['moves and edits an item', (each) => each.saved.push(Object.assign(each.lines.shift()!, { n: 7 })), 'lines.0.cents'],
  ['renames a key', (each) => (each.roles = { eda: Object.values(each.roles)[0]! }), 'roles.ada.since'],
  ['reverses a list', (each) => each.lines.reverse()],
  ['removes an item', (each) => each.lines.shift()],
  ['appends to a log', (each) => each.log.push({ text: 'changed' })],
  ['replaces an item with an id', (each) => (each.team[0] = { id: each.team[0]!.id + 1, home: { city: 'Oslo' } })],
];

describe('an update', () => {
  it.each(edits)('that %s in a clone keeps the hidden fields, or names one', async (_, edit, path) => {
    expect(await outcomeOf(Cart, cart, (old) => edited(old, edit))).toEqual(path ?? edited(cart, edit));
  });

  it('that makes any two edits keeps the hidden fields, and is refused only for a clone', {
    tags: 'thorough',
  }, async () => {
    for (const [first, a] of edits) {
      for (const [second, b] of edits) {
        const both = (each: Cart): Cart => (a(each), b(each), each);
        const [wanted, name] = [edited(cart, both), `${first}, ${second}`];
        expect(await outcomeOf(Cart, cart, both), name).toEqual(wanted);
        expect(await outcomeOf(Cart, cart, (old) => both(spread(old))), name).toEqual(wanted);
        const cloned = await outcomeOf(Cart, cart, (old) => edited(old, both));
        if (typeof cloned !== 'string') expect(cloned, name).toEqual(wanted);
      }
    }
  });

  it('gives them to the spread that stays in place, and not to the original that it keeps elsewhere', async () => {
    const change = (old: Cart) => ({ ...old, note: old.address, address: { ...old.address, city: 'Oslo' } });
    const wanted = { ...cart, note: { city: 'Rome' }, address: { city: 'Oslo', flat: '3b' } };
    expect(await outcomeOf(Cart, cart, change)).toEqual(wanted);
  });

  it('tells items apart that differ only in hidden fields, unless they are cloned', async () => {
    const [list, twins] = [z.array(Line), [1, 2].map((cents) => ({ sku: 'tea', n: 1, cents }))];
    expect(await outcomeOf(list, twins, ([, second]) => [{ ...second }])).toEqual([twins[1]]);
    expect(await outcomeOf(list, twins, ([, second]) => [structuredClone(second)])).toBe('1.cents');
  });

  it('refuses to replace an item or an entry that has no id', async () => {
    const pad = { sku: 'pad', n: 3 };
    expect(await outcomeOf(Cart, cart, (old) => ({ ...old, lines: old.lines.with(1, pad) }))).toBe('lines.1.cents');
    expect(await outcomeOf(Cart, cart, (old) => ({ ...old, roles: { eve: { role: '' } } }))).toBe('roles.ada.since');
  });

  it.each<[string, (lines: Cart['lines']) => Cart['lines']]>([
    ['sorts', (lines) => lines.toSorted((a, b) => a.sku.localeCompare(b.sku))],
    ['filters', (lines) => lines.filter(({ sku }) => sku !== 'tea')],
  ])('follows the items of a list that the schema %s', async (_, arrange) => {
    const twice = (lines: Cart['lines']) => lines.map((line) => ({ ...line, n: 2 }));
    expect(await outcomeOf(z.array(Line).transform(arrange), cart.lines, twice)).toEqual(twice(arrange(cart.lines)));
  });

  it('is refused if the schema sorts and converts the items of a list', async () => {
    const list = z
      .array(Line.extend({ sku: z.string().toUpperCase() }))
      .transform((lines) => lines.toSorted((a, b) => a.sku.localeCompare(b.sku)));
    expect(await outcomeOf(list, cart.lines, (lines) => lines.slice(1))).toBe('0.cents');
  });

  it('keeps them when it stores the newer shape of an object, and drops the older shape', async () => {
    const older = z.object({ first: z.string(), last: z.string() });
    const person = z.union([
      older.transform(({ first, last }) => ({ name: `${first} ${last}` })),
      z.object({ name: z.string() }),
    ]);
    const stored = { people: [{ first: 'A', last: 'L', born: 1815 }], top: 1 };
    const outcome = await outcomeOf(z.object({ people: z.array(person) }), stored, ({ people }) => ({
      people: people.map((each) => ({ ...each, name: 'Ada' })),
    }));
    expect(outcome).toEqual({ people: [{ name: 'Ada', born: 1815 }], top: 1 });
  });

  it('ignores an item that resolve has left out', async () => {
    const [plain, [tea, ink, pen]] = [kv.keyspace('siblings'), cart.lines];
    await Promise.all([plain.set('lines', [tea]), plain.set('lines', [tea, ink])]);
    const resolve = (all: readonly Cart['lines'][]) => all.find(({ length }) => length === 2)!;
    await kv.keyspace('siblings', { schema: z.array(Line), resolve }).update('lines', (lines) => [...lines!, pen!]);
    expect(await plain.get('lines')).toEqual([tea, ink, pen]);
  });
});

describe('the function of an update', () => {
  const moved = (old: Cart): Cart => ({ ...old, address: { ...old.address, city: 'Oslo' } });

  it.each<[string, object, (old: Cart) => unknown]>([
    ['spreads only the value', cart, (old) => ({ ...old, note: 1 })],
    ['changes an object in place', cart, (old) => ((old.address.city = 'Oslo'), old)],
    ['spreads an object without hidden fields', Cart.parse(cart), moved],
  ])('runs once if it %s', async (_, stored, change) => {
    const counted = vi.fn(change);
    await outcomeOf(Cart, stored, counted);
    expect(counted).toHaveBeenCalledOnce();
  });

  it('can parse and compare the value while it spreads objects', async () => {
    const change = (old: Cart) => {
      const roles = { ...old.roles, ada: { ...old.roles['ada'], role: 'owner' } };
      const next = { ...old, roles, note: isDeepStrictEqual(old.address, { city: 'Rome' }) };
      Cart.parse(next);
      return next;
    };
    expect(await outcomeOf(Cart, cart, change)).toEqual({
      ...cart,
      roles: { ada: { role: 'owner', since: 3 } },
      note: true,
    });
  });

  it('has the result of its last run stored, and gets a new argument for each run', async () => {
    let drawn = 0;
    const outcome = await outcomeOf(Cart, cart, (old) => ((old.saved[0]!.n += 1), { ...moved(old), note: ++drawn }));
    expect(outcome).toEqual({ ...moved(cart), saved: [{ sku: 'jam', n: 2 }], note: drawn });
  });

  it('is refused if it compares the object that it spreads, also if its result varies', async () => {
    let drawn = 0;
    const raise = (line: object) =>
      isDeepStrictEqual(line, { sku: 'ink', n: 1 }) ? { ...line, n: ++drawn + 1 } : line;
    const change = (old: Cart) => ({ ...old, lines: old.lines.map(raise), note: ++drawn });
    expect(await outcomeOf(Cart, cart, change)).toBe('lines.1.cents');
  });
});
