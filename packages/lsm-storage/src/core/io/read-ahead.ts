/**
 * Serves small sequential reads, in either direction, from one window of the file. The window starts small and doubles,
 * so a short scan does not pay for a long one.
 */

import { viewOf } from '../base/bytes.ts';
import type { StorageFile } from '../ports/file-system.ts';
import { type DiskReader, unqueued } from './read-queue.ts';

const MAX_BYTES = 512 * 1024;
/** Up to this size, a synchronous read from the page cache is faster than handing the read to another thread. */
const MAX_QUICK_BYTES = 64 * 1024;
const NO_BYTES: Uint8Array = new Uint8Array(0);

export interface ReadAheadOptions {
  /** True if reads move towards the start of the file. Default false. */
  readonly reverse?: boolean;
  /** The size of the first window; 0 uses the size of the first read. Default: the maximum. */
  readonly firstBytes?: number;
  /** The maximum size of a window. Default 512 KiB. */
  readonly maxBytes?: number;
  /** True if a read may overwrite the bytes that earlier reads returned, to save memory. Default false. */
  readonly reusesMemory?: boolean;
}

export class ReadAhead {
  readonly #file: StorageFile;
  readonly #begin: number;
  readonly #end: number;
  readonly #reverse: boolean;
  readonly #maxBytes: number;
  readonly #reusesMemory: boolean;
  #nextBytes: number;
  /** The buffer that all full-size windows share if `reusesMemory` is set. */
  #memory: Uint8Array | undefined;
  #window: Uint8Array = NO_BYTES;
  #start = 0;

  /** Reads nothing outside of `begin` to `end`. */
  constructor(file: StorageFile, begin: number, end: number, options: ReadAheadOptions = {}) {
    this.#file = file;
    this.#begin = begin;
    this.#end = end;
    this.#reverse = options.reverse ?? false;
    this.#maxBytes = options.maxBytes ?? MAX_BYTES;
    this.#reusesMemory = options.reusesMemory ?? false;
    this.#nextBytes = options.firstBytes ?? this.#maxBytes;
  }

  /**
   * Returns a view, which a later read overwrites only if `reusesMemory` is set. It is shorter than `length` only at
   * the end of the bounds or the file.
   */
  async read(position: number, length: number, reader: DiskReader = unqueued): Promise<Uint8Array> {
    if (!this.#holds(position, length)) {
      // The first read always runs on another thread, so that the messages of this turn of the event loop can be sent meanwhile.
      const isFirst = this.#window.length === 0;
      const bytes = this.#move(position, length);
      const isQuick = !isFirst && bytes <= MAX_QUICK_BYTES && this.#file.isQuick?.() === true;
      const memory = this.#memoryFor(bytes);
      this.#window = isQuick
        ? this.#file.readSync(this.#start, bytes, memory)
        : await reader.read(this.#file, this.#start, bytes, memory);
    }
    return this.#view(position, length);
  }

  /** Like `read`, but synchronous. */
  readSync(position: number, length: number): Uint8Array {
    if (!this.#holds(position, length)) {
      const bytes = this.#move(position, length);
      this.#window = this.#file.readSync(this.#start, bytes, this.#memoryFor(bytes));
    }
    return this.#view(position, length);
  }

  #holds(position: number, length: number): boolean {
    const end = Math.min(position + length, this.#end);
    return position >= this.#start && end <= this.#start + this.#window.length;
  }

  /** Chooses the next window, and returns its size. */
  #move(position: number, length: number): number {
    // A failed read must not leave the old window at the new offset.
    this.#window = NO_BYTES;
    const wanted = Math.max(length, this.#nextBytes);
    this.#nextBytes = Math.min(this.#maxBytes, 2 * wanted);
    const last = Math.min(position + length, this.#end);
    this.#start = this.#reverse ? Math.max(this.#begin, Math.min(position, last - wanted)) : position;
    return Math.max(0, (this.#reverse ? last : Math.min(position + wanted, this.#end)) - this.#start);
  }

  /** Returns the buffer for a read, or `undefined` to let the file allocate one. */
  #memoryFor(bytes: number): Uint8Array | undefined {
    if (!this.#reusesMemory || bytes !== this.#maxBytes) return undefined;
    return (this.#memory ??= new Uint8Array(bytes));
  }

  #view(position: number, length: number): Uint8Array {
    const held = this.#window.length;
    const from = Math.min(position - this.#start, held);
    const end = Math.min(position + length, this.#end) - this.#start;
    return viewOf(this.#window, from, Math.min(Math.max(from, end), held));
  }
}
