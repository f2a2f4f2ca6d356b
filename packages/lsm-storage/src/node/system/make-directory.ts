/**
 * Creates a directory durably, by syncing the parent of every new directory on its path. It avoids Node's recursive
 * `mkdir`, which hangs if the system reports `ENOENT` although the parent exists, as under `/proc`.
 */

import { fsync } from 'node:fs';
import { mkdir, open, stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { promisify } from 'node:util';
import { fileError, ignoreUnsupported } from './file-errors.ts';

export async function makeDirectory(path: string): Promise<void> {
  try {
    await makeStep(resolve(path));
  } catch (cause) {
    throw fileError(cause, `making the directory ${path}`);
  }
}

async function makeStep(path: string): Promise<void> {
  if (await isDirectory(path)) return;
  const parent = dirname(path);
  if (parent !== path) await makeStep(parent);
  try {
    await mkdir(path);
  } catch (error) {
    // Ignore the error if the directory exists now: another process may have created it at the same moment.
    if (!(await isDirectory(path))) throw error;
  }
  await syncDirectory(parent);
}

async function isDirectory(path: string): Promise<boolean> {
  try {
    return (await stat(path)).isDirectory();
  } catch {
    return false;
  }
}

/** Makes the names in a directory durable, where its file system can. */
export function syncDirectory(path: string): Promise<void> {
  return syncFile(path).catch(ignoreUnsupported);
}

export async function syncFile(path: string, flags: 'r' | 'r+' = 'r'): Promise<void> {
  const handle = await open(path, flags);
  try {
    // Call `fsync` on the descriptor, because `handle.sync` throws "Method not implemented" under Yarn's Plug'n'Play.
    await promisify(fsync)(handle.fd);
  } finally {
    await handle.close();
  }
}
