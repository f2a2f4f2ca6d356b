/**
 * Makes a folder and its missing parents, one at a time. Node's recursive `mkdir` loops for ever where the system reports ENOENT for a
 * name whose parent exists, as it does under `/proc`.
 */
import { mkdirSync, statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { FolderError } from './folder-error.ts';

/** The mode of folders that hold no data, keys or tokens. The user's `umask` restricts it. */
export const usualMode = 0o777;

/**
 * Does nothing if the folder exists. Missing parents get the usual mode.
 * @param mode by default other users cannot read the folder, because data on disk is not encrypted
 * @throws FolderError FOLDER_UNAVAILABLE
 */
export function makeFolder(path: string, mode = 0o700): void {
  makeStep(resolve(path), mode);
}

function makeStep(path: string, mode: number): void {
  if (isFolder(path)) return;
  const parent = dirname(path);
  if (parent !== path) makeStep(parent, usualMode);
  try {
    mkdirSync(path, mode);
  } catch (cause) {
    // Another process may have made it at the same moment.
    if (isFolder(path)) return;
    const reason = reasonOf(cause as NodeJS.ErrnoException, parent);
    throw new FolderError('FOLDER_UNAVAILABLE', `cannot make the directory ${path}: ${reason}`, { cause });
  }
}

function isFolder(path: string): boolean {
  try {
    return statSync(path).isDirectory();
  } catch {
    return false;
  }
}

function reasonOf({ code = '', message }: NodeJS.ErrnoException, parent: string): string {
  const reasons: Readonly<Record<string, string>> = {
    EEXIST: 'a file with that name exists',
    ENOENT: `${parent} does not allow new directories`,
    EACCES: `this user may not write in ${parent}`,
    EROFS: `${parent} cannot be written`,
    ENOSPC: 'the disk is full',
  };
  return code in reasons ? `${reasons[code]} (${code})` : message;
}
