/**
 * The errors of the engine. Each has a stable `code`. The message says what happened, with the expected and the actual
 * value. `cause` holds the underlying error.
 */

/**
 * - `INVALID_ARGUMENT`: the call breaks a limit that the message names; nothing was done.
 * - `LOCKED`: another engine has the directory open; the message names its holder.
 * - `CLOSED`: the engine was closed.
 * - `READ_ONLY`: the engine was opened read-only; nothing was done.
 * - `POISONED`: an earlier write or sync failed, so the engine refuses writes until it is reopened. Only then is it
 *   known whether the writes in flight are durable. Reads still work.
 * - `CORRUPTION`: bytes on disk differ from those written (always a {@link CorruptionError}).
 * - `UNSUPPORTED_FORMAT`: a file has another format version, or needs a codec that this engine does not have, or the
 *   directory holds another database.
 * - `READ_DROPPED`: a read with a deadline was dropped because the disk is too busy; nothing was done.
 * - `TOO_MANY_FILES`: the process has run out of file descriptors; nothing was done.
 * - `NOT_FOUND`, `ALREADY_EXISTS`, `DISK_FULL`, `IO_ERROR`: a file system call failed for this reason.
 */
export type StorageErrorCode =
  | 'INVALID_ARGUMENT'
  | 'LOCKED'
  | 'CLOSED'
  | 'READ_ONLY'
  | 'POISONED'
  | 'CORRUPTION'
  | 'UNSUPPORTED_FORMAT'
  | 'NOT_FOUND'
  | 'ALREADY_EXISTS'
  | 'DISK_FULL'
  | 'TOO_MANY_FILES'
  | 'READ_DROPPED'
  | 'IO_ERROR';

export class StorageError extends Error {
  override readonly name: string = 'StorageError';
  readonly code: StorageErrorCode;

  constructor(code: StorageErrorCode, message: string, options?: { readonly cause?: unknown }) {
    super(message, options);
    this.code = code;
  }
}

/** Bytes on disk differ from the bytes that the engine wrote. The engine never returns such bytes as data. */
export class CorruptionError extends StorageError {
  override readonly name: string = 'CorruptionError';
  /** Path of the damaged file, relative to the engine's directory. */
  readonly file: string;
  /** The byte offset of the damaged frame, block or footer; 0 if the whole file is affected. */
  readonly offset: number;
  /** A description of the damage. */
  readonly what: string;

  /** Pass `message` if the default text, "FILE is corrupted at byte N", would mislead because the file itself is intact. */
  constructor(
    file: string,
    offset: number,
    what: string,
    { message, ...options }: { readonly cause?: unknown; readonly message?: string } = {},
  ) {
    super('CORRUPTION', message ?? `${file} is corrupted at byte ${offset}: ${what}`, options);
    this.file = file;
    this.offset = offset;
    this.what = what;
  }
}

/** True if a file system call failed with `IO_ERROR`. */
export function isIoError(error: unknown): error is StorageError {
  return error instanceof StorageError && error.code === 'IO_ERROR';
}

/** True if bytes on disk are corrupt or unreadable. */
export function isDamage(error: unknown): error is StorageError {
  return error instanceof CorruptionError || isIoError(error);
}

/** Converts an I/O error to a `CorruptionError`: an unreadable file counts as damaged. Returns other errors as is. */
export function unreadable(error: unknown, file: string): unknown {
  return isIoError(error) ? new CorruptionError(file, 0, 'it cannot be read', { cause: error }) : error;
}

/** True if a call ran out of disk space or file descriptors. It changed nothing and may be retried. */
export function isShortage(error: unknown): error is StorageError {
  return error instanceof StorageError && (error.code === 'DISK_FULL' || error.code === 'TOO_MANY_FILES');
}

export function isDiskFull(error: unknown): error is StorageError {
  return error instanceof StorageError && error.code === 'DISK_FULL';
}

/**
 * True if one of two read attempts finds no damage. A disk may misread once without having lost anything. Rethrows
 * errors that do not mean damage.
 */
export async function readsWithoutDamage(read: () => Promise<unknown>): Promise<boolean> {
  return (await attempt(read)) || (await attempt(read));
}

async function attempt(read: () => Promise<unknown>): Promise<boolean> {
  try {
    await read();
    return true;
  } catch (error) {
    if (isDamage(error)) return false;
    throw error;
  }
}
