/**
 * Gives a process its own small disk: a tmpfs in a private mount namespace, which disappears however the process ends.
 */

import { spawnSync } from 'node:child_process';
import { closeSync, ftruncateSync, openSync, rmSync, writeSync } from 'node:fs';

/** The first command works for root, and the second for any user who may create a user namespace. */
const NAMESPACES: readonly (readonly string[])[] = [
  ['unshare', '--mount'],
  ['unshare', '--user', '--map-root-user', '--mount'],
];

function within(namespace: readonly string[], directory: string, bytes: number): string[] {
  const script = 'mount -t tmpfs -o size="$1" none "$2" && shift 2 && exec "$@"';
  return [...namespace, 'sh', '-c', script, 'sh', String(bytes), directory];
}

const [usable] = NAMESPACES.filter(([command = '', ...args]) => {
  return spawnSync(command, within(args, '/tmp', 1024 * 1024).concat('true')).status === 0;
});

/** The reason why this machine cannot provide a small disk, or `undefined` if it can. */
export const whyNoSmallDisk: string | undefined =
  usable === undefined ? 'needs unshare and the right to mount a tmpfs' : undefined;

/** Returns a command prefix that mounts a disk of `bytes` bytes on `directory`, and then runs the rest of the command. */
export function withSmallDisk(directory: string, bytes: number): string[] {
  if (usable === undefined) throw new Error(`a small disk ${whyNoSmallDisk}`);
  return within(usable, directory, bytes);
}

const CHUNK = new Uint8Array(16 * 1024);

/** A file that fills the free space of a disk. */
export class Ballast {
  readonly #path: string;
  #bytes = 0;

  constructor(path: string) {
    this.#path = path;
  }

  /** Grows by `most` bytes, or until the disk is full. */
  grow(most = Infinity): void {
    const descriptor = openSync(this.#path, 'a');
    try {
      for (let left = most; left > 0; left -= CHUNK.length) this.#bytes += writeSync(descriptor, CHUNK);
    } catch (error) {
      if (!(error instanceof Error) || !('code' in error) || error.code !== 'ENOSPC') throw error;
    } finally {
      closeSync(descriptor);
    }
  }

  /** Fills the disk except for `bytes` bytes. */
  leave(bytes: number): void {
    this.grow();
    const descriptor = openSync(this.#path, 'r+');
    ftruncateSync(descriptor, Math.max(0, this.#bytes - bytes));
    closeSync(descriptor);
  }

  /** Removes the file, which frees its space. */
  remove(): void {
    rmSync(this.#path);
    this.#bytes = 0;
  }
}
