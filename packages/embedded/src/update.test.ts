import { inspect } from 'node:util';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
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

  it('takes its value from the checks that the schema makes anyway', async () => {
    const validate = vi.fn(async (value: unknown) => ({ value }));
    const counts = kv.keyspace(name, { schema: { '~standard': { version: 1, vendor: 'test', validate } } });
    expect((await counts.update('counted', () => 1)).value).toBe(1);
    expect((await counts.update('counted', () => 2)).value).toBe(2);
    expect(validate.mock.calls.flat()).toEqual([1, 1, 1, 2]);
  });

  it('parses its value only when it is read, and once', async () => {
    const parse = vi.spyOn(JSON, 'parse');
    const result = await kv.keyspace(name).update('lazy', () => ['lazy']);
    const parses = () => parse.mock.calls.filter(([text]) => text === '["lazy"]').length;
    expect(parses()).toBe(0);
    expect([result.value, result.value, parses()]).toEqual([['lazy'], ['lazy'], 1]);
    parse.mockRestore();
  });

  it.each([
    () => kv.keyspace<bigint>(name, { bigint: true }),
    () => kv.keyspace(name, { bigint: true, schema: z.bigint() }),
  ])('keeps its value out of logs, JSON and comparisons', async (open) => {
    const result = await open().update('hidden', () => 2n ** 70n);
    const { outcome, version, receipt, value } = result;
    expect(value).toBe(2n ** 70n);
    expect(result).toStrictEqual({ outcome, version, receipt });
    expect(inspect(result) + JSON.stringify(result)).not.toContain('value');
    expect(Object.assign(result, { value: 'own' })).toStrictEqual({ outcome, version, receipt, value: 'own' });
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
