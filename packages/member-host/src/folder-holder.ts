/**
 * The files by which an application that has a data folder open with `openKv` makes itself known to the command.
 *
 *     embedded.lock      locked by the operating system while the store is open; its text names the process
 *     embedded.address   `host:port`, while the store serves
 */
import { readFileSync, rmSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { writeFileAtomically } from './data-folder.ts';

/** Keeps two first openers from each writing a `cluster.json`, and holds the folder while the node is stopped. */
export const embeddedLockFile = 'embedded.lock';
const addressFile = 'embedded.address';

export interface FolderHolder {
  readonly pid: number;
  /** Undefined if the store does not serve. */
  readonly address: string | undefined;
}

export function writeServedAddress(folder: string, address: string | undefined): void {
  if (address === undefined) rmSync(join(folder, addressFile), { force: true });
  else writeFileAtomically(join(folder, addressFile), address);
}

/**
 * Returns the running process of this machine that the lock file names. It does not try the lock, which could turn an opener away. So the
 * result is only a hint: the holder may have ended, and another process may have got its id.
 */
export function readFolderHolder(folder: string): FolderHolder | undefined {
  const { pid, host } =
    unlessFailing(() => JSON.parse(read(folder, embeddedLockFile)) as Record<string, unknown>) ?? {};
  if (typeof pid !== 'number' || host !== hostname() || !unlessFailing(() => process.kill(pid, 0))) return undefined;
  return { pid, address: unlessFailing(() => read(folder, addressFile)) };
}

function read(folder: string, name: string): string {
  return readFileSync(join(folder, name), 'utf8');
}

function unlessFailing<Result>(run: () => Result): Result | undefined {
  try {
    return run();
  } catch {
    return undefined;
  }
}
