/**
 * Decodes blocks for a cursor into two alternating buffers. One is not enough, because the cursor may enter the next block before its
 * caller reads the last entry of the current one.
 */

import type { Place } from '../base/byte-reader.ts';
import { viewOf } from '../base/bytes.ts';
import { openBlockInto, rawLengthOf, storedBytesOf } from '../block-file/block.ts';
import type { Codec } from '../ports/codec.ts';
import { EntriesBlock } from './entries-block.ts';

/** Buffers above this size are not reused, so that one huge block does not keep its memory for the life of the cursor. */
const MAX_KEPT_BYTES = 256 * 1024;

export class BlockBuffers {
  #last: EntriesBlock | undefined;
  #lastButOne: EntriesBlock | undefined;

  /** Decodes a block whose checksum is already verified. The result stays valid until two more blocks are decoded. */
  open(block: Uint8Array, codec: Codec, place: Place): EntriesBlock {
    const length = rawLengthOf(block);
    const passed = this.#lastButOne;
    const kept = passed?.memory;
    const isFit = kept !== undefined && kept.length >= length && kept.length <= MAX_KEPT_BYTES;
    const memory = isFit ? kept : new Uint8Array(length);
    const raw = viewOf(memory, 0, length);
    openBlockInto(raw, storedBytesOf(block), codec, place);
    passed?.become(raw, place, memory);
    const opened = passed ?? new EntriesBlock(raw, place, memory);
    this.#lastButOne = this.#last;
    this.#last = opened;
    return opened;
  }
}
