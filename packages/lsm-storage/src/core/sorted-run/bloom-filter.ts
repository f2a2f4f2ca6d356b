/**
 * A blocked Bloom filter: all bits of a key lie in one block of 512 bits, which is one cache line (Putze, Sanders,
 * Singler: "Cache-, Hash- and Space-Efficient Bloom Filters", 2007). Ten bits and six probes per key give about 1.3 %
 * false positives.
 *
 * The hash, scaled to the number of blocks, selects the block. For the probes it is finalised again, then multiplied by
 * the golden ratio (0x9E3779B9) before each probe, which uses the top nine bits. The filters on disk depend on this
 * scheme, so it must never change.
 */

import { finish } from '../entries/key-hash.ts';

const BITS_PER_KEY = 10;
const PROBES = 6;
const BLOCK_BITS = 512;
const BLOCK_BYTES = BLOCK_BITS / 8;
const U32 = 2 ** 32;

export class BloomFilter {
  readonly bytes: Uint8Array;
  readonly #blocks: number;

  /** `bytes` must have a size from {@link BloomFilter.bytesFor}, and be zero or filled by {@link BloomFilter.add}. */
  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
    this.#blocks = Math.floor(bytes.length / BLOCK_BYTES);
  }

  /** Returns the size of a filter for this many keys. */
  static bytesFor(keys: number): number {
    return BLOCK_BYTES * Math.max(1, Math.ceil((keys * BITS_PER_KEY) / BLOCK_BITS));
  }

  /** True if the bytes have a valid length for a filter. */
  static isWellFormed(bytes: Uint8Array): boolean {
    return bytes.length > 0 && bytes.length % BLOCK_BYTES === 0;
  }

  add(hash: number): void {
    const base = this.#blockOf(hash);
    let bits = finish(hash);
    for (let i = 0; i < PROBES; i++) {
      bits = Math.imul(bits, 0x9e3779b9) >>> 0;
      const at = base + (bits >>> 26);
      this.bytes[at] = (this.bytes[at] as number) | (1 << ((bits >>> 23) & 7));
    }
  }

  /** Returns false only if the key was never added. True may be a false positive. */
  mayContain(hash: number): boolean {
    const base = this.#blockOf(hash);
    let bits = finish(hash);
    for (let i = 0; i < PROBES; i++) {
      bits = Math.imul(bits, 0x9e3779b9) >>> 0;
      if (((this.bytes[base + (bits >>> 26)] as number) & (1 << ((bits >>> 23) & 7))) === 0) return false;
    }
    return true;
  }

  #blockOf(hash: number): number {
    return BLOCK_BYTES * Math.floor((hash * this.#blocks) / U32);
  }
}
