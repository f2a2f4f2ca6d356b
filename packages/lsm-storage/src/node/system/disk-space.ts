import { execFileSync } from 'node:child_process';
import { statfsSync, type StatsFs } from 'node:fs';
import { resolve } from 'node:path';
import { checkType } from '../../core/base/check-arguments.ts';

/** A `bsize` above this value is not trusted, because it may be the preferred transfer size and not the unit of the block counts. */
const usualBlockBytes = 4096;
const blockBytesByFolder = new Map<string, number>();

/** Returns the size of the disk on which the folder lies, and the bytes that this user may still fill. */
export function diskSpaceOf(folder: string, known?: StatsFs): { readonly free: number; readonly total: number } {
  checkType('the path', folder, 'string');
  const stats = known ?? statfsSync(folder);
  const blockBytes = blockBytesOf(resolve(folder), stats);
  return { free: stats.bavail * blockBytes, total: stats.blocks * blockBytes };
}

/**
 * Returns the unit of the block counts. On Linux that is `frsize`, which older releases of Node.js do not report. `bsize` cannot always
 * replace it: on virtiofs it is 256 times as large.
 */
function blockBytesOf(folder: string, { bsize, frsize = 0 }: StatsFs & { readonly frsize?: number }): number {
  if (frsize > 0) return frsize;
  if (bsize <= usualBlockBytes || process.platform !== 'linux') return bsize;
  const bytes = blockBytesByFolder.get(folder) ?? askStat(folder) ?? bsize;
  blockBytesByFolder.set(folder, bytes);
  return bytes;
}

/** Runs the program `stat` to get the block size. Returns `undefined` if the system lacks that program. */
function askStat(folder: string): number | undefined {
  try {
    return Number(execFileSync('stat', ['-f', '-c', '%S', folder], { encoding: 'utf8', stdio: 'pipe' })) || undefined;
  } catch {
    return undefined;
  }
}
