/** Lends short byte arrays. Allocating one, or only a view, takes several times as long as filling it. */

/** Longer arrays are not kept. */
const MAX_KEPT_BYTES = 256;

export class ReusedBytes {
  /** Two arrays of each length. */
  readonly #arrays: (Uint8Array | undefined)[] = [];
  #turn = 0;

  /** Returns an array with any content. It stays valid during the next call, but not the one after it. */
  take(length: number): Uint8Array {
    if (length > MAX_KEPT_BYTES) return new Uint8Array(length);
    this.#turn ^= 1;
    return (this.#arrays[2 * length + this.#turn] ??= new Uint8Array(length));
  }

  /** Like {@link take}, filled with `bytes[start, end)`. */
  copy(bytes: Uint8Array, start: number, end: number): Uint8Array {
    const length = end - start;
    const copy = this.take(length);
    for (let i = 0; i < length; i++) copy[i] = bytes[start + i] as number;
    return copy;
  }
}
