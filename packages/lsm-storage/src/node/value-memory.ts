/**
 * Allocates the values that readers receive. Values of up to 16 KiB share slabs, as small `Buffer`s share Node's pool,
 * because creating an `ArrayBuffer` takes as long as filling 5 kB. A retained value retains its slab. Slabs can be
 * copied to another thread but not transferred; larger values can be transferred.
 */

import { markAsUntransferable } from 'node:worker_threads';

const SLAB_BYTES = 64 * 1024;
const MAX_SHARED_BYTES = 16 * 1024;

type MakeView = new (memory: ArrayBufferLike, start: number, length: number) => Uint8Array;

/** Creates `Buffer` views as `subarray` does, but without reading the memory and bounds of a parent `Buffer`. */
const BufferView = Reflect.get(Buffer, Symbol.species) as MakeView;

let size = SLAB_BYTES;
let slab = newSlab();
let used = 0;

/** Allocates memory for a value. The memory is not zeroed. */
export function allocateValue(length: number): Uint8Array {
  if (length > MAX_SHARED_BYTES) return Buffer.allocUnsafeSlow(length);
  // The next value begins at a multiple of eight bytes, so a typed array of any kind can use it.
  const taken = (length + 7) & ~7;
  if (size - used < taken) {
    // If all values seem to have one length, shorten the slab to a multiple of it, because unused memory triggers garbage collection
    // sooner. Otherwise keep the full size, because a shorter slab would often lack room for the last value.
    const isOneLength = used % taken === 0;
    size = isOneLength ? SLAB_BYTES - (SLAB_BYTES % taken) : SLAB_BYTES;
    slab = newSlab();
    used = 0;
  }
  const start = used;
  used += taken;
  return new BufferView(slab, start, length);
}

function newSlab(): ArrayBufferLike {
  const { buffer } = Buffer.allocUnsafeSlow(size);
  // A reader that transfers its value to another thread must not detach the values of others.
  markAsUntransferable(buffer);
  return buffer;
}
