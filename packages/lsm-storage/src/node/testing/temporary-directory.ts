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
  // Tests compare this path with those of open files, which have no links.
  const path = await mkdtemp(join(await realpath(parent), 'lsm-storage-'));
  return { path, [Symbol.asyncDispose]: () => rm(path, { recursive: true, force: true }) };
}

/** For tests that open many small stores, and would mostly wait for syncs. Only the soak runs them on a disk. */
export function memoryDirectory(): Promise<TemporaryDirectory> {
  return temporaryDirectory(!soak.on && existsSync('/dev/shm') ? '/dev/shm' : tmpdir());
}
