/**
 * The port to the disk: positional reads and writes, and explicit syncs. The engine relies only on the behaviour
 * documented here, and `@kv/lsm-storage/contract` tests an implementation for it.
 *
 * Paths use '/' and are relative to the root of the implementation.
 */

/**
 * - `read`: an existing file, for reading.
 * - `create`: a new file, for reading and writing; `ALREADY_EXISTS` if there is one.
 * - `modify`: an existing file, for reading and writing.
 */
export type OpenMode = 'read' | 'create' | 'modify';

/**
 * Failures are `StorageError`s with the codes `NOT_FOUND`, `ALREADY_EXISTS`, `DISK_FULL`, `TOO_MANY_FILES`, `LOCKED`,
 * `IO_ERROR`.
 */
export interface FileSystem {
  open(path: string, mode: OpenMode): Promise<StorageFile>;
  /** Lists the files and subdirectories, sorted by code unit. Also fails with `NOT_FOUND` if the path is a file. */
  list(directory: string): Promise<readonly string[]>;
  /** Creates a directory, unless it exists. The directory is not durable before its parent is synced. */
  createDirectory(path: string): Promise<void>;
  /** Atomically replaces `to` if it exists. Durable after `syncDirectory` of the directory. */
  rename(from: string, to: string): Promise<void>;
  /** Creates a hard link. Fails with `ALREADY_EXISTS` if `to` exists. */
  link(from: string, to: string): Promise<void>;
  /** Removes a file, which stays readable where it is already open. Durable after `syncDirectory`. */
  remove(path: string): Promise<void>;
  /** Removes an empty directory. Durable after `syncDirectory` of its parent. */
  removeDirectory(path: string): Promise<void>;
  exists(path: string): Promise<boolean>;
  /** Makes names created, linked, renamed and removed in this directory durable. '' and '.' are the root. */
  syncDirectory(path: string): Promise<void>;
  /** Takes an exclusive lock, which lasts until it is released or its holder dies. A `LOCKED` error names the holder. */
  lock(path: string): Promise<FileLock>;
  /**
   * Fails with `IO_ERROR` if the directory was removed or replaced since it was locked: another store may be there now.
   * Until the lock is released, all calls that change files fail in the same way. A file system whose directories
   * cannot be replaced leaves this method out.
   */
  assertLocked?(): Promise<void>;
}

export interface StorageFile {
  readonly path: string;
  size(): Promise<number>;
  /**
   * Returns fewer bytes than requested only at the end of the file. The caller owns the result. If `memory` is given,
   * the bytes go there; it must be large enough and not be used by others meanwhile.
   */
  read(position: number, length: number, memory?: Uint8Array): Promise<Uint8Array>;
  /** Like `read`, but synchronous. Lookups use it, because handing a read to another thread can cost more than the read itself. */
  readSync(position: number, length: number, memory?: Uint8Array): Uint8Array;
  /**
   * True if the next `readSync` will probably end before another thread could start it, as with a hit in the page
   * cache. If the method is missing, the engine assumes false.
   */
  isQuick?(): boolean;
  /**
   * Writes all chunks consecutively from `position`, or fails. It must continue after a short write. The chunks must
   * not change before the promise settles. A hole after the old end reads as zeros.
   */
  write(position: number, chunks: readonly Uint8Array[]): Promise<void>;
  truncate(size: number): Promise<void>;
  /** Makes bytes and size durable (fdatasync). After a failure nothing may be assumed about unsynced writes. */
  sync(): Promise<void>;
  /**
   * Does `write` and then `sync`, for a disk that can do both at less cost than each alone. A failed write rejects as
   * `write` does, and a failed sync always with `IO_ERROR`. If the method is missing or returns undefined, nothing was
   * done, and the engine makes the two calls.
   */
  tryWriteAndSync?(position: number, chunks: readonly Uint8Array[]): Promise<void> | undefined;
  close(): Promise<void>;
}

export interface FileLock {
  release(): Promise<void>;
}
