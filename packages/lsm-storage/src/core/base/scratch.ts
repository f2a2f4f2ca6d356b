/** A reusable buffer for short-lived bytes. Each use overwrites the previous one. */

const MIN_BYTES = 16 * 1024;
/** Views up to this length are cached. */
const MAX_KEPT_BYTES = MIN_BYTES;

export class Scratch {
  #memory: Uint8Array = new Uint8Array(0);
  /** The cached views, by start and length. Creating a view takes as long as filling a few hundred bytes. */
  #views: (Uint8Array | undefined)[][] = [];

  /** Returns `length` bytes of the buffer from `start` on, without clearing them. */
  of(length: number, start = 0): Uint8Array {
    return this.#views[start]?.[length] ?? this.#view(length, start);
  }

  #view(length: number, start: number): Uint8Array {
    if (start + length > this.#memory.length) {
      this.#memory = new Uint8Array(Math.max(MIN_BYTES, 2 * (start + length)));
      this.#views = [];
    }
    const view = this.#memory.subarray(start, start + length);
    if (length > MAX_KEPT_BYTES) return view;
    this.#views[start] ??= new Array<undefined>(MAX_KEPT_BYTES + 1).fill(undefined);
    this.#views[start][length] = view;
    return view;
  }
}

export const MAX_BLOCK_BYTES: number = 64 * 1024;
const block = new Scratch();

/**
 * Returns the shared buffer for reading a block, which this thread's next block read overwrites. Returns `undefined` if
 * `bytes` exceeds `MAX_BLOCK_BYTES`.
 */
export function blockScratch(bytes: number): Uint8Array | undefined {
  return bytes > MAX_BLOCK_BYTES ? undefined : block.of(bytes);
}
