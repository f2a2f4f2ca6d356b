import { chownSync, existsSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';

/**
 * Replaces a file as a whole: if the disk is full or the power fails, it stays as it was. Writes nothing if the file has this text already, so that a service
 * can join again on a full disk. The file keeps its owner, also if root replaces it: the node may run as another user.
 */
export function writeWhole(path: string, text: string, mode = 0o666): void {
  const isThere = existsSync(path);
  if (isThere && readFileSync(path, 'utf8') === text) return;
  writeFileSync(`${path}.new`, text, { mode, flush: true });
  if (isThere && process.getuid?.() === 0) {
    const { uid, gid } = statSync(path);
    chownSync(`${path}.new`, uid, gid);
  }
  renameSync(`${path}.new`, path);
}
