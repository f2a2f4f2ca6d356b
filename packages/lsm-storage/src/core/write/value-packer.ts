/**
 * Compresses values before they are logged. The log, the memtable and the flush then handle half the bytes or less, and
 * no job compresses them again. It packs only values bound for a value file, because small ones compress better
 * together, and none so large that the caller would notice the delay.
 */

import { isCompressed, worthStoring } from '../block-file/block.ts';
import { PACKED_HEAD_BYTES, writePackedHead } from '../memtable/log-entry.ts';
import type { Codec } from '../ports/codec.ts';

/** Larger values are left for the flush to compress. Fast levels of zstd take about a microsecond per kilobyte. */
const MAX_BYTES = 64 * 1024;

/** After a value fails to compress, the next values are left uncompressed. Their number doubles with each failure, up to this limit. */
const MAX_SKIPPED = 16;

export class ValuePacker {
  readonly #codec: Codec;
  readonly #minBytes: number;
  #packed: Uint8Array = new Uint8Array(0);
  /** The number of values still to skip, and the number to skip after the next incompressible one. */
  #skip = 0;
  #nextSkip = 1;

  /** Values shorter than `minBytes` are not packed. */
  constructor(codec: Codec, minBytes: number) {
    this.#codec = codec;
    this.#minBytes = minBytes;
  }

  /**
   * Returns the packed value as a log entry holds it, valid until the next call, or `undefined` to leave it
   * uncompressed.
   */
  pack(value: Uint8Array): Uint8Array | undefined {
    const { length } = value;
    if (length < this.#minBytes || length > MAX_BYTES || this.#codec.id === 0 || isCompressed(value)) return undefined;
    // Do not try to compress shortly after a failure, because incompressible values, such as photographs, tend to come in series.
    if (this.#skip > 0) {
      this.#skip--;
      return undefined;
    }
    const compressed = this.#codec.compress(value);
    if (!worthStoring(compressed.length, length)) {
      this.#skip = this.#nextSkip;
      this.#nextSkip = Math.min(2 * this.#nextSkip, MAX_SKIPPED);
      return undefined;
    }
    this.#nextSkip = 1;
    const packedLength = PACKED_HEAD_BYTES + compressed.length;
    if (this.#packed.length < packedLength) this.#packed = new Uint8Array(PACKED_HEAD_BYTES + MAX_BYTES);
    writePackedHead(this.#packed, this.#codec.id, length);
    this.#packed.set(compressed, PACKED_HEAD_BYTES);
    return this.#packed.subarray(0, packedLength);
  }
}
