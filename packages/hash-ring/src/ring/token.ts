/** Tokens are the positions of keys on the ring of uint32 values. */
import { hashedPartOf, hashTag } from './hash-tag.ts';
import { type HashFunction, murmur3, murmur3Between } from './hash.ts';

/** A position on the ring, 0 to 2^32 - 1. */
export type Token = number;

export const tokenCount: number = 2 ** 32;

/** Returns the partition of a token on a ring of that many equal partitions. */
export function equalPartitionOf(token: Token, partitions: number): number {
  return Math.floor(((token >>> 0) / tokenCount) * partitions);
}

/** The tokens from `first` to `last`, both included, clockwise: where `first > last` the range passes through 0. */
export interface TokenRange {
  readonly first: Token;
  readonly last: Token;
}

/** How many tokens lie in the range, 1 to 2^32. */
export function rangeWidth(range: TokenRange): number {
  return ((range.last - range.first) >>> 0) + 1;
}

export function rangeContains(range: TokenRange, token: Token): boolean {
  return (token - range.first) >>> 0 <= (range.last - range.first) >>> 0;
}

const utf8 = new TextEncoder();

/** The token of a key: the hash of its hash tag, or of the whole key. Text is hashed as UTF-8. */
export function tokenOf(key: Uint8Array | string, hash: HashFunction = murmur3): Token {
  const bytes = typeof key === 'string' ? utf8.encode(key) : key;
  if (hash !== murmur3) return hash(hashTag(bytes)) >>> 0;
  const { start, end } = hashedPartOf(bytes);
  return murmur3Between(bytes, start, end);
}
