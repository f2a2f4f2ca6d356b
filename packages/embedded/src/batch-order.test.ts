import { afterAll, beforeAll, expect, it } from 'vitest';
import { type KvClient, openKv } from './index.ts';

let kv: KvClient;

beforeAll(async () => {
  kv = await openKv();
  await kv.keyspaces.create('strong', { mode: 'strong' });
});
afterAll(() => kv.close());

it.each(['default', 'strong'])('each get of a batch in %s sees exactly the earlier writes of its key', async (name) => {
  const numbers = Array.from({ length: 100 }, (_, number) => number);
  const outcomes = await kv.keyspace<number>(name).batch(
    numbers.flatMap((value) => {
      const key = value % 3 === 0 ? Uint8Array.of(0xff) : `é/${value % 5}`;
      const sameKey = typeof key === 'string' ? new TextEncoder().encode(key) : key.slice();
      return [
        { type: 'get', key },
        { type: 'set', key, value: -1 },
        { type: 'set', key, value },
        { type: 'get', key: sameKey },
        { type: 'delete', key },
      ] as const;
    }),
  );
  const read = outcomes.flatMap((outcome) => {
    if (!outcome.ok) throw outcome.error;
    return outcome.result.type === 'get' ? [outcome.result.entry.found && outcome.result.entry.value] : [];
  });
  expect(read).toEqual(numbers.flatMap((value) => [false, value]));
});

it('a write that is called after a batch applies after the writes that wait in the batch', async () => {
  const values = kv.keyspace<string>();
  const batch = values.batch([
    { type: 'get', key: 'later' },
    { type: 'set', key: 'later', value: 'of the batch' },
  ]);
  await values.set('later', 'last');
  expect((await batch)[0]).toMatchObject({ result: { entry: { found: false } } });
  expect(await values.get('later')).toBe('last');
});
