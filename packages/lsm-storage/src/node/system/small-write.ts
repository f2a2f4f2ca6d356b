/**
 * Writes small amounts synchronously. Writing 64 KiB to the page cache takes about 25 µs, and the trip through the
 * thread pool alone 30 to 50 µs. Copying many small chunks into one buffer takes a third of the time of `writev`.
 */

import { writeSync } from 'node:fs';

export const SMALL_WRITE_BYTES: number = 64 * 1024;

const gathered: Uint8Array = new Uint8Array(SMALL_WRITE_BYTES);

/** Writes all chunks. Together they must not exceed {@link SMALL_WRITE_BYTES}. */
export function writeSmall(descriptor: number, chunks: readonly Uint8Array[], position: number): void {
  const [only] = chunks;
  if (chunks.length === 1 && only !== undefined) return writeFully(descriptor, only, only.length, position);
  let length = 0;
  for (const chunk of chunks) {
    gathered.set(chunk, length);
    length += chunk.length;
  }
  writeFully(descriptor, gathered, length, position);
}

/** Continues after short writes. */
function writeFully(descriptor: number, bytes: Uint8Array, length: number, position: number): void {
  for (let written = 0; written < length;) {
    const count = writeSync(descriptor, bytes, written, length - written, position + written);
    if (count === 0) throw new Error('nothing could be written');
    written += count;
  }
}
