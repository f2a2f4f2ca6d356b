/** Lends short byte arrays. Allocating one, or only a view, takes several times as long as filling it. */

/** Arrays longer than this are not reused. */
const MAX_KEPT_BYTES = 256;

export class ReusedBytes {
  /** Holds two arrays of each length. `take` alternates between them, so that its previous result stays valid. */
  readonly #arrays: (Uint8Array | undefined)[] = [];
  #turn = 0;

  /** Returns an array that is not cleared. The array stays valid across one more call of `take`, but not across two. */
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
