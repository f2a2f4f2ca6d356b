/**
 * Hard-links an immutable file. If the file system has no hard links (exFAT, many network mounts), or none left for
 * this file, it makes a durable copy instead, which costs space and time.
 */

import { constants, copyFile, link, unlink } from 'node:fs/promises';
import { syncFile } from './make-directory.ts';

export async function linkOrCopy(from: string, to: string, makeLink: typeof link = link): Promise<void> {
  try {
    await makeLink(from, to);
  } catch {
    // Fall back to a copy after any error, because systems report missing link support with many codes. Any other cause fails the copy too.
    await copyFile(from, to, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE);
    try {
      await syncFile(to, 'r+');
    } catch (error) {
      // Remove the unsynced copy, because the next attempt would fail if the target exists.
      await unlink(to).catch(() => undefined);
      throw error;
    }
  }
}
