/**
 * A read-ahead window for scans of a file whose blocks are in key order, such as a value file. The next block is
 * usually near the last one. While that holds, the window doubles in size, which saves most system calls.
 */

import { blockScratch } from '../base/scratch.ts';
import { FILE_HEADER_BYTES } from '../io/file-header.ts';
import type { StorageFile } from '../ports/file-system.ts';

const MAX_BYTES = 64 * 1024;
const NO_BYTES: Uint8Array = new Uint8Array(0);

export class BlockWindow {
  /** The file range of the last read. */
  #start = 0;
  #end = 0;
  /** The bytes from `#start` to `#end`. Empty if the last read fetched a single block and bypassed the window. */
  #held: Uint8Array = NO_BYTES;
  #memory: Uint8Array = NO_BYTES;

  /**
   * Returns bytes that are valid until this thread reads another block. `fileEnd` is the offset at which the blocks
   * end.
   */
  read(file: StorageFile, position: number, length: number, fileEnd: number): Uint8Array {
    const from = position - this.#start;
    if (from >= 0 && from + length <= this.#held.length) return this.#held.subarray(from, from + length);
    const size = this.#end - this.#start;
    const near = size + length;
    const isAhead = position >= this.#start && position <= this.#end + near;
    const isBehind = position < this.#start && position + length >= this.#start - near;
    this.#held = NO_BYTES;
    if (size === 0 || length > MAX_BYTES || !(isAhead || isBehind)) return this.#readAlone(file, position, length);
    const max = Math.max(length, Math.min(MAX_BYTES, 2 * size));
    const start = isAhead ? position : Math.max(FILE_HEADER_BYTES, position + length - max);
    const end = isAhead ? Math.min(fileEnd, position + max) : position + length;
    if (this.#memory.length < end - start) this.#memory = new Uint8Array(max);
    this.#held = file.readSync(start, end - start, this.#memory);
    this.#start = start;
    this.#end = end;
    return this.#held.subarray(position - start, position - start + length);
  }

  #readAlone(file: StorageFile, position: number, length: number): Uint8Array {
    this.#start = position;
    this.#end = position + length;
    return file.readSync(position, length, blockScratch(length));
  }
}

/** The most read-ahead windows that one scan keeps. A scan may touch thousands of files, so its memory needs this bound. */
const MAX_WINDOWS = 128;

/** The windows of one scan, by file number. */
export class BlockWindows {
  readonly #windows: Map<number, BlockWindow> = new Map();

  on(file: number): BlockWindow {
    const known = this.#windows.get(file);
    if (known !== undefined) return known;
    if (this.#windows.size === MAX_WINDOWS) this.#windows.clear();
    const window = new BlockWindow();
    this.#windows.set(file, window);
    return window;
  }
}
