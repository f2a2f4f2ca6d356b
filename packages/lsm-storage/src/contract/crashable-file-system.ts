/**
 * An in-memory file system that can lose power. It tracks the visible state and the synced state separately. A power
 * loss keeps everything synced and a seeded random subset of the rest: each page, partial page, file size and name
 * survives independently. The idea is Pebble's `CrashClone`.
 *
 * Every call first passes an observer, which may watch it, fail it, or cut the power in the middle of it.
 */

import { type FileLock, type FileSystem, type OpenMode, StorageError, type StorageFile } from '../core/index.ts';
import { DiskDirectory } from './disk-directory.ts';
import { DiskFile } from './disk-file.ts';
import type { Random } from './random.ts';
import { Survival } from './survival.ts';

export type DiskOperation =
  | 'open'
  | 'create'
  | 'read'
  | 'write'
  | 'truncate'
  | 'sync'
  | 'close'
  | 'list'
  | 'create-directory'
  | 'rename'
  | 'link'
  | 'remove'
  | 'remove-directory'
  | 'sync-directory'
  | 'lock';

export interface DiskCall {
  readonly operation: DiskOperation;
  readonly path: string;
  /** The other path of a rename or a link. */
  readonly to?: string;
  readonly position?: number;
  /** Length of a read or write, or new size of a truncated file. */
  readonly bytes?: number;
}

/**
 * - `power-loss`: the call takes effect without being synced. Then it fails, and so does every later call.
 * - `failed-write-back`, for a `sync`: it fails with `IO_ERROR`, and the unwritten pages are marked clean, as on Linux.
 *   They stay readable until the power is lost, and a later sync skips them unless they are written again.
 */
export type DiskFate = 'power-loss' | 'failed-write-back';

/** Sees every call before it takes effect. If it throws, the call fails with that error and has no effect. */
export type DiskObserver = (call: DiskCall) => DiskFate | undefined;

/** Every call fails with this error after a power loss. */
export class PowerLossError extends Error {
  override readonly name: string = 'PowerLossError';

  constructor() {
    super('the power is gone');
  }
}

export class CrashableFileSystem implements FileSystem {
  readonly #root: DiskDirectory;
  readonly #locks: Set<string> = new Set();
  #observer: DiskObserver | undefined;
  #poweredOff = false;

  /** The disk is empty unless `root` is given. */
  constructor(observer?: DiskObserver, root: DiskDirectory = new DiskDirectory()) {
    this.#observer = observer;
    this.#root = root;
  }

  /** Replaces the observer; `undefined` removes it. */
  observe(observer: DiskObserver | undefined): void {
    this.#observer = observer;
  }

  /** Returns one possible state of the disk after a power loss now. The copy has power, no locks and no observer. */
  afterPowerLoss(random: Random): CrashableFileSystem {
    return new CrashableFileSystem(undefined, this.#root.afterPowerLoss(random));
  }

  /** Counts the unsynced parts: pages, truncations and names. */
  unsyncedParts(): number {
    const counted = new Survival(() => true);
    this.#root.surviving(counted);
    return counted.parts;
  }

  /** Like `afterPowerLoss`, but `survival` chooses by number which unsynced parts survive. */
  surviving(survival: Survival): CrashableFileSystem {
    return new CrashableFileSystem(undefined, this.#root.surviving(survival));
  }

  /** Returns a copy with all files synced. The copy has power, no locks and no observer. */
  clone(): CrashableFileSystem {
    return new CrashableFileSystem(undefined, this.#root.clone());
  }

  /** Returns the bytes of a file, bypassing the observer. */
  contents(path: string): Uint8Array {
    return this.#file(path).contents();
  }

  /** Stores a file durably, bypassing the observer. Tests use this to corrupt a file. */
  place(path: string, bytes: Uint8Array): void {
    const { directory, name } = this.#parent(path);
    directory.add(name, new DiskFile(bytes));
    directory.sync();
  }

  async open(path: string, mode: OpenMode): Promise<StorageFile> {
    const { directory, name } = this.#parent(path);
    if (mode !== 'create') {
      return this.call({ operation: 'open', path }, () => new OpenFile(this, path, this.#file(path), mode));
    }
    return this.call({ operation: 'create', path }, () => {
      if (directory.get(name) !== undefined) throw new StorageError('ALREADY_EXISTS', `${path} exists already`);
      const file = new DiskFile();
      directory.add(name, file);
      return new OpenFile(this, path, file, mode);
    });
  }

  async list(directory: string): Promise<readonly string[]> {
    return this.call({ operation: 'list', path: directory }, () => this.#directory(directory).list());
  }

  async createDirectory(path: string): Promise<void> {
    this.call({ operation: 'create-directory', path }, () => {
      const { directory, name } = this.#parent(path);
      const present = directory.get(name);
      if (present instanceof DiskFile) throw new StorageError('ALREADY_EXISTS', `${path} exists and is a file`);
      if (present === undefined) directory.add(name, new DiskDirectory());
    });
  }

  async rename(from: string, to: string): Promise<void> {
    this.call({ operation: 'rename', path: from, to }, () => {
      const source = this.#parent(from);
      const target = this.#parent(to);
      const node = this.#file(from);
      if (source.directory === target.directory) return source.directory.rename(source.name, target.name, node);
      source.directory.remove(source.name);
      target.directory.add(target.name, node);
    });
  }

  async link(from: string, to: string): Promise<void> {
    this.call({ operation: 'link', path: from, to }, () => {
      const file = this.#file(from);
      const { directory, name } = this.#parent(to);
      if (directory.get(name) !== undefined) throw new StorageError('ALREADY_EXISTS', `${to} exists already`);
      directory.add(name, file);
    });
  }

  async remove(path: string): Promise<void> {
    this.call({ operation: 'remove', path }, () => {
      this.#file(path);
      const { directory, name } = this.#parent(path);
      directory.remove(name);
    });
  }

  async removeDirectory(path: string): Promise<void> {
    this.call({ operation: 'remove-directory', path }, () => {
      if (this.#directory(path).list().length > 0) throw new StorageError('IO_ERROR', `${path} is not empty`);
      const { directory, name } = this.#parent(path);
      directory.remove(name);
    });
  }

  async exists(path: string): Promise<boolean> {
    const { directory, name } = this.#parent(path);
    return name === '' || directory.get(name) !== undefined;
  }

  async syncDirectory(path: string): Promise<void> {
    this.call(
      { operation: 'sync-directory', path },
      () => this.#directory(path),
      (directory) => directory.sync(),
    );
  }

  async lock(path: string): Promise<FileLock> {
    return this.call({ operation: 'lock', path }, () => {
      if (this.#locks.has(path)) throw new StorageError('LOCKED', `${path} is locked by this process`);
      this.#locks.add(path);
      return { release: async () => void this.#locks.delete(path) };
    });
  }

  /**
   * Runs a call through the observer; only the files of this disk use it. A power loss during the call skips
   * `makeDurable`. A failed write-back runs `failWriteBack` instead.
   */
  call<T>(call: DiskCall, effect: () => T, makeDurable?: (result: T) => void, failWriteBack?: (result: T) => void): T {
    if (this.#poweredOff) throw new PowerLossError();
    const fate = this.#observer?.(call);
    if (fate === 'power-loss') this.#poweredOff = true;
    const result = effect();
    if (this.#poweredOff) throw new PowerLossError();
    if (fate === 'failed-write-back' && failWriteBack !== undefined) {
      failWriteBack(result);
      throw new StorageError('IO_ERROR', `${call.operation} ${call.path}: the disk did not take what was written`);
    }
    makeDurable?.(result);
    return result;
  }

  #file(path: string): DiskFile {
    const { directory, name } = this.#parent(path);
    const node = directory.get(name);
    if (node instanceof DiskFile) return node;
    if (node === undefined) throw new StorageError('NOT_FOUND', `there is no file ${path}`);
    throw new StorageError('IO_ERROR', `${path} is a directory`);
  }

  #directory(path: string): DiskDirectory {
    let directory = this.#root;
    for (const name of partsOf(path)) {
      const child = directory.get(name);
      if (!(child instanceof DiskDirectory)) throw new StorageError('NOT_FOUND', `there is no directory ${path}`);
      directory = child;
    }
    return directory;
  }

  #parent(path: string): { readonly directory: DiskDirectory; readonly name: string } {
    const parts = partsOf(path);
    const name = parts.pop() ?? '';
    return { directory: this.#directory(parts.join('/')), name };
  }
}

class OpenFile implements StorageFile {
  readonly path: string;
  readonly #disk: CrashableFileSystem;
  readonly #file: DiskFile;
  readonly #mode: OpenMode;
  #closed = false;

  constructor(disk: CrashableFileSystem, path: string, file: DiskFile, mode: OpenMode) {
    this.path = path;
    this.#disk = disk;
    this.#file = file;
    this.#mode = mode;
  }

  async size(): Promise<number> {
    this.#assertOpen();
    return this.#file.size;
  }

  async read(position: number, length: number, memory?: Uint8Array): Promise<Uint8Array> {
    return this.readSync(position, length, memory);
  }

  readSync(position: number, length: number, memory?: Uint8Array): Uint8Array {
    this.#assertOpen();
    const call: DiskCall = { operation: 'read', path: this.path, position, bytes: length };
    const bytes = this.#disk.call(call, () => this.#file.read(position, length));
    if (memory === undefined) return bytes;
    memory.set(bytes);
    return memory.subarray(0, bytes.length);
  }

  async write(position: number, chunks: readonly Uint8Array[]): Promise<void> {
    this.#assertWritable();
    const bytes = chunks.reduce((total, chunk) => total + chunk.length, 0);
    this.#disk.call({ operation: 'write', path: this.path, position, bytes }, () => {
      let at = position;
      for (const chunk of chunks) {
        this.#file.write(at, chunk);
        at += chunk.length;
      }
    });
  }

  async truncate(size: number): Promise<void> {
    this.#assertWritable();
    this.#disk.call({ operation: 'truncate', path: this.path, bytes: size }, () => this.#file.truncate(size));
  }

  async sync(): Promise<void> {
    this.#assertOpen();
    this.#disk.call(
      { operation: 'sync', path: this.path },
      () => this.#file,
      (file) => file.sync(),
      (file) => file.failWriteBack(),
    );
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#disk.call({ operation: 'close', path: this.path }, () => undefined);
  }

  #assertOpen(): void {
    if (this.#closed) throw new StorageError('IO_ERROR', `${this.path} was closed`);
  }

  #assertWritable(): void {
    this.#assertOpen();
    if (this.#mode === 'read') throw new StorageError('IO_ERROR', `${this.path} was opened for reading only`);
  }
}

function partsOf(path: string): string[] {
  return path.split('/').filter((part) => part !== '' && part !== '.');
}
