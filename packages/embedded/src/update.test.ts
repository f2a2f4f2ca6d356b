import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { z } from 'zod';
import { type KvClient, openKv } from './index.ts';

let kv: KvClient;

beforeAll(async () => {
  kv = await openKv();
  await kv.keyspaces.create('strong', { mode: 'strong' });
  await kv.keyspaces.create('siblings', { conflict: 'siblings' });
});
afterAll(() => kv.close());

describe.each(['strong', 'siblings'])('the result of an update in the keyspace %s', (name) => {
  it('has the value that get returns', async () => {
    const schema = z.object({ at: z.coerce.date(), role: z.string().default('guest') });
    const at = new Date(5);
    expect((await kv.keyspace(name).update('plain', () => ({ at }))).value).toEqual({ at: at.toISOString() });
    expect((await kv.keyspace(name, { schema }).update('checked', () => ({ at }))).value).toEqual({
      at,
      role: 'guest',
    });
  });

  it('has no value after a deletion, or if get cannot read it', async () => {
    const values = kv.keyspace(name);
    await values.set('gone', 1);
    expect(await values.update('gone', () => undefined)).toMatchObject({ outcome: 'applied', value: undefined });
    const written = await values.update('malformed', () => '{', { contentType: 'application/json' });
    expect(written).toMatchObject({ outcome: 'applied', value: undefined });
  });
});

it('the result of an update has the value of the try that was applied', async () => {
  const counters = kv.keyspace<number>('strong');
  let tries = 0;
  // This write does not wait for the update, as that of another client would not.
  const unordered = { [Symbol.for('kv.unordered')]: true } as object;
  const { value } = await counters.update('count', async (count = 0) => {
    if (tries++ === 0) await counters.set('count', 10, unordered);
    return count + 1;
  });
  expect([tries, value]).toEqual([2, 11]);
});
