/**
 * Programs compare these codes. Add, never rename.
 *
 * - `INVALID_OPTION`: an option of `openKv` is unknown, or has a wrong value.
 * - `DATA_IN_USE`: another process or thread has the folder open.
 * - `DATA_OF_CLUSTER`: the folder belongs to a cluster of several nodes.
 * - `DATA_FOREIGN`: the folder holds the files of another program.
 * - `DATA_UNWRITABLE`: the folder cannot be made, or this user cannot write in it.
 * - `DATA_DAMAGED`: files of the store are missing or corrupted.
 * - `OPEN_FAILED`: the store cannot be opened for another reason, such as a full disk. `cause` has the details.
 * - `BUNDLED`: the program is a bundle, and the package that a store in a folder needs is not installed beside it.
 * - `BACKUP_FAILED`, `SERVE_FAILED`, `ERASE_FAILED`: `backup`, `serve` or `erase` has failed; the message says why.
 * - `UNKNOWN_NODE`: the store has no node of this number.
 * - `CLOSED`: the store was closed.
 */
export type EmbeddedErrorCode =
  | 'INVALID_OPTION'
  | 'DATA_IN_USE'
  | 'DATA_OF_CLUSTER'
  | 'DATA_FOREIGN'
  | 'DATA_UNWRITABLE'
  | 'DATA_DAMAGED'
  | 'OPEN_FAILED'
  | 'BUNDLED'
  | 'BACKUP_FAILED'
  | 'SERVE_FAILED'
  | 'ERASE_FAILED'
  | 'UNKNOWN_NODE'
  | 'CLOSED';

const brand = Symbol.for('kv.EmbeddedError');

/** The store cannot be opened, or a node cannot be found or started. Reads and writes throw `KvError`, as they do after `connect`. */
export class EmbeddedError extends Error {
  override readonly name = 'EmbeddedError';
  readonly code: EmbeddedErrorCode;

  /** A shared store may have been opened by another copy of this package. `instanceof` accepts the errors of all copies. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return this === EmbeddedError ? brand in Object(value) : super[Symbol.hasInstance](value);
  }

  constructor(code: EmbeddedErrorCode, message: string, options?: { readonly cause?: unknown }) {
    super(message, options);
    this.code = code;
    Object.defineProperty(this, brand, {});
  }
}
