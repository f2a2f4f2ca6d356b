/**
 * Hash tags, as in Redis Cluster. If a key contains `{tag}`, only the tag is hashed, so keys with the same tag share a
 * partition. The tag lies between the first `{` and the next `}`; an empty one does not count.
 */
import { checkBytes } from './arguments.ts';

const open = 0x7b;
const close = 0x7d;

/** Returns the bytes to hash: a view of the key's tag, or the whole key. Nothing is copied. */
export function hashTag(key: Uint8Array): Uint8Array {
  checkBytes(key);
  const { start, end } = hashedPartOf(key);
  return start === 0 ? key : key.subarray(start, end);
}

/** Returns the bounds of {@link hashTag} in the key. Avoids `indexOf` and a view, which cost more than hashing a short key. */
export function hashedPartOf(key: Uint8Array): { readonly start: number; readonly end: number } {
  const { length } = key;
  let at = 0;
  while (at < length && key[at] !== open) at += 1;
  const start = at + 1;
  while (at < length && key[at] !== close) at += 1;
  const hasTag = at < length && at > start;
  return { start: hasTag ? start : 0, end: hasTag ? at : length };
}
