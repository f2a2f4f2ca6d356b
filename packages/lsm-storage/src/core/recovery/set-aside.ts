/** Saves the data that a point-in-time recovery cannot replay in `*.lost` files. The engine never reads or removes these files. */

import { lostFileName, segmentFileName } from '../io/file-names.ts';
import { replaceFile, withFile } from '../io/with-file.ts';
import type { FileSystem } from '../ports/file-system.ts';

/**
 * Renames segments to `*.lost` files, and returns the new names. The `damaged` segment keeps its first `keptBytes`, and only its rest
 * is moved. It is truncated last, so that this can be repeated after a crash.
 */
export async function setAside(
  fileSystem: FileSystem,
  segments: readonly number[],
  damaged: number | undefined,
  keptBytes: number,
): Promise<string[]> {
  const lostFiles: string[] = [];
  const whole = segments.filter((number) => number !== damaged || keptBytes === 0);
  if (damaged !== undefined && keptBytes > 0) {
    const lost = await freeLostName(fileSystem, segmentFileName(damaged));
    const rest = await withFile(fileSystem, segmentFileName(damaged), 'read', async (file) => {
      return file.read(keptBytes, (await file.size()) - keptBytes);
    });
    await replaceFile(fileSystem, lost, rest);
    lostFiles.push(lost);
  }
  lostFiles.push(...(await setFilesAside(fileSystem, whole.map(segmentFileName))));
  if (damaged !== undefined && keptBytes > 0) {
    await withFile(fileSystem, segmentFileName(damaged), 'modify', async (file) => {
      await file.truncate(keptBytes);
      await file.sync();
    });
  }
  return lostFiles;
}

/** Durably renames whole files to `*.lost` files, and returns the new names. */
export async function setFilesAside(fileSystem: FileSystem, names: readonly string[]): Promise<string[]> {
  const lostFiles: string[] = [];
  for (const name of names) {
    const lost = await freeLostName(fileSystem, name);
    await fileSystem.rename(name, lost);
    lostFiles.push(lost);
  }
  await fileSystem.syncDirectory('');
  return lostFiles;
}

/** Returns the first `*.lost` name for this file that is not taken yet. */
export async function freeLostName(fileSystem: FileSystem, name: string): Promise<string> {
  for (let copy = 1; ; copy++) {
    const lost = lostFileName(name, copy);
    if (!(await fileSystem.exists(lost))) return lost;
  }
}
