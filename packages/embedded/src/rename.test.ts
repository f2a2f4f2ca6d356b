import { afterAll, beforeAll, expect, it } from 'vitest';
import { type EmbeddedKv, openKv } from './index.ts';

let kv: EmbeddedKv;
beforeAll(async () => void (kv = await openKv({ nodes: 3 })));
afterAll(() => kv.close());

/** Creates a keyspace, and another one that can take its name. The second has the older version of the key. */
async function createPair(name: string, mode: 'strong' | 'eventual'): Promise<() => Promise<unknown>> {
  for (const each of [`${name}-next`, name]) {
    await kv.keyspaces.create(each, { mode });
    await kv.keyspace(each).set('key', each);
  }
  return () => kv.keyspaces.rename(`${name}-next`, name, { replace: true });
}

it('gives a watch the value of the keyspace that has taken the name, although its version is older', async () => {
  const replace = await createPair('watched', 'eventual');
  const entries = kv.keyspace('watched').watch('key');
  await entries.next();
  await replace();
  expect((await entries.next()).value).toMatchObject({ value: 'watched-next' });
  await entries.return();
});

it('does not write to the keyspace that has taken the name what an update has read in the earlier one', async () => {
  for (const name of ['carts', 'carts-next']) await kv.keyspaces.create(name, { conflict: 'siblings' });
  const carts = kv.keyspace<string>('carts');
  await carts.set('key', 'old');
  await carts.update('key', async (value) => {
    if (value === 'old') await kv.keyspaces.rename('carts-next', 'carts', { replace: true });
    return `${value ?? 'nothing'} and more`;
  });
  expect(await carts.get('key')).toBe('nothing and more');
});

it('stops the holder of a lock at a restore, and lets the next one wait for its own time to live', async () => {
  const replace = await createPair('locks', 'strong');
  const locks = kv.keyspace('locks');
  const first = await locks.lock('lock', { ttlMs: 3_600_000 });
  await replace();
  expect(await locks.tryLock('lock', { ttlMs: 3_600_000 })).toBeUndefined();
  await using _ = await locks.lock('lock', { ttlMs: 1000 });
  await expect.poll(() => first.signal.reason as unknown).toMatchObject({ code: 'LOCK_LOST' });
});
