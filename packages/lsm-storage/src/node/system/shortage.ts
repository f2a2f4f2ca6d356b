/**
 * Finds out whether a SQLite call failed for lack of space or file descriptors. SQLite recognises a full disk but not
 * an exhausted quota, and gives no reason if it cannot open a file. So this repeats a similar operation at once, to get
 * the system's error.
 */

import { closeSync, openSync, unlinkSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { isShortage, type StorageError } from '../../core/base/errors.ts';
import { MANIFEST_FILE, NEW_MANIFEST_FILE, temporaryFileName } from '../../core/io/file-names.ts';
import { errnoOf, fileError } from './file-errors.ts';

/** The size of the probe write, which is larger than most manifest edits. */
const PROBED_BYTES = 1024 * 1024;
/** SQLite opens three files at once: a database, its log and its directory. */
const PROBED_FILES = 3;

/** Returns the shortage behind SQLite's error `cause` in this directory, or `undefined` if it had another reason. */
export function shortageBehind(cause: unknown, directory: string): StorageError | undefined {
  const code = errnoOf(cause);
  try {
    // A crash may leave the probe file in a checkpoint. The probe has this name so that the checkpoint then counts as unfinished.
    const probe = join(directory, temporaryFileName(NEW_MANIFEST_FILE));
    if (code === 'SQLITE_IOERR_WRITE') writeProbe(probe, PROBED_BYTES);
    if (code.startsWith('SQLITE_CANTOPEN')) {
      openProbes(directory);
      writeProbe(probe, 0);
    }
  } catch (found) {
    const error = fileError(found, `using ${join(directory, MANIFEST_FILE)}`);
    if (isShortage(error)) return error;
  }
  return undefined;
}

function writeProbe(path: string, bytes: number): void {
  const probe = openSync(path, 'w');
  try {
    writeSync(probe, new Uint8Array(bytes));
  } finally {
    closeSync(probe);
    unlinkSync(path);
  }
}

function openProbes(directory: string): void {
  const probes: number[] = [];
  try {
    while (probes.length < PROBED_FILES) probes.push(openSync(directory, 'r'));
  } finally {
    for (const probe of probes) closeSync(probe);
  }
}
