/** Converts Node's file errors to the engine's errors. */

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

/** Maps an error of the system or SQLite by its `code`. `what` describes the action, as in "writing 0000000001.log". */
export function fileError(cause: unknown, what: string): StorageError {
  if (cause instanceof StorageError) return cause;
  const errno = errnoOf(cause);
  return new StorageError(CODES[errno] ?? 'IO_ERROR', `${what} failed: ${errno}`, { cause });
}

/**
 * Node's `code` of a system error, or the message of any other error. The error need not be an `instanceof Error`: test
 * runners such as Jest give each file its own `Error` class, and Node and SQLite throw errors of another.
 */
export function errnoOf(cause: unknown): string {
  const { code, errno, message } = (cause ?? {}) as Partial<NodeJS.ErrnoException>;
  // Recognise EDQUOT by its number, because Node has no name for it and reports UNKNOWN.
  if (errno === -constants.errno.EDQUOT) return 'EDQUOT';
  return typeof code === 'string' ? code : (message ?? String(cause));
}

/**
 * For the `catch` of a sync of a directory: ignores that the file system cannot sync directories, such as a folder that
 * a virtual machine shares with its host, and throws any other error again. Without the sync, names in the directory
 * are only as durable as the system makes them.
 */
export function ignoreUnsupported(cause: unknown): void {
  if (!['EINVAL', 'ENOTSUP', 'EPERM'].includes(errnoOf(cause))) throw cause;
}

/** True if the process or the system has run out of file descriptors. */
export function isOutOfDescriptors(cause: unknown): boolean {
  return CODES[errnoOf(cause)] === 'TOO_MANY_FILES';
}
