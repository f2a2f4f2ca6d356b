/**
 * Writes one keyspace of a backup to a running cluster. The values go to a temporary keyspace, which takes over the
 * name when it is complete. So clients never see a part of it, and later tombstones do not win over its values.
 */
import { randomBytes } from 'node:crypto';
import type { BatchOperation, Keyspace, KvClient, KvError } from '@kv/client-sdk';
import { restoringName, type StoredKeyspace, storedValues } from '@kv/cluster-node';
import { type StorageEngine, ZstdCodec } from '@kv/lsm-storage';
import { CommandError } from '../terminal/command-error.ts';
import type { BackedUpKeyspace, BackupDocument } from './backup-document.ts';
import type { KeyspaceCopies } from './keyspace-copies.ts';

type Level = BackedUpKeyspace['readLevel'];

export interface BackedUpStores extends Pick<BackupDocument, 'partitions'>, Pick<StoredKeyspace, 'unreadable'> {
  readonly stores: readonly StorageEngine[];
  readonly stopped?: AbortSignal;
  /** Is told how many values are written so far. */
  readonly onProgress?: (written: number) => void;
  /** Resolves when the cluster has room for a batch of this size. */
  readonly awaitRoom?: ((bytes: number) => Promise<void>) | undefined;
}

const maxOperations = 1000;
const maxBytes = 4 * 1024 * 1024;
const timeoutMs = 60_000;

interface WrittenValues {
  readonly written: number;
  /** The key of each sibling that was refused: the owners of the key together had more siblings than one owner accepts. */
  readonly crowded: readonly string[];
}

export interface RestoredKeyspace extends WrittenValues {
  /** Names of members that may still serve what was there before. */
  readonly behind: readonly string[];
}

/**
 * @param replace false refuses to take the name of a keyspace that exists
 * @throws CommandError: the keyspace is as it was before, unless the message says that this is not known
 */
export async function restoreKeyspace(
  kv: KvClient,
  from: BackedUpStores,
  keyspace: BackedUpKeyspace,
  copies: Pick<KeyspaceCopies, 'replicas' | 'count'>,
  replace = true,
): Promise<RestoredKeyspace> {
  const unfinished = restoringName(keyspace.id, randomBytes(4).toString('hex'));
  const drop = (): Promise<unknown> => kv.keyspaces.drop(unfinished, { confirm: unfinished, timeoutMs });
  const failed = (what: string, error: unknown): CommandError =>
    new CommandError(`keyspace ${keyspace.name} ${what}: ${(error as Error).message}`, undefined, { cause: error });
  await kv.keyspaces.create(unfinished, settingsFor(keyspace, copies), { timeoutMs });
  const fill = async (): Promise<WrittenValues> => {
    const { changesKeptMs } = keyspace;
    const filled = await writeValues(kv.keyspace(unfinished), from, keyspace);
    // Last, because watchers list the restored values and need no journal of them.
    if (changesKeptMs !== undefined) await kv.keyspaces.alter(unfinished, { changesKeptMs }, { timeoutMs });
    return filled;
  };
  const values = await fill().catch(async (error: unknown) => {
    await drop().catch(() => undefined);
    throw failed('is not restored', error);
  });
  try {
    const { behind } = await kv.keyspaces.rename(unfinished, keyspace.name, { replace, timeoutMs });
    return { ...values, behind };
  } catch (error) {
    const code = await drop().then(
      () => undefined,
      (refused: Partial<KvError>) => refused.code ?? '',
    );
    // The rename succeeded: only its answer was lost.
    if (code === 'UNKNOWN_KEYSPACE') return { ...values, behind: [] };
    throw failed(code === undefined ? 'is not restored' : 'may be restored or not', error);
  }
}

/** Reads all values that a restore would write, and returns their number. */
export async function countValues(from: BackedUpStores, keyspace: BackedUpKeyspace): Promise<number> {
  let count = 0;
  for await (const _ of valuesOf(from, keyspace)) {
    from.stopped?.throwIfAborted();
    count += 1;
    from.onProgress?.(count);
  }
  return count;
}

function valuesOf(from: BackedUpStores, keyspace: BackedUpKeyspace): ReturnType<typeof storedValues> {
  return storedValues({ ...from, keyspace, codec: new ZstdCodec(), nowMs: Date.now() });
}

async function writeValues(
  to: Keyspace<Uint8Array>,
  from: BackedUpStores,
  keyspace: BackedUpKeyspace,
): Promise<WrittenValues> {
  // A strong keyspace accepts no level.
  const level = keyspace.mode === 'strong' ? undefined : 'quorum';
  const crowded: string[] = [];
  let written = 0;
  let bytes = 0;
  let operations: BatchOperation<Uint8Array>[] = [];
  const write = async (): Promise<void> => {
    await from.awaitRoom?.(bytes);
    from.stopped?.throwIfAborted();
    for (const [index, outcome] of (await to.batch(operations)).entries()) {
      if (outcome.ok) written += 1;
      else if (outcome.error.code !== 'TOO_MANY_SIBLINGS') throw outcome.error;
      else crowded.push(Buffer.from(operations[index]?.key as Uint8Array).toString());
    }
    from.onProgress?.(written);
    operations = [];
    bytes = 0;
  };
  for await (const { key, value, contentType, deadline } of valuesOf(from, keyspace)) {
    // Without a deadline, 0 overrides the time to live of the keyspace.
    const expiry = deadline === undefined ? { ttlMs: 0 } : { expiresAt: deadline };
    operations.push({ type: 'set', key, value, contentType, ...expiry, level, timeoutMs });
    bytes += key.length + value.length;
    if (operations.length >= maxOperations || bytes >= maxBytes) await write();
  }
  if (operations.length > 0) await write();
  from.stopped?.throwIfAborted();
  return { written, crowded };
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
