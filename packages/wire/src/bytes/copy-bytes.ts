/**
 * Copies into a plain `Uint8Array` with its own memory. `slice` does not always do this: bytes from a socket are a Node
 * `Buffer`, whose `slice` returns a view.
 */
export function copyBytes(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  return new Uint8Array(bytes);
}

/**
 * Copies a few bytes without making a view. V8 stores a short array inside its object, and would first have to move it
 * to separate memory.
 */
export function copyFew(bytes: Uint8Array, start: number, end: number): Uint8Array<ArrayBuffer> {
  const copy = new Uint8Array(end - start);
  for (let index = 0; index < copy.length; index += 1) copy[index] = bytes[start + index] as number;
  return copy;
}
