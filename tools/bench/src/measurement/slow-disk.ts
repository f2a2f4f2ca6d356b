/** Delays and counts the disk reads of other processes, through the preload library `programs/slow-disk.c`. */
import { readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { compilePreload } from './preload.ts';

/** The delay of each read in the benches: that of a cloud volume or a busy SSD. */
export const readDelayMs = 1;

export interface DiskReads {
  readonly reads: number;
  readonly bytes: number;
}

/** Plain data, so that it can be sent to the process with the clients. */
export interface SlowDisk {
  /** A process that starts with these variables reads from the slow disk. */
  readonly environment: Readonly<Record<string, string>>;
  /** Holds three numbers of 64 bits: the delay in microseconds, the reads, and their bytes. */
  readonly stateFile: string;
}

/**
 * Makes a disk of all files below the folder, at first without a delay. It needs Linux and a C compiler.
 *
 * @param name disks of one folder with different names have their own delays and counts
 */
export function createSlowDisk(folder: string, name = 'disk'): SlowDisk {
  const root = realpathSync(folder);
  const library = compilePreload('slow-disk', root);
  const stateFile = join(root, `${name}.state`);
  writeFileSync(stateFile, new BigUint64Array(3));
  // The library cannot see reads through io_uring, which some versions of Node.js use.
  const environment = { LD_PRELOAD: library, SLOW_DISK_ROOT: root, SLOW_DISK_STATE: stateFile, UV_USE_IO_URING: '0' };
  return { environment, stateFile };
}

/** Takes effect at once, also in processes that already run. */
export function delayReads({ stateFile }: SlowDisk, delayMs: number): void {
  writeFileSync(stateFile, BigUint64Array.of(BigInt(Math.round(delayMs * 1000))), { flag: 'r+' });
}

/** Counts the reads of all processes since the disk was made. */
export function countReads({ stateFile }: SlowDisk): DiskReads {
  const [, reads, bytes] = new BigUint64Array(new Uint8Array(readFileSync(stateFile)).buffer);
  return { reads: Number(reads), bytes: Number(bytes) };
}
