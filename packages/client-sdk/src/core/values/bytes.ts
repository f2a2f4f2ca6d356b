/** Recognises and copies binary values of any JavaScript type. */

/** A Buffer, any typed array, a DataView, an ArrayBuffer or a SharedArrayBuffer. */
export type Bytes = ArrayBufferView | ArrayBufferLike;

/** Avoids `instanceof`, because a test runner or an iframe has its own built-in classes. */
export function isBytes(value: unknown): value is Bytes {
  return ArrayBuffer.isView(value) || /^\[object (Shared)?ArrayBuffer\]$/.test(Object.prototype.toString.call(value));
}

/**
 * Copies the bytes, so that the caller may reuse its memory at once.
 * @throws TypeError if the buffer is detached
 */
export function copyOf(bytes: Bytes): Uint8Array {
  // A view of a detached buffer reports a length of 0. Only a new view of that buffer throws.
  const { buffer, byteOffset, byteLength } = ArrayBuffer.isView(bytes)
    ? bytes
    : { buffer: bytes, byteOffset: 0, byteLength: bytes.byteLength };
  return new Uint8Array(buffer, byteOffset, byteLength).slice();
}
