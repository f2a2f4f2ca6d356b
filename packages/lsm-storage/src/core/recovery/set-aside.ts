/** Keeps what a point-in-time recovery cannot replay, in `*.lost` files. The engine never reads or removes these. */

import { lostFileName, segmentFileName } from '../io/file-names.ts';
import { replaceFile, withFile } from '../io/with-file.ts';
import type { FileSystem } from '../ports/file-system.ts';

/**
 * Sets segments aside and returns the names of their lost files. The first `keptBytes` of the `damaged` segment stay. The
 * damaged segment is changed last, so this can be repeated after a crash.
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

/** Sets whole files aside, durably, and returns the names of their lost files. */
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

/** A name under which a file can be set aside. */
export async function freeLostName(fileSystem: FileSystem, name: string): Promise<string> {
  for (let copy = 1; ; copy++) {
    const lost = lostFileName(name, copy);
    if (!(await fileSystem.exists(lost))) return lost;
  }
}
