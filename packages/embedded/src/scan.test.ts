import { afterAll, expect, it } from 'vitest';
import { openKv } from './index.ts';

const kv = await openKv();
afterAll(() => kv.close());
const items = kv.keyspace<number, string>();
await items.setMany(Array.from({ length: 10 }, (_, index) => [`item/${index}`, index] as const));

async function keysOf(options: object): Promise<string[]> {
  const keys = [];
  for await (const { key } of items.scan(options)) keys.push(key);
  return keys;
}

it.each([undefined, 'ascending', 'descending'] as const)(
  'a scan with the order %s continues from the cursor of a page, up to its limit',
  async (order) => {
    const options = { prefix: 'item/', order, pageSize: 2 };
    const all = await keysOf(options);
    const { entries, cursor } = await items.scanPage(options);
    expect(entries.map(({ key }) => key)).toEqual(all.slice(0, 2));
    expect(await keysOf({ ...options, cursor })).toEqual(all.slice(2));
    expect(await keysOf({ ...options, cursor, limit: 5 })).toEqual(all.slice(2, 7));
  },
);

it.each([null, ''])('a scan with the cursor %j begins at the first key', async (cursor) => {
  expect(await keysOf({ cursor })).toHaveLength(10);
});

it('a scan refuses the cursor of another prefix', async () => {
  const { cursor } = await items.scanPage({ prefix: 'item/', limit: 1 });
  await expect(keysOf({ prefix: 'other/', cursor })).rejects.toMatchObject({ code: 'INVALID_CURSOR' });
});
