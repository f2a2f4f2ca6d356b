import { ZstdCodec } from '@kv/lsm-storage';
import { makeDocument } from './documents.ts';
import { Random } from './random.ts';

export interface CompressedDocuments {
  readonly values: readonly Buffer[];
  readonly meanBytes: number;
}

/** Returns documents as a node stores them: with zstd at level 1. */
export function compressDocuments(count = 500): CompressedDocuments {
  const [codec, random] = [new ZstdCodec(1), new Random(1)];
  const values = Array.from({ length: count }, () => Buffer.from(codec.compress(makeDocument(random))));
  return { values, meanBytes: values.reduce((sum, { length }) => sum + length, 0) / count };
}
