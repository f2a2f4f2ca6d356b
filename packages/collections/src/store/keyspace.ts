/** Creates the keyspace of a database, and gives it the settings that the program needs. */
import type { KvClient } from '@kv/client-sdk';
import { settingsLockKey } from '../format/keys.ts';

/**
 * It never lowers `changesKeptMs`, because another program may need the longer time.
 * @throws KvError; FORBIDDEN if the token may not create or alter the keyspace
 */
export async function ensureKeyspace(kv: KvClient, name: string, changesKeptMs: number): Promise<void> {
  const find = async () => (await kv.keyspaces.list()).find((keyspace) => keyspace.name === name);
  // `ensure` warns of an existing keyspace that differs from the given settings.
  const isSetAtCreation = changesKeptMs > 0 && (await find()) === undefined;
  const ensured = await kv.keyspaces.ensure(name, { mode: 'strong', ...(isSetAtCreation && { changesKeptMs }) });
  if ((ensured.changesKeptMs ?? 0) >= changesKeptMs) return;
  // Without the lock, the lower of two concurrent raises could come last.
  const lock = await kv.keyspace(name).lock(settingsLockKey);
  try {
    if (((await find())?.changesKeptMs ?? 0) < changesKeptMs) await kv.keyspaces.alter(name, { changesKeptMs });
  } finally {
    await lock.release();
  }
}
