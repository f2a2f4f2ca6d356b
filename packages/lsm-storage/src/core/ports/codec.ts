/** The interface through which the engine compresses and decompresses single blocks. */

export interface Codec {
  /** Stored with every block that this codec compressed. The ids are fixed: 0 = none, 1 = zstd. */
  readonly id: number;
  /** Compresses a block. The result is valid until the next call. */
  compress(bytes: Uint8Array): Uint8Array;
  /**
   * Fills `into`, whose length comes from a checked block header, and returns the decompressed length. The engine
   * reports an exception or any other length as corruption.
   */
  decompress(bytes: Uint8Array, into: Uint8Array): number;
}

/** Stores bytes uncompressed. */
export const noCodec: Codec = {
  id: 0,
  compress: (bytes) => bytes,
  decompress: (bytes, into) => {
    into.set(bytes);
    return bytes.length;
  },
};
