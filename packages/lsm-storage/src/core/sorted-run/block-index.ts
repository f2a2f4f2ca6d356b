/**
 * The index of one page of a run: the position of each block, and the shortest separator between the keys of adjacent
 * blocks. Blocks are contiguous in the file, so their lengths determine their positions.
 *
 * See docs/formats/manifest.md.
 */

import { ByteReader, type Place } from '../base/byte-reader.ts';
import { ByteWriter } from '../base/byte-writer.ts';
import { concatBytes, copyBytes, sharedPrefixLength } from '../base/bytes.ts';
import { CorruptionError } from '../base/errors.ts';
import { BLOCK_HEADER_BYTES } from '../block-file/block.ts';
import type { Note } from '../cache/block-cache.ts';
import type { BlockPointer } from '../entries/versioned-entry.ts';
import { KeySearch } from './key-search.ts';

const HEAD_BYTES = 12;
const U32_BYTES = 4;
const U32 = 2 ** 32;
const NOTE_BYTES = 8;

/** Returns the shortest prefix of `firstKey` that is greater than `previousKey`. Empty if there is no previous key. */
export function separatorOf(previousKey: Uint8Array | undefined, firstKey: Uint8Array): Uint8Array {
  const length = previousKey === undefined ? 0 : sharedPrefixLength(previousKey, firstKey) + 1;
  return copyBytes(firstKey.subarray(0, length));
}

export class BlockIndexWriter {
  readonly #storedLengths: number[] = [];
  readonly #separators: Uint8Array[] = [];
  #separatorBytes = 0;
  #position = 0;

  get blocks(): number {
    return this.#storedLengths.length;
  }

  /** The current encoded size of the index. */
  get bytes(): number {
    return HEAD_BYTES + U32_BYTES * (this.blocks + this.#separators.length) + this.#separatorBytes;
  }

  /** Each block must directly follow the previous one. The separator of the first block is not stored. */
  add(separator: Uint8Array, pointer: BlockPointer): void {
    if (this.blocks === 0) this.#position = pointer.position;
    else {
      this.#separators.push(separator);
      this.#separatorBytes += separator.length;
    }
    this.#storedLengths.push(pointer.storedLength);
  }

  /** Returns the encoded index and resets the writer. */
  finish(): Uint8Array {
    const writer = new ByteWriter(this.bytes);
    writer.u32(this.blocks);
    writer.u64(this.#position);
    for (const storedLength of this.#storedLengths) writer.u32(storedLength);
    let end = 0;
    for (const separator of this.#separators) writer.u32((end += separator.length));
    writer.bytes(concatBytes(this.#separators));
    this.#storedLengths.length = this.#separators.length = this.#separatorBytes = 0;
    return writer.take();
  }
}

export class BlockIndex {
  readonly #separators: KeySearch;
  /** Position of the first block. */
  readonly #start: number;
  /** The offset from `#start` to the start of each block, and to the end of the last block. */
  readonly #offsets: Uint32Array | Float64Array;
  /** The cache's note for each block, which is a shortcut to the block's cache slot. */
  readonly noted: Note[];

  constructor(page: Uint8Array, place: Place) {
    const reader = new ByteReader(page, place);
    const blocks = reader.u32();
    if (blocks === 0 || blocks > page.length / U32_BYTES)
      throw malformed(place, `an index cannot have ${blocks} blocks`);
    this.#start = reader.u64();
    const offsets = new Float64Array(blocks + 1);
    let end = 0;
    for (let i = 1; i <= blocks; i++) offsets[i] = end += BLOCK_HEADER_BYTES + reader.u32();
    this.#offsets = end < U32 ? new Uint32Array(offsets) : offsets;
    this.noted = new Array<undefined>(blocks).fill(undefined);
    const bounds = new Uint32Array(blocks);
    for (let i = 1; i < blocks; i++) {
      bounds[i] = reader.u32();
      if ((bounds[i] as number) < (bounds[i - 1] as number)) throw malformed(place, 'separators overlap');
    }
    this.#separators = new KeySearch(reader.bytes(bounds[blocks - 1] as number), bounds);
    if (!reader.atEnd) throw malformed(place, 'an index has extra bytes after its end');
  }

  get blocks(): number {
    return this.#offsets.length - 1;
  }

  /** The size of this index in memory. */
  get bytes(): number {
    return this.#separators.bytes + this.#offsets.byteLength + NOTE_BYTES * this.noted.length;
  }

  /** Returns the number of the only block of this page that may contain `key`. */
  blockFor(key: Uint8Array): number {
    return this.#separators.notGreater(key);
  }

  /**
   * A copy of the separator of a block: greater than every key before the block, and not greater than any key in it.
   * The first block has an empty one.
   */
  separator(block: number): Uint8Array {
    return block === 0 ? new Uint8Array(0) : this.#separators.keyAt(block - 1);
  }

  position(block: number): number {
    return this.#start + (this.#offsets[block] as number);
  }

  pointer(block: number): BlockPointer {
    const offset = this.#offsets[block] as number;
    const storedLength = (this.#offsets[block + 1] as number) - offset - BLOCK_HEADER_BYTES;
    return { position: this.#start + offset, storedLength };
  }
}

function malformed(place: Place, what: string): CorruptionError {
  return new CorruptionError(place.file, place.offset, what);
}
