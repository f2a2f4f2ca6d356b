import { expect, it } from 'vitest';
import { FakeCluster } from '../../testing/fake-cluster.ts';
import { KvError } from '../values/errors.ts';
import type { Key } from '../values/key.ts';
import type { WriteResult } from '../values/receipt.ts';
import { deletePrefix, deleteScanned } from './delete-prefix.ts';

/** A keyspace whose deletions end a few turns later, and fail for one key. */
function slowKeyspace(refused?: string) {
  const seen = { inFlight: 0, mostInFlight: 0, deleted: 0 };
  const remove = async (key: Key): Promise<WriteResult> => {
    seen.mostInFlight = Math.max(seen.mostInFlight, (seen.inFlight += 1));
    for (let turn = 0; turn < 100; turn += 1) await Promise.resolve();
    seen.inFlight -= 1;
    if (key === refused) throw new KvError('FORBIDDEN', 'not this one', { outcome: 'rejected' });
    seen.deleted += 1;
    return {} as WriteResult;
  };
  return { seen, delete: remove };
}

async function* entries(count: number, error?: Error): AsyncIterable<{ key: string }> {
  for (let index = 0; index < count; index += 1) yield await Promise.resolve({ key: `key-${index}` });
  if (error !== undefined) throw error;
}

it('deleteScanned limits the deletions in flight, and returns their number', async () => {
  const keyspace = slowKeyspace();
  expect(await deleteScanned(keyspace, entries(50), { maxInFlight: 4 })).toBe(50);
  expect(keyspace.seen).toEqual({ inFlight: 0, mostInFlight: 4, deleted: 50 });
});

it.each([
  [Infinity, 'unknown'],
  [1, 'rejected'],
])('deleteScanned stops a scan of %d keys at a failed deletion, with the outcome %s', async (count, outcome) => {
  const keyspace = slowKeyspace('key-0');
  const failure = { code: 'SOME_FAILED', key: 'key-0', outcome, cause: { code: 'FORBIDDEN' } };
  await expect(deleteScanned(keyspace, entries(count))).rejects.toMatchObject(failure);
  expect(keyspace.seen.inFlight).toBe(0);
});

it('deleteScanned throws the error of the scan once the deletions in flight have ended', async () => {
  const [keyspace, error] = [slowKeyspace(), new Error('the scan failed')];
  await expect(deleteScanned(keyspace, entries(3, error))).rejects.toBe(error);
  expect(keyspace.seen).toMatchObject({ inFlight: 0, deleted: 3 });
});

it.each<[string, unknown, object, string]>([
  ['an empty text', '', {}, 'KEY_EMPTY'],
  ['empty bytes', new Uint8Array(0), {}, 'KEY_EMPTY'],
  ['an undefined prefix', undefined, {}, 'KEY_INVALID'],
  ['options in place of the prefix', { prefix: 'a' }, {}, 'KEY_INVALID'],
  ['a second prefix among the options', 'a', { prefix: '' }, 'INVALID_OPTION'],
  ['a limit, which it would ignore', 'a', { limit: 1 }, 'INVALID_OPTION'],
])('deletePrefix refuses %s before it scans', async (_, prefix, options, code) => {
  const cluster = new FakeCluster();
  const keyspace = (await cluster.connect()).keyspace();
  await expect(deletePrefix(keyspace, prefix as Key, options)).rejects.toMatchObject({ code });
  expect(cluster.nodes.flatMap((node) => node.got('scan'))).toEqual([]);
});
