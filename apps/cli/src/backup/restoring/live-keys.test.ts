import { Keyspace, KvError } from '@kv/client-sdk';
import { BackdatedWriter } from '@kv/client-sdk/internal';
import { parseVersion, type Version } from '@kv/quorum';
import { afterEach, expect, it, vi } from 'vitest';
import { useSource } from '../../testing/backup-setup.ts';
import { LiveKeys } from './live-keys.ts';

const source = useSource({ nodes: 1 });
afterEach(() => void vi.restoreAllMocks());

function restore(key: string): Promise<string> {
  const live = new LiveKeys(source.kv, source.kv.cluster.keyspaces[0]!, { replaces: false, isDry: false });
  return live.restore(Buffer.from(key), [
    { contentType: 'text/plain', value: Buffer.from('old'), deadline: undefined },
  ]);
}

it('LiveKeys.restore gives the value a version from before it began, so that writes in flight win', async () => {
  const keyspace = source.kv.keyspace('default');
  const now = vi.spyOn(BackdatedWriter.prototype, 'now');
  expect(await restore('key')).toBe('restored');
  const began = now.mock.results[0]?.value as Version;
  expect(parseVersion(String((await keyspace.getEntry('key')).version)).ms).toBe(began.ms - 999);
});

it('LiveKeys.restore needs all replicas where the last write wins', async () => {
  const read = vi.spyOn(Keyspace.prototype, 'getEntry').mockRejectedValue(new KvError('TOO_FEW_REPLICAS', 'got 2'));
  await expect(restore('down')).rejects.toThrow('all replicas must be up');
  expect(read).toHaveBeenCalledWith(expect.anything(), { level: 'all', sloppy: false });
});
