/** Reads and checks the blocks of a file in order, without an index. */

import { CorruptionError } from '../base/errors.ts';
import type { BlockPointer } from '../entries/versioned-entry.ts';
import { FILE_HEADER_BYTES } from '../io/file-header.ts';
import { type Pace, pacedReads } from '../io/pacer.ts';
import { ReadAhead } from '../io/read-ahead.ts';
import type { DiskReader } from '../io/read-queue.ts';
import type { StorageFile } from '../ports/file-system.ts';
import type { Gap } from '../ports/run-damage.ts';
import type { BlockFile } from './block-file.ts';
import { BLOCK_HEADER_BYTES, type BlockKind, checkBlock, kindOf, storedLengthOf } from './block.ts';

export interface WalkedBlock {
  readonly kind: BlockKind;
  readonly pointer: BlockPointer;
  /** The block including its header. Its checksum has been verified. */
  readonly block: Uint8Array;
}

export interface WalkOptions {
  /** The offset of the first block. Default: after the file header. */
  readonly start?: number | undefined;
  /** The offset at which the last block must end. Default: before the footer. */
  readonly end?: number;
  /** Limits the read rate. */
  readonly pace?: Pace | undefined;
  /** The reader for the disk reads. By default they bypass the read queue. */
  readonly reader?: DiskReader;
  /** Byte ranges to skip unread, in ascending order and within the bounds. */
  readonly gaps?: readonly Gap[];
}

export class BlockWalk {
  readonly #file: BlockFile;
  readonly #source: StorageFile;
  readonly #disk: DiskReader | undefined;
  readonly #end: number;
  readonly #gaps: readonly Gap[];
  #gapsPassed = 0;
  /** The read-ahead buffer for the bytes up to the next gap. */
  #reader: ReadAhead;
  #position: number;

  constructor(file: BlockFile, options: WalkOptions = {}) {
    const { start = FILE_HEADER_BYTES, end = file.end, pace, gaps = [] } = options;
    this.#disk = options.reader;
    this.#file = file;
    this.#source = pace === undefined ? file.file : pacedReads(file.file, pace);
    this.#position = start;
    this.#end = end;
    this.#gaps = gaps;
    this.#reader = this.#readerFrom(start);
  }

  /** The offset of the next block. */
  get position(): number {
    return this.#position;
  }

  /** Returns `undefined` after the last block. */
  async next(): Promise<WalkedBlock | undefined> {
    this.#jump();
    const position = this.#position;
    if (position === this.#end) return undefined;
    const header = await this.#reader.read(position, BLOCK_HEADER_BYTES, this.#disk);
    const storedLength = storedLengthOf(header);
    const end = position + BLOCK_HEADER_BYTES + storedLength;
    if (header.length < BLOCK_HEADER_BYTES || end > this.#limit)
      this.#damaged('a block runs past the end of the blocks in the file');
    const block = await this.#reader.read(position, BLOCK_HEADER_BYTES + storedLength, this.#disk);
    const pointer = { position, storedLength };
    checkBlock(block, pointer, this.#file.number, this.#file.path);
    const kind = kindOf(block) ?? this.#damaged('a block is of an unknown kind');
    this.#position = end;
    return { kind, pointer, block };
  }

  /** The start of the next gap, or the end of the walk. */
  get #limit(): number {
    return this.#gaps[this.#gapsPassed]?.from ?? this.#end;
  }

  #jump(): void {
    const passed = this.#gapsPassed;
    for (let gap = this.#gaps[passed]; gap?.from === this.#position; gap = this.#gaps[this.#gapsPassed]) {
      this.#position = gap.to;
      this.#gapsPassed++;
    }
    if (this.#gapsPassed > passed) this.#reader = this.#readerFrom(this.#position);
  }

  #readerFrom(start: number): ReadAhead {
    return new ReadAhead(this.#source, start, this.#limit);
  }

  #damaged(what: string): never {
    throw new CorruptionError(this.#file.path, this.#position, what);
  }
}
