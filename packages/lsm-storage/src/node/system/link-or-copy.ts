/**
 * Gives a file that is not written any more a second name. Where the file system has no hard links (exFAT, many network
 * mounts), or no more of them for this file, a durable copy takes the name, which costs its space and time.
 */

import { constants, copyFile, link, open, unlink } from 'node:fs/promises';

export async function linkOrCopy(from: string, to: string, makeLink: typeof link = link): Promise<void> {
  try {
    await makeLink(from, to);
  } catch {
    // Systems give many reasons for having no links; whatever else is in the way is in the way of a copy, too.
    await copyFile(from, to, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE);
    try {
      const copy = await open(to, 'r+');
      await copy.sync().finally(() => copy.close());
    } catch (error) {
      // It would be in the way of the next attempt.
      await unlink(to).catch(() => undefined);
      throw error;
    }
  }
}
