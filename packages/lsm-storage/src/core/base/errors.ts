/**
 * What the engine says when it cannot do what it was asked. Every error carries a stable `code`; the message tells
 * what happened, what was needed and what was got; `cause` keeps the error underneath.
 */

/**
 * - `INVALID_ARGUMENT`: the call breaks a limit that the message names; nothing was done.
 * - `LOCKED`: another engine has the directory open; the message names its holder.
 * - `CLOSED`: the engine was closed.
 * - `READ_ONLY`: the engine was opened for reading; nothing was done.
 * - `POISONED`: an earlier write or sync failed, so nothing more is written until the engine is opened again. Whether
 *   the entries then in flight are durable is unknown until that opening; reads go on.
 * - `CORRUPTION`: bytes on disk are not what was written (always a {@link CorruptionError}).
 * - `UNSUPPORTED_FORMAT`: a file has another format version, or was written with a codec that this engine was not given.
 * - `READ_DROPPED`: a read with a deadline was not made, because the disk is too busy; nothing was done.
 * - `TOO_MANY_FILES`: the process has as many files and connections open as it may; nothing was done.
 * - `NOT_FOUND`, `ALREADY_EXISTS`, `DISK_FULL`, `IO_ERROR`: what a file system call ran into.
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

/** Bytes on disk that are not what the engine wrote there: never returned as data, always reported with their place. */
export class CorruptionError extends StorageError {
  override readonly name: string = 'CorruptionError';
  /** Path of the damaged file, relative to the engine's directory. */
  readonly file: string;
  /** Position in bytes of the frame, block or footer that is damaged; 0 where the file as a whole is. */
  readonly offset: number;
  /** What is wrong there, in words. */
  readonly what: string;

  /** `message`: for files that are not damaged by themselves. */
  constructor(
    file: string,
    offset: number,
    what: string,
    { message, ...options }: { readonly cause?: unknown; readonly message?: string } = {},
  ) {
    super('CORRUPTION', message ?? `${file} is damaged at byte ${offset}: ${what}`, options);
    this.file = file;
    this.offset = offset;
    this.what = what;
  }
}

/** Whether the file system failed for a reason of its own. */
export function isIoError(error: unknown): error is StorageError {
  return error instanceof StorageError && error.code === 'IO_ERROR';
}

/** Whether bytes on disk are wrong, or cannot be had. */
export function isDamage(error: unknown): error is StorageError {
  return error instanceof CorruptionError || isIoError(error);
}

/** What reading a file ended in: one that cannot be read is as damaged as one that can be read and is wrong. */
export function unreadable(error: unknown, file: string): unknown {
  return isIoError(error) ? new CorruptionError(file, 0, 'it cannot be read', { cause: error }) : error;
}

/** Whether something failed for want of space on the disk or of file descriptors: it changed nothing, and may be tried again. */
export function isShortage(error: unknown): error is StorageError {
  return error instanceof StorageError && (error.code === 'DISK_FULL' || error.code === 'TOO_MANY_FILES');
}

/** Whether what is missing is space on the disk. */
export function isDiskFull(error: unknown): error is StorageError {
  return error instanceof StorageError && error.code === 'DISK_FULL';
}

/**
 * Whether one of two attempts to read something finds no damage: a disk may misread once, and then nothing is lost. Throws
 * errors that do not mean damage.
 */
export async function readsWell(read: () => Promise<unknown>): Promise<boolean> {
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
