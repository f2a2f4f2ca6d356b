/** The checksums of the rows of one manifest table, by ascending file number, encoded as the state's checksum covers them. */

import { firstIndexWhere } from '../base/search.ts';

const CHECKSUM_BYTES = 4;

export class RowChecksums {
  readonly #numbers: number[] = [];
  #bytes: Uint8Array = new Uint8Array(16 * CHECKSUM_BYTES);

  constructor(rows: readonly { readonly number: number; readonly checksum: number }[]) {
    for (const { number, checksum } of rows) this.add(number, checksum);
  }

  get count(): number {
    return this.#numbers.length;
  }

  /** The encoded checksums, valid until the next change. */
  get encoded(): Uint8Array {
    return this.#bytes.subarray(0, this.count * CHECKSUM_BYTES);
  }

  add(number: number, checksum: number): void {
    const end = this.count * CHECKSUM_BYTES;
    if (end === this.#bytes.length) {
      const grown = new Uint8Array(2 * end);
      grown.set(this.#bytes);
      this.#bytes = grown;
    }
    const index = this.#indexOf(number);
    const offset = index * CHECKSUM_BYTES;
    this.#bytes.copyWithin(offset + CHECKSUM_BYTES, offset, end);
    new DataView(this.#bytes.buffer).setUint32(offset, checksum, true);
    this.#numbers.splice(index, 0, number);
  }

  /** Removes the checksum of a file. Does nothing for an unknown file number. */
  remove(number: number): void {
    const index = this.#indexOf(number);
    if (this.#numbers[index] !== number) return;
    this.#bytes.copyWithin(index * CHECKSUM_BYTES, (index + 1) * CHECKSUM_BYTES, this.count * CHECKSUM_BYTES);
    this.#numbers.splice(index, 1);
  }

  #indexOf(number: number): number {
    return firstIndexWhere(this.#numbers, (each) => each >= number);
  }
}
