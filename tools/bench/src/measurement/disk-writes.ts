import { readFileSync, statSync } from 'node:fs';

const sectorBytes = 512;
/** The position of "write sectors" in the statistics of a block device. */
const writtenField = 6;

/**
 * Returns the bytes that all programs have written to the disk of a folder, or `undefined` unless it is a block device of Linux.
 * The `write_bytes` of a process count a whole piece of the page cache for each small synced write, which is many times too much.
 */
export function readDiskWriteBytes(folder: string): number | undefined {
  const { dev } = statSync(folder);
  const [major, minor] = [(dev >>> 8) & 0xfff, (dev & 0xff) | ((dev >>> 12) & 0xfff00)];
  try {
    const fields = readFileSync(`/sys/dev/block/${major}:${minor}/stat`, 'utf8').trim().split(/\s+/);
    return Number(fields[writtenField]) * sectorBytes;
  } catch {
    return undefined;
  }
}
