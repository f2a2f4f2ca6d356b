/** Maps the option `compression` to a codec. */

import { type Codec, noCodec, StorageError } from '../core/index.ts';
import { ZstdCodec } from './zstd-codec.ts';

export type Compression = 'zstd' | 'none' | Codec;

const MIN_LEVEL = -7;
const MAX_LEVEL = 22;

/** `level` applies to zstd. Throws `INVALID_ARGUMENT` for an invalid compression or level. */
export function codecOf(compression: Compression, level?: number): Codec {
  if (level !== undefined && !(Number.isInteger(level) && level >= MIN_LEVEL && level <= MAX_LEVEL)) {
    const needed = `an integer from ${MIN_LEVEL} to ${MAX_LEVEL}`;
    throw new StorageError('INVALID_ARGUMENT', `compressionLevel must be ${needed}, got ${String(level)}`);
  }
  if (compression === 'zstd') return new ZstdCodec(level);
  if (compression === 'none') return noCodec;
  if (isCodec(compression)) return compression;
  const got = typeof compression === 'string' ? compression : typeof compression;
  throw new StorageError('INVALID_ARGUMENT', `compression must be zstd, none or a codec, got ${got}`);
}

function isCodec(given: Partial<Codec> | null): given is Codec {
  return typeof given?.compress === 'function' && typeof given.decompress === 'function';
}
