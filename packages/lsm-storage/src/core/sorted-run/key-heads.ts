/**
 * The head of a key is its first bytes as a number. Heads lie in contiguous memory and decide nearly every step of a
 * search. Keys are compared only if their heads are equal.
 *
 * A head has 31 bits, so the difference of two keeps its sign in 32 bits. That makes the search branchless and avoids
 * mispredictions.
 */

/** Returns the top 31 bits of the first four bytes of the key from `start` to `end`, padded with zeros. */
export function headOf(bytes: Uint8Array, start: number, end: number): number {
  const length = end - start;
  const head =
    (length > 0 ? (bytes[start] as number) << 24 : 0) |
    (length > 1 ? (bytes[start + 1] as number) << 16 : 0) |
    (length > 2 ? (bytes[start + 2] as number) << 8 : 0) |
    (length > 3 ? (bytes[start + 3] as number) : 0);
  return head >>> 1;
}

/** Counts the heads below `head` among the `count` ascending ones from `start`. */
export function headsBelow(heads: Int32Array, start: number, count: number, head: number): number {
  let low = start;
  for (let left = count; left > 0;) {
    const half = (left + 1) >>> 1;
    // This mask has all bits set if the head before the middle is smaller, and is zero otherwise.
    const smaller = ((heads[low + half - 1] as number) - head) >> 31;
    low += half & smaller;
    left -= half;
  }
  return low - start;
}
