/** Tokens are the positions of keys on the ring of uint32 values. */
import { checkBytes, checkedNumber, wrongType } from './arguments.ts';
import { hashedPartOf, hashTag } from './hash-tag.ts';
import { type HashFunction, murmur3, murmur3Between } from './hash.ts';

/** A position on the ring, 0 to 2^32 - 1. */
export type Token = number;

export const tokenCount: number = 2 ** 32;

/** Converts a number to a uint32, so that a signed hash is also a valid token. */
export function checkedToken(token: Token, name = 'a token'): Token {
  return checkedNumber(name, token) >>> 0;
}

export function hashWith(hash: HashFunction, bytes: Uint8Array): Token {
  if (typeof hash !== 'function') throw wrongType('hash must be a function', hash);
  return checkedToken(hash(bytes), 'the result of hash');
}

/** Returns the partition of a token on a ring of that many equal partitions. */
export function equalPartitionOf(token: Token, partitions: number): number {
  return Math.floor((checkedToken(token) / tokenCount) * checkedNumber('partitions', partitions));
}

/** The tokens from `first` to `last`, both included, clockwise: where `first > last` the range passes through 0. */
export interface TokenRange {
  readonly first: Token;
  readonly last: Token;
}

/** How many tokens lie in the range, 1 to 2^32. */
export function rangeWidth(range: TokenRange): number {
  const first = checkedToken(range?.first, 'range.first');
  const last = checkedToken(range.last, 'range.last');
  return ((last - first) >>> 0) + 1;
}

export function rangeContains(range: TokenRange, token: Token): boolean {
  const width = rangeWidth(range);
  return (checkedToken(token) - range.first) >>> 0 < width;
}

const utf8 = /* @__PURE__ */ new TextEncoder();

/** The token of a key: the hash of its hash tag, or of the whole key. Text is hashed as UTF-8. */
export function tokenOf(key: Uint8Array | string, hash: HashFunction = murmur3): Token {
  const bytes = typeof key === 'string' ? utf8.encode(key) : key;
  checkBytes(bytes, 'a key must be text or a Uint8Array');
  if (hash !== murmur3) return hashWith(hash, hashTag(bytes));
  const { start, end } = hashedPartOf(bytes);
  return murmur3Between(bytes, start, end);
}
