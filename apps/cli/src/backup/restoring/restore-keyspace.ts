/**
 * Writes one keyspace of a backup to a running cluster. The values go to a temporary keyspace, which takes over the
 * name when it is complete. So clients never see a part of it, and later tombstones do not win over its values.
 */
import type { KvClient, KvError } from '@kv/client-sdk';
import type { Endpoint } from '../../admin/endpoint.ts';
import { CommandError } from '../../terminal/command-error.ts';
import type { BackedUpKeyspace } from '../targets/backup-document.ts';
import type { KeyspaceCopies } from './keyspace-copies.ts';
import { readStatus } from '../copying/members.ts';
import { type Checkpoint, createIfMissing, type RestoreState, timeoutMs } from './restore-state.ts';
import { type KeyspaceSource, RestoreWriter } from './restore-writer.ts';

type Level = BackedUpKeyspace['readLevel'];

export interface KeyspaceDestination {
  readonly client: KvClient;
  readonly endpoint: Endpoint;
  readonly state: RestoreState;
  readonly name: string;
  readonly copies: Pick<KeyspaceCopies, 'replicas' | 'count'>;
  /** If false, an existing keyspace of this name makes the restore fail. */
  readonly replace: boolean;
}

/** Siblings are refused if the replicas of a key together had more than one replica accepts. */
export interface RestoredKeyspace extends Pick<Checkpoint, 'written' | 'refused' | 'crowded'> {
  /** Names of members that may still serve what was there before. */
  readonly behind: readonly string[];
}

/** @throws CommandError: the keyspace is as it was before, unless the message says that this is not known */
export async function restoreKeyspace(source: KeyspaceSource, to: KeyspaceDestination): Promise<RestoredKeyspace> {
  const { client, endpoint, state, name, replace } = to;
  const temporary = state.temporaryName(source.keyspace.id);
  const isRenamed = async ({ id }: Checkpoint): Promise<boolean> => (await idOf(endpoint, name)) === id;
  const failed = (outcome: string, cause: Error): CommandError => {
    const code = cause instanceof CommandError ? cause.code : undefined;
    return new CommandError(`keyspace ${name} ${outcome}: ${cause.message}`, code, { cause });
  };
  const saved = state.checkpointOf(source.keyspace.id);
  if (saved !== undefined && (await isRenamed(saved))) return resultOf(saved, []);
  const complete = await fill(temporary, source, to).catch((error: Error) => {
    throw failed('is not restored', error);
  });
  try {
    const { behind } = await client.keyspaces.rename(temporary, name, { replace, timeoutMs });
    return resultOf(complete, behind);
  } catch (error) {
    if (await isRenamed(complete).catch(() => false)) return resultOf(complete, []);
    const isRejected = (error as KvError).outcome === 'rejected';
    throw failed(isRejected ? 'is not restored' : 'may be restored or not', error as Error);
  }
}

async function fill(
  temporary: string,
  source: KeyspaceSource,
  { client, endpoint, state, copies }: KeyspaceDestination,
): Promise<Checkpoint> {
  const { keyspace } = source;
  await createIfMissing(client, temporary, settingsFor(keyspace, copies));
  const id = await idOf(endpoint, temporary);
  if (id === undefined) throw new CommandError(`a node does not know keyspace ${temporary}`, 'UNKNOWN_KEYSPACE');
  const saved = state.checkpointOf(keyspace.id);
  // The ids differ if somebody has dropped the keyspace that the checkpoint describes.
  const from = saved?.id === id ? saved : { id, start: 0, end: 0, written: 0, refused: 0, crowded: [] };
  const complete = await new RestoreWriter(source, { client, name: temporary }, state, from).run();
  const { changesKeptMs } = keyspace;
  // Last, because watchers list the restored values and need no journal of them.
  if (changesKeptMs !== undefined) await client.keyspaces.alter(temporary, { changesKeptMs }, { timeoutMs });
  return complete;
}

async function idOf(endpoint: Endpoint, name: string): Promise<number | undefined> {
  return (await readStatus(endpoint)).keyspaces.find((keyspace) => keyspace.name === name)?.id;
}

function resultOf({ written, refused, crowded }: Checkpoint, behind: readonly string[]): RestoredKeyspace {
  return { written, refused, crowded, behind };
}

/** The settings from the backup, as far as this number of copies allows them. */
function settingsFor(
  { readLevel, writeLevel, ...keyspace }: BackedUpKeyspace,
  { replicas, count }: Pick<KeyspaceCopies, 'replicas' | 'count'>,
) {
  const possible = (level: Level): Level =>
    (level === 'three' && count < 3) || (level === 'two' && count < 2) ? 'all' : level;
  const { mode, conflict, compressed, ttlMs } = keyspace;
  // Older versions stored `sloppy: true` for keyspaces with siblings, where it never had an effect.
  const sloppy = keyspace.sloppy && mode === 'eventual' && conflict === 'last-write-wins';
  const levels = { readLevel: possible(readLevel), writeLevel: possible(writeLevel) };
  return { replicas, mode, conflict, sloppy, compressed, ...(ttlMs !== undefined && { ttlMs }), ...levels };
}
