/** Keeps a restore from replacing values of the running cluster without the user's consent. */
import type { KvClient } from '@kv/client-sdk';
import { CommandError } from '../../terminal/command-error.ts';
import { timeoutMs } from './restore-state.ts';

/** Asks a quorum, whatever the read level of the keyspace is. A keyspace that does not exist has no values. */
export async function hasValues(client: KvClient, name: string): Promise<boolean> {
  const keyspace = (await client.keyspaces.list()).find((each) => each.name === name);
  if (keyspace === undefined) return false;
  // A strong keyspace accepts no level.
  const level = keyspace.mode === 'strong' ? undefined : 'quorum';
  // An ordered scan asks each node once. Any other scan of an empty keyspace asks for dozens of single partitions first.
  const first = { order: 'ascending', limit: 1, values: false, level, timeoutMs } as const;
  for await (const _ of client.keyspace(name).scan(first)) return true;
  return false;
}

/**
 * Drops the keyspace if it has no values. The last look is made under another name, where applications cannot write. Otherwise a write
 * between that look and the drop would be acknowledged and lost.
 * @param aside that other name. A command that was interrupted may have left the keyspace there.
 * @throws CommandError CONFIRMATION_NEEDED if it has values
 */
export async function dropIfEmpty(client: KvClient, name: string, aside: string): Promise<void> {
  const { keyspaces } = client;
  const names = (await keyspaces.list()).map((each) => each.name);
  if (!names.includes(aside)) {
    if (!names.includes(name)) return;
    if (await hasValues(client, name)) throw consentNeeded(name);
    await keyspaces.rename(name, aside, { timeoutMs });
  }
  if (await hasValues(client, aside)) {
    await keyspaces.rename(aside, name, { timeoutMs });
    throw consentNeeded(name);
  }
  await keyspaces.drop(aside, { confirm: aside, timeoutMs });
}

/** Drops the keyspace that an interrupted {@link dropIfEmpty} has left, once the user has agreed to replace its values. */
export async function dropAside({ keyspaces }: KvClient, aside: string): Promise<void> {
  if ((await keyspaces.list()).some(({ name }) => name === aside))
    await keyspaces.drop(aside, { confirm: aside, timeoutMs });
}

function consentNeeded(name: string): CommandError {
  const choices = `add --yes to replace them, or first save them with kv export --keyspace ${name}`;
  return new CommandError(
    `the keyspace has values that were written during the restore: ${choices}`,
    'CONFIRMATION_NEEDED',
  );
}
