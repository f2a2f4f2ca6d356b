/** Directories that tests may fill, and that are gone afterwards. */

import { existsSync } from 'node:fs';
import { mkdtemp, realpath, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { soak } from '../../testing/soak.ts';

export interface TemporaryDirectory extends AsyncDisposable {
  readonly path: string;
}

export async function temporaryDirectory(parent: string = tmpdir()): Promise<TemporaryDirectory> {
  // Resolve symbolic links, because tests compare this path with the real paths of open files.
  const path = await mkdtemp(join(await realpath(parent), 'lsm-storage-'));
  return { path, [Symbol.asyncDispose]: () => rm(path, { recursive: true, force: true }) };
}

/** Creates a directory in memory, for tests that open many small stores and would mostly wait for syncs. A soak run uses the disk. */
export function memoryDirectory(): Promise<TemporaryDirectory> {
  return temporaryDirectory(!soak.on && existsSync('/dev/shm') ? '/dev/shm' : tmpdir());
}
