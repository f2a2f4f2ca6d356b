/** Finds the files that may still hold deleted data after the rewrites. It lists the directory, and removes unused files. */

import { isIoError, isShortage, StorageError } from '../base/errors.ts';
import type { BlockFileName } from '../block-file/block-file.ts';
import {
  CHECKPOINTS_DIRECTORY,
  isSetAside,
  KEPT_DIRECTORY,
  runFileName,
  runNumbers,
  segmentFileName,
  segmentNumbers,
  valueFileName,
  valueFileNumbers,
} from '../io/file-names.ts';
import { isOwn } from '../recovery/find-files.ts';
import type { ErasureObstacle } from './erase-options.ts';
import type { ErasurePass } from './erasure-pass.ts';

/** True for the number of a run or value file that must be gone. */
export type IsReplaced = (number: number) => boolean;

/** Returns an obstacle for each file that may hold deleted data. If the result is empty, all removals are durable. */
export async function findLeftovers(pass: ErasurePass, isReplaced: IsReplaced): Promise<ErasureObstacle[]> {
  const { fileSystem } = pass.use;
  const found = [...(await replacedFiles(pass, isReplaced)), ...(await oldSegments(pass))];
  for (const path of (await fileSystem.list('')).filter(isSetAside)) {
    const message = `${path} was set aside by a recovery or a repair: delete it once its data is not needed`;
    found.push({ kind: 'lost-file', path, message });
  }
  for (const [path] of await subdirectories(pass, CHECKPOINTS_DIRECTORY)) {
    found.push({ kind: 'checkpoint', path, message: `the checkpoint ${path} keeps old files until it is removed` });
  }
  for (const [path, names] of await subdirectories(pass, KEPT_DIRECTORY)) {
    if (!segmentNumbers(names).some((number) => number < (pass.cut?.segment ?? 0))) continue;
    found.push({ kind: 'kept-log', path, message: `${path} keeps old log segments until its backup fetches them` });
  }
  await fileSystem.syncDirectory('');
  return found;
}

/** Removes replaced run and value files, also those left by a failed job or removal. Returns an obstacle for each that stays. */
async function replacedFiles(pass: ErasurePass, isReplaced: IsReplaced): Promise<ErasureObstacle[]> {
  const { fileSystem, store } = pass.use;
  const held = store.heldFiles();
  await store.removals();
  const names = await fileSystem.list('');
  const files: Pick<BlockFileName, 'path' | 'kind' | 'number'>[] = [
    ...runNumbers(names).map((number) => ({ path: runFileName(number), kind: 'kv-run' as const, number })),
    ...valueFileNumbers(names).map((number) => ({ path: valueFileName(number), kind: 'kv-val' as const, number })),
  ];
  const found: ErasureObstacle[] = [];
  for (const file of files.filter(({ number }) => isReplaced(number))) {
    const { path, number } = file;
    if (held.has(number)) {
      found.push({ kind: 'reader', path, message: `${path} stays until an old snapshot or iterator is released` });
      continue;
    }
    // Stop if a manifest edit has failed: the manifest may then list files that the store does not know.
    pass.check();
    try {
      if (await isOwn(fileSystem, file)) await fileSystem.remove(path);
    } catch (error) {
      if (isIoError(error) || isShortage(error)) found.push({ ...notRemoved(path, error.message), error });
      else if (!isMissing(error)) throw error;
    }
  }
  return found;
}

async function oldSegments({ use: { log, store }, cut }: ErasurePass): Promise<ErasureObstacle[]> {
  await log.removeBelow(store.position.oldestSegment);
  const left = log.sealed.filter(({ number }) => number < (cut?.segment ?? 0));
  return left.map(({ number }) => notRemoved(segmentFileName(number), 'the file system refused'));
}

function notRemoved(path: string, why: string): ErasureObstacle {
  return {
    kind: 'not-removed',
    path,
    message: `${path} could not be removed (${why}): check the disk and its permissions`,
  };
}

/** Lists the subdirectories that have files, and makes the removal of other files and subdirectories durable. */
async function subdirectories(pass: ErasurePass, parent: string): Promise<[path: string, names: readonly string[]][]> {
  const found: [string, readonly string[]][] = [];
  for (const name of await listDurably(pass, parent)) {
    const names = await listDurably(pass, `${parent}/${name}`);
    if (names.length > 0) found.push([`${parent}/${name}`, names]);
  }
  // Sync the parent again, so that the removal of a subdirectory since the first listing is durable too.
  await listDurably(pass, parent);
  return found;
}

async function listDurably({ use: { fileSystem } }: ErasurePass, directory: string): Promise<readonly string[]> {
  try {
    const names = await fileSystem.list(directory);
    await fileSystem.syncDirectory(directory);
    return names;
  } catch (error) {
    if (isMissing(error)) return [];
    throw error;
  }
}

function isMissing(error: unknown): boolean {
  return error instanceof StorageError && error.code === 'NOT_FOUND';
}
