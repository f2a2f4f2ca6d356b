/** Memory for bytes that are needed only for a moment. Each use overwrites those of the previous one. */

const LEAST_BYTES = 16 * 1024;
/** Views up to this length are kept. */
const MOST_KEPT_BYTES = LEAST_BYTES;

export class Scratch {
  #memory: Uint8Array = new Uint8Array(0);
  /** The kept views, by start and length. To create a view takes as long as to fill some hundred bytes. */
  #views: (Uint8Array | undefined)[][] = [];

  /** `length` bytes of the memory, from the byte `start` on. They still contain what the previous use wrote. */
  of(length: number, start = 0): Uint8Array {
    return this.#views[start]?.[length] ?? this.#view(length, start);
  }

  #view(length: number, start: number): Uint8Array {
    if (start + length > this.#memory.length) {
      this.#memory = new Uint8Array(Math.max(LEAST_BYTES, 2 * (start + length)));
      this.#views = [];
    }
    const view = this.#memory.subarray(start, start + length);
    if (length > MOST_KEPT_BYTES) return view;
    this.#views[start] ??= new Array<undefined>(MOST_KEPT_BYTES + 1).fill(undefined);
    this.#views[start][length] = view;
    return view;
  }
}

export const MOST_BLOCK_BYTES: number = 64 * 1024;
const block = new Scratch();

/** Memory for a block that is copied or decompressed before this thread reads another one. `undefined`: the block is too long. */
export function blockScratch(bytes: number): Uint8Array | undefined {
  return bytes > MOST_BLOCK_BYTES ? undefined : block.of(bytes);
}
