/** The Zstandard codec (RFC 8878), through zstd-napi. Output buffers are sized by the engine's own checked lengths. */

import { join } from 'node:path';
import type * as Zstd from 'zstd-napi/binding.js';
import type { Codec } from '../core/index.ts';
import { dependencyDirectory, requireOf } from './package-files.ts';
import { nativeFailure } from './system/native-failure.ts';

/**
 * A fast level that takes a third of the time of level 1: 12 µs against 33 µs for 10 kB, half random and half text, on
 * a 2.5 GHz Xeon. The output has about the same size for obvious repetition, and is up to a fifth larger otherwise.
 */
const DEFAULT_LEVEL = -1;

let binding: typeof Zstd | undefined;

/** Loads zstd on demand, because a static import would fail before our code could explain the cause. */
function loadZstd(): typeof Zstd {
  if (binding !== undefined) return binding;
  const file = join(dependencyDirectory('zstd-napi', 'package.json'), 'binding.js');
  try {
    binding = requireOf(file)(file) as typeof Zstd;
    return binding;
  } catch (cause) {
    throw nativeFailure('zstd-napi', cause);
  }
}

export class ZstdCodec implements Codec {
  readonly id = 1;
  readonly #zstd: typeof Zstd = loadZstd();
  readonly #compressor: Zstd.CCtx = new this.#zstd.CCtx();
  readonly #decompressor: Zstd.DCtx = new this.#zstd.DCtx();
  readonly #level: number;
  /** A buffer for the worst-case output of a compression. */
  #scratch: Uint8Array = new Uint8Array(0);

  /** `level` ranges from -7 (fastest) to 22 (smallest), default -1. Any level reads the output of any other. */
  constructor(level: number = DEFAULT_LEVEL) {
    this.#level = level;
  }

  compress(bytes: Uint8Array): Uint8Array {
    const max = this.#zstd.compressBound(bytes.length);
    if (this.#scratch.length < max) this.#scratch = new Uint8Array(max);
    return this.#scratch.subarray(0, this.#compressor.compress(this.#scratch, bytes, this.#level));
  }

  decompress(bytes: Uint8Array, into: Uint8Array): number {
    return this.#decompressor.decompress(into, bytes);
  }
}
