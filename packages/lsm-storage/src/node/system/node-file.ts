/** The `StorageFile` port for a real file. */

import { readSync } from 'node:fs';
import { viewOf } from '../../core/base/bytes.ts';
import { StorageError } from '../../core/base/errors.ts';
import type { StorageFile } from '../../core/index.ts';
import type { FileCalls } from './file-calls.ts';
import { errnoOf, fileError } from './file-errors.ts';
import type { Descriptor } from './open-files.ts';
import { QuickReads } from './quick-reads.ts';
import { SMALL_WRITE_BYTES, writeSmall } from './small-write.ts';
import { SyncedDescriptor } from './synced-descriptor.ts';
import { nextTurn } from './timers.ts';

/** The maximum number of buffers in one `writev` call. It must stay within the kernel's limit of 1024 (IOV_MAX). */
const BUFFERS_PER_WRITE = 512;

/** Decides whether reads are tried synchronously. All files of this thread share it. */
const quickReads = new QuickReads(() => performance.now());
/** True if {@link NodeFile.isQuick} approved the next read. Only such reads are timed. */
let isTried = false;

export class NodeFile implements StorageFile {
  readonly path: string;
  readonly #descriptor: Descriptor;
  readonly #writable: boolean;
  readonly #calls: FileCalls;
  readonly #alwaysPooled: boolean;
  #synced: SyncedDescriptor | undefined;
  /** Counts the finished writes and truncations. It starts at 1, because the file may have had unsynced bytes when it was opened. */
  #changes = 1;
  #durableChanges = 0;
  #closed = false;

  constructor(path: string, descriptor: Descriptor, writable: boolean, calls: FileCalls, alwaysPooled = false) {
    this.path = path;
    this.#descriptor = descriptor;
    this.#writable = writable;
    this.#calls = calls;
    this.#alwaysPooled = alwaysPooled;
  }

  async size(): Promise<number> {
    return this.#call('asking the size of', (descriptor) => this.#calls.size(descriptor));
  }

  async read(position: number, length: number, memory?: Uint8Array): Promise<Uint8Array> {
    return this.#call('reading', async (descriptor) => {
      const bytes = memory?.subarray(0, length) ?? unwritten(length);
      let filled = 0;
      while (filled < length) {
        const count = await this.#calls.read(descriptor, bytes, filled, position + filled);
        if (count === 0) break;
        filled += count;
      }
      return filled === length ? bytes : bytes.subarray(0, filled);
    });
  }

  readSync(position: number, length: number, memory?: Uint8Array): Uint8Array {
    this.#assertOpen();
    try {
      const descriptor = this.#descriptor.now;
      const begun = isTried ? performance.now() : 0;
      const bytes =
        memory === undefined ? unwritten(length) : memory.length === length ? memory : viewOf(memory, 0, length);
      let filled = 0;
      while (filled < length) {
        const count = readSync(descriptor, bytes, filled, length - filled, position + filled);
        if (count === 0) break;
        filled += count;
      }
      if (isTried) quickReads.took(performance.now() - begun);
      isTried = false;
      return filled === length ? bytes : bytes.subarray(0, filled);
    } catch (cause) {
      throw fileError(cause, `reading ${this.path}`);
    }
  }

  isQuick(): boolean {
    // A file without an open descriptor is never quick: it may have to wait for a free descriptor, which only an asynchronous read can
    // do.
    isTried = !this.#alwaysPooled && this.#descriptor.isOpen && quickReads.mayTry();
    return isTried;
  }

  /** A small write is synchronous, but its promise still settles in a later turn of the event loop, like any other. */
  async write(position: number, chunks: readonly Uint8Array[]): Promise<void> {
    this.#assertWritable();
    let bytes = 0;
    for (const chunk of chunks) bytes += chunk.length;
    try {
      if (bytes > SMALL_WRITE_BYTES || this.#alwaysPooled)
        return await this.#writeLarge(this.#descriptor.now, position, chunks);
      writeSmall(this.#descriptor.now, chunks, position);
    } catch (cause) {
      throw fileError(cause, `writing ${this.path}`);
    } finally {
      this.#changes++;
    }
    if (!this.#calls.blocking) await nextTurn();
  }

  async truncate(size: number): Promise<void> {
    this.#assertWritable();
    await this.#call('truncating', (descriptor) => this.#calls.truncate(descriptor, size)).finally(
      () => this.#changes++,
    );
  }

  async sync(): Promise<void> {
    const changes = this.#changes;
    await this.#call('syncing', (descriptor) => this.#calls.syncData(descriptor));
    this.#durableChanges = changes;
  }

  /** Works only if the file is always pooled. Otherwise small writes are synchronous, so there is no trip through the pool to save. */
  tryWriteAndSync(position: number, chunks: readonly Uint8Array[]): Promise<void> | undefined {
    if (this.#closed || !this.#writable || !this.#alwaysPooled || process.platform !== 'linux') return undefined;
    const { now } = (this.#synced ??= new SyncedDescriptor(this.#descriptor.now, this.#calls));
    // Decline while earlier changes are unsynced, because an O_DSYNC write makes only its own bytes durable.
    if (now === undefined || this.#durableChanges !== this.#changes) return undefined;
    return this.#writeLarge(now, position, chunks).catch((cause: unknown) => this.#syncedWriteFailed(cause));
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    try {
      // All writes through the O_DSYNC descriptor have reported their results, so a failure to close it loses nothing.
      if (this.#synced !== undefined) await this.#synced.close().catch(() => undefined);
      await this.#descriptor.close();
    } catch (cause) {
      throw fileError(cause, `closing ${this.path}`);
    }
  }

  /**
   * Finds out whether the write or its sync failed, which the error does not say. Linux reports a failed sync to every open descriptor of
   * the file, so a sync of the main descriptor shows it.
   */
  async #syncedWriteFailed(cause: unknown): Promise<never> {
    try {
      await this.sync();
    } catch (failure) {
      throw new StorageError('IO_ERROR', `a sync of ${this.path} failed: ${errnoOf(cause)}`, { cause: failure });
    }
    throw fileError(cause, `writing ${this.path}`);
  }

  async #writeLarge(descriptor: number, position: number, chunks: readonly Uint8Array[]): Promise<void> {
    let at = position;
    for (let start = 0; start < chunks.length; start += BUFFERS_PER_WRITE) {
      at = await this.#writeAll(descriptor, at, chunks.slice(start, start + BUFFERS_PER_WRITE));
    }
  }

  /** Continues after short writes. Returns the position after the last byte. */
  async #writeAll(descriptor: number, position: number, chunks: Uint8Array[]): Promise<number> {
    let at = position;
    let left = chunks.filter((chunk) => chunk.length > 0);
    while (left.length > 0) {
      const written = await this.#calls.write(descriptor, left, at);
      if (written === 0) throw new Error('nothing could be written');
      at += written;
      left = withoutFirst(left, written);
    }
    return at;
  }

  async #call<T>(doing: string, work: (descriptor: number) => Promise<T>): Promise<T> {
    this.#assertOpen();
    try {
      return await this.#descriptor.during(work);
    } catch (cause) {
      throw fileError(cause, `${doing} ${this.path}`);
    }
  }

  /** Throws if the file is closed, because a closed descriptor's number may already belong to another file. */
  #assertOpen(): void {
    if (this.#closed) throw new StorageError('IO_ERROR', `${this.path} was closed`);
  }

  #assertWritable(): void {
    this.#assertOpen();
    if (!this.#writable) throw new StorageError('IO_ERROR', `${this.path} was opened for reading only`);
  }
}

/** Allocates uninitialised memory. Callers return only the part that they filled. */
function unwritten(length: number): Uint8Array {
  return new Uint8Array(Buffer.allocUnsafeSlow(length).buffer);
}

/** Returns the chunks without their first `bytes`. */
function withoutFirst(chunks: readonly Uint8Array[], bytes: number): Uint8Array[] {
  let gone = bytes;
  const left: Uint8Array[] = [];
  for (const chunk of chunks) {
    if (gone < chunk.length) left.push(chunk.subarray(gone));
    gone = Math.max(0, gone - chunk.length);
  }
  return left;
}
