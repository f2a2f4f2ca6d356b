/** Turns what Node throws about files into the engine's own errors. */

import { constants } from 'node:os';
import { StorageError } from '../../core/base/errors.ts';
import type { StorageErrorCode } from '../../core/index.ts';

const CODES: Readonly<Record<string, StorageErrorCode>> = {
  ENOENT: 'NOT_FOUND',
  ENOTDIR: 'NOT_FOUND',
  EEXIST: 'ALREADY_EXISTS',
  ENOSPC: 'DISK_FULL',
  EDQUOT: 'DISK_FULL',
  SQLITE_FULL: 'DISK_FULL',
  EMFILE: 'TOO_MANY_FILES',
  ENFILE: 'TOO_MANY_FILES',
};

/** Errors of the system, or of SQLite, by their `code`. `what` says what was being done, as in "writing 0000000001.log". */
export function fileError(cause: unknown, what: string): StorageError {
  const errno = errnoOf(cause);
  if (UNLOADABLE.test(errno)) return notCompiled(cause);
  return new StorageError(CODES[errno] ?? 'IO_ERROR', `${what} failed: ${errno}`, { cause });
}

/** SQLite is there, but not compiled for this Node: the file that was to be opened has nothing to do with it. */
const UNLOADABLE = /^(ERR_DLOPEN_FAILED$|Could not locate the bindings file)/;

function notCompiled(cause: unknown): StorageError {
  const here = `Node ${process.versions.node} on ${process.platform}-${process.arch}`;
  const why = `better-sqlite3 is not compiled for ${here}, as after a change of the Node version`;
  return new StorageError('IO_ERROR', `${why}: run npm rebuild better-sqlite3`, { cause });
}

/**
 * Node's `code` of a system error, or the message of any other error. The error need not be an `instanceof Error`: test
 * runners such as Jest give each file its own `Error` class, and Node and SQLite throw errors of another.
 */
export function errnoOf(cause: unknown): string {
  const { code, errno, message } = (cause ?? {}) as Partial<NodeJS.ErrnoException>;
  // Node has no name for it, and says UNKNOWN.
  if (errno === -constants.errno.EDQUOT) return 'EDQUOT';
  return typeof code === 'string' ? code : (message ?? String(cause));
}

/**
 * For the `catch` of a sync of a directory: ignores that the file system cannot sync directories, such as a folder that
 * a virtual machine shares with its host, and throws any other error again. Without the sync, names in the directory
 * are only as durable as the system makes them.
 */
export function ignoreUnsupported(cause: unknown): void {
  if (!['EINVAL', 'ENOTSUP'].includes(errnoOf(cause))) throw cause;
}

/** Whether the process, or the whole system, has as many files open as it may. */
export function isOutOfDescriptors(cause: unknown): boolean {
  return CODES[errnoOf(cause)] === 'TOO_MANY_FILES';
}
