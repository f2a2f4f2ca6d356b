/**
 * A server whose member was removed by healing joins again as a new member. The old files must never serve again, but
 * they may hold the last copy of a write, so they are set aside, and the new member hands such writes back. `rejoin.json`
 * says how far the move has come, and replaces the options by which the node first found its cluster. See
 * docs/formats/rejoin.md.
 */
import { existsSync, readFileSync } from 'node:fs';
import { mkdir, readdir, rename, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import type { Log } from '@kv/cluster-node';
import type { RemovedFolder } from '@kv/cluster-node/internal';
import { NodeFileSystem, openManifestOnWorker } from '@kv/lsm-storage';
import { replaceFile } from '@kv/lsm-storage/internal';
import { z } from 'zod';
import { StartError } from '../base/start-error.ts';

const rejoinFile = 'rejoin.json';

const rejoinSchema = z.object({
  /** The id of the removed member. */
  formerly: z.guid(),
  /** The address on which the node listened before its removal. */
  address: z.string(),
  /** The addresses of the other members at the time of the removal. */
  members: z.array(z.string()),
  isSetAside: z.boolean(),
});
export type Rejoin = z.output<typeof rejoinSchema>;

/** Matches a member's files. The data folder may be a mount point, and may also hold the log, certificates or the configuration. */
const memberFiles =
  /^(\d{10,}\..+|manifest\.db.*|identity\.json|hash-trees|disk-probe|join\.json|checkpoints|kept|last-backup)$/;

export function setAsideFolder(data: string, { formerly }: Pick<Rejoin, 'formerly'>): string {
  return join(data, `removed-${formerly}`);
}

/** Returns the folders that were set aside in this data folder, also by earlier removals and releases. */
export async function prepareRemovedFolders(data: string, log: Pick<Log, 'warn'>): Promise<RemovedFolder[]> {
  await finishDeletions(data, log);
  const names = (await readdir(data)).filter((name) => /^removed-[\da-f-]{36}$/.test(name));
  const paths = names.sort().map((name) => resolve(data, name));
  // A member that never started has left no storage. Opening the manifest would create one.
  return paths
    .filter((path) => existsSync(join(path, 'manifest.db')))
    .map((path) => ({
      member: path.slice(-36),
      path,
      fileSystem: new NodeFileSystem(path, { alwaysPooled: true }),
      openManifest: async () => openManifestOnWorker(path),
      delete: () => deleteFolder(data, path),
    }));
}

/** The folder is renamed first. Otherwise a crash would leave a part of it, which would look like a corrupt store. */
async function deleteFolder(data: string, path: string): Promise<void> {
  const renamed = `${path}.deleting`;
  if (existsSync(path)) await rename(path, renamed);
  await new NodeFileSystem(data, { alwaysPooled: true }).syncDirectory('');
  await rm(renamed, { recursive: true, force: true });
}

/** Finishes the deletions that a crash has interrupted. A failure is logged, and does not stop the node. */
async function finishDeletions(data: string, log: Pick<Log, 'warn'>): Promise<void> {
  for (const name of await readdir(data)) {
    if (!/^removed-[\da-f-]{36}\.deleting$/.test(name)) continue;
    const folder = resolve(data, name);
    await rm(folder, { recursive: true }).catch((error: unknown) =>
      log.warn('removed-folder-not-deleted', { folder, error }),
    );
  }
}

/** Durably records that the member of this folder was removed. At its next start, the node joins as a new member. */
export function noteRemoval(data: string, removal: Omit<Rejoin, 'isSetAside'>): Promise<void> {
  return write(data, { ...removal, isSetAside: false });
}

/**
 * Sets the files of a removed member aside, or finishes that after a crash. Returns undefined if no member of this
 * folder was ever removed.
 * @throws StartError FOLDER_UNAVAILABLE
 */
export async function prepareRejoin(data: string): Promise<Rejoin | undefined> {
  const rejoin = read(data);
  if (rejoin === undefined || rejoin.isSetAside) return rejoin;
  const aside = setAsideFolder(data, rejoin);
  try {
    await mkdir(aside, { recursive: true, mode: 0o700 });
    for (const name of await readdir(data))
      if (memberFiles.test(name)) await rename(join(data, name), join(aside, name));
    for (const folder of [aside, data]) await new NodeFileSystem(folder).syncDirectory('');
    await write(data, { ...rejoin, isSetAside: true });
  } catch (error) {
    const reason = `cannot move the files of the removed node to ${aside}: ${(error as Error).message}`;
    throw new StartError('FOLDER_UNAVAILABLE', reason, { cause: error });
  }
  return rejoin;
}

function read(data: string): Rejoin | undefined {
  const path = join(data, rejoinFile);
  try {
    return rejoinSchema.parse(JSON.parse(readFileSync(path, 'utf8')));
  } catch (error) {
    // A data folder that is missing, or is not a directory, is reported later with a more specific message.
    if (['ENOENT', 'ENOTDIR'].includes((error as NodeJS.ErrnoException).code ?? '')) return undefined;
    throw new StartError('FOLDER_UNAVAILABLE', `cannot read ${path}`, { cause: error });
  }
}

function write(data: string, rejoin: Rejoin): Promise<void> {
  return replaceFile(new NodeFileSystem(data), rejoinFile, Buffer.from(`${JSON.stringify(rejoin, null, 2)}\n`));
}
