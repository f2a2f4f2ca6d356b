/**
 * The default hash: MurmurHash3_x86_32 (Austin Appleby, public domain), seed 0. It reads bytes little-endian whatever
 * the machine, needs no table and no BigInt, and so gives the same token in Node, browsers and edge runtimes.
 */
import { checkBytes } from './arguments.ts';

/** Maps bytes to a uint32. Must be pure; every member of a cluster and every client must use the same one. */
export type HashFunction = (bytes: Uint8Array) => number;

const c1 = 0xcc9e2d51;
const c2 = 0x1b873593;

export function murmur3(bytes: Uint8Array): number {
  checkBytes(bytes);
  return murmur3Between(bytes, 0, bytes.length);
}

/** Hashes the bytes from `start` up to `end`. */
export function murmur3Between(bytes: Uint8Array, start: number, end: number): number {
  const whole = start + ((end - start) & ~3);
  return finishHash(mixBlocks(0, bytes, start, whole), bytes, whole, end, end - start);
}

/** Mixes blocks of four bytes into the hash state `before`, which is 0 at the start. Inputs with a common prefix can share this step. */
export function mixBlocks(before: number, bytes: Uint8Array, start: number, end: number): number {
  let hash = before;
  for (let i = start; i < end; i += 4) {
    hash ^= scramble(
      byteAt(bytes, i) | (byteAt(bytes, i + 1) << 8) | (byteAt(bytes, i + 2) << 16) | (byteAt(bytes, i + 3) << 24),
    );
    hash = (hash << 13) | (hash >>> 19);
    hash = (Math.imul(hash, 5) + 0xe6546b64) | 0;
  }
  return hash;
}

/** Finishes a hash with the 0 to 3 bytes from `whole` to `end`. @param length the total number of bytes hashed */
export function finishHash(mixed: number, bytes: Uint8Array, whole: number, end: number, length: number): number {
  let hash = mixed;
  let rest = 0;
  for (let i = end - 1; i >= whole; i--) rest = (rest << 8) | byteAt(bytes, i);
  if (end !== whole) hash ^= scramble(rest);
  hash ^= length;
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}

function scramble(block: number): number {
  const product = Math.imul(block, c1);
  return Math.imul((product << 15) | (product >>> 17), c2);
}

/** The index is always within the array; the fallback only satisfies the type. */
function byteAt(bytes: Uint8Array, index: number): number {
  return bytes[index] ?? 0;
}
