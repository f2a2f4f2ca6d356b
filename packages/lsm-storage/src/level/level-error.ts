/** Errors for the Level ecosystem: a `LEVEL_…` code, with the engine's error as the cause. */

import { StorageError, type StorageErrorCode } from '../core/index.ts';

export type LevelErrorCode =
  | 'LEVEL_ABORTED'
  | 'LEVEL_ALREADY_EXISTS'
  | 'LEVEL_CORRUPTION'
  | 'LEVEL_DATABASE_NOT_OPEN'
  | 'LEVEL_INVALID_ARGUMENT'
  | 'LEVEL_INVALID_KEY'
  | 'LEVEL_IO_ERROR'
  | 'LEVEL_LOCKED'
  | 'LEVEL_NOT_FOUND'
  | 'LEVEL_NOT_SUPPORTED'
  | 'LEVEL_READONLY';

/** Level has no codes for a full disk or a poisoned engine, so both become `LEVEL_IO_ERROR`. The error's `cause` tells them apart. */
const CODES: Readonly<Record<StorageErrorCode, LevelErrorCode>> = {
  ALREADY_EXISTS: 'LEVEL_ALREADY_EXISTS',
  CLOSED: 'LEVEL_DATABASE_NOT_OPEN',
  CORRUPTION: 'LEVEL_CORRUPTION',
  DISK_FULL: 'LEVEL_IO_ERROR',
  INVALID_ARGUMENT: 'LEVEL_INVALID_ARGUMENT',
  IO_ERROR: 'LEVEL_IO_ERROR',
  LOCKED: 'LEVEL_LOCKED',
  NOT_FOUND: 'LEVEL_NOT_FOUND',
  POISONED: 'LEVEL_IO_ERROR',
  READ_DROPPED: 'LEVEL_IO_ERROR',
  READ_ONLY: 'LEVEL_READONLY',
  TOO_MANY_FILES: 'LEVEL_IO_ERROR',
  UNSUPPORTED_FORMAT: 'LEVEL_NOT_SUPPORTED',
};

export class LevelError extends Error {
  override readonly name: string;
  readonly code: LevelErrorCode;

  constructor(code: LevelErrorCode, message: string, options?: { readonly cause?: unknown }) {
    super(message, options);
    // Callers recognise an aborted operation by the standard name `AbortError`.
    this.name = code === 'LEVEL_ABORTED' ? 'AbortError' : 'LevelError';
    this.code = code;
  }
}

/** Converts an error of the engine to a `LevelError`. Returns other errors as they are. */
export function levelError(error: unknown): unknown {
  return error instanceof StorageError ? new LevelError(CODES[error.code], error.message, { cause: error }) : error;
}

/** Rethrows an error as a `LevelError`. Pass this function to `catch` of a promise. */
export function throwLevelError(error: unknown): never {
  throw levelError(error);
}
