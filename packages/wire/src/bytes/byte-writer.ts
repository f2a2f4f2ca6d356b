/** Writes big-endian fields into a buffer that grows as needed and is reused for the next result. */
import { malformed, WireError } from './errors.ts';
import type { FramePool } from './frame-pool.ts';
import { writeHex } from './hex.ts';
import type { Ids } from './ids.ts';
import { writePrintable } from './printable.ts';
import { writeUtf8 } from './utf8.ts';

/**
 * The size of the buffer that is kept for the next result. A page of 1 MiB fits into it, even if it ends with a value
 * of 1 MiB. The operating system allocates only the part that was ever written.
 */
const keptBytes = 2304 * 1024;
/** Up to this length, a loop is faster than a call of `set`. */
const fewBytes = 48;

export class ByteWriter {
  #bytes = new Uint8Array(keptBytes);
  #view = new DataView(this.#bytes.buffer);
  /** The length of the result so far. */
  #at = 0;
  #limit = Number.POSITIVE_INFINITY;
  /** The length of the result when an optional last field was left out. */
  #omittedAt = -1;

  get length(): number {
    return this.#at;
  }

  /** Returns the result in memory from the pool, or else in a buffer of its exact size. */
  copy(pool?: FramePool): Uint8Array<ArrayBuffer> {
    if (pool === undefined) return this.#bytes.slice(0, this.#at);
    const copy = pool.take(this.#at);
    copy.set(new Uint8Array(this.#view.buffer, 0, this.#at));
    return copy;
  }

  /** Starts a new result. The buffer never grows for a result that is longer than `limit`: the write throws instead. */
  begin(limit: number = Number.POSITIVE_INFINITY): void {
    if (this.#bytes.length > keptBytes) this.#renew(keptBytes);
    this.backTo(0);
    this.#limit = limit;
  }

  /** Truncates the result to `length` bytes. */
  backTo(length: number): void {
    this.#at = length;
    this.#omittedAt = -1;
  }

  /**
   * Returns true if an optional last field is present, and must be written next. Such fields have no presence byte.
   * @throws WireError MALFORMED if the field before it is absent: a reader would take this field for that one
   */
  hasTrailing<T>(value: T | undefined): value is T {
    if (value === undefined) this.#omittedAt = this.#at;
    else if (this.#omittedAt === this.#at) throw malformed('the optional field before this one must be present too');
    return value !== undefined;
  }

  /** Overwrites the first four bytes of the result. */
  setFirst(value: number): void {
    this.#view.setUint32(0, value);
  }

  /** Writes a value after its length, which has 32 bits. */
  withLength<T>(write: (writer: ByteWriter, value: T) => void, value: T): void {
    const at = this.#advance(4);
    write(this, value);
    this.#view.setUint32(at, this.#at - at - 4);
  }

  u8(value: number): void {
    if ((value & 0xff) !== value) throw outOfRange(value, 2 ** 8);
    const at = this.#advance(1);
    this.#view.setUint8(at, value);
  }

  u16(value: number): void {
    if ((value & 0xffff) !== value) throw outOfRange(value, 2 ** 16);
    const at = this.#advance(2);
    this.#view.setUint16(at, value);
  }

  u32(value: number): void {
    if (value >>> 0 !== value) throw outOfRange(value, 2 ** 32);
    const at = this.#advance(4);
    this.#view.setUint32(at, value);
  }

  u48(value: number): void {
    if (!isIn(value, 2 ** 48)) throw outOfRange(value, 2 ** 48);
    const at = this.#advance(6);
    this.#view.setUint16(at, value / 2 ** 32);
    this.#view.setUint32(at + 2, value);
  }

  /** An integer in [0, 2^53), in 8 bytes. */
  u64(value: number): void {
    if (!isIn(value, 2 ** 53)) throw outOfRange(value, 2 ** 53);
    const at = this.#advance(8);
    this.#view.setUint32(at, value / 2 ** 32);
    this.#view.setUint32(at + 4, value);
  }

  f64(value: number): void {
    const at = this.#advance(8);
    this.#view.setFloat64(at, value);
  }

  bytes(value: Uint8Array): void {
    const { length } = value;
    const at = this.#advance(length);
    const bytes = this.#bytes;
    if (length > fewBytes) bytes.set(value, at);
    else for (let index = 0; index < length; index += 1) bytes[at + index] = value[index] ?? 0;
  }

  /** `length` must be `utf8Length(value)`. */
  utf8(value: string, length: number): void {
    const at = this.#advance(length);
    writeUtf8(this.#bytes, at, value);
  }

  /** @throws WireError MALFORMED */
  printable(value: string): void {
    const at = this.#advance(value.length);
    writePrintable(this.#view, at, value);
  }

  /** Writes the bytes that the hexadecimal digits of `value` stand for. @throws WireError MALFORMED */
  hex(value: string): void {
    const at = this.#advance(value.length / 2);
    writeHex(this.#view, at, value);
  }

  /** Writes an id as 16 bytes. @throws WireError MALFORMED */
  id(ids: Ids, text: string): void {
    const at = this.#advance(16);
    ids.write(this.#view, at, text);
  }

  #advance(length: number): number {
    const at = this.#at;
    if (at + length > this.#bytes.length) this.#grow(at + length);
    this.#at = at + length;
    return at;
  }

  #grow(size: number): void {
    if (size > this.#limit) {
      throw new WireError('FRAME_TOO_LARGE', `needed at most ${this.#limit} bytes, got at least ${size}`);
    }
    const begun = this.#bytes.subarray(0, this.#at);
    // The buffer at least doubles. Otherwise a page of many long values would be copied once for each value.
    this.#renew(Math.max(size, 2 * this.#bytes.length));
    this.#bytes.set(begun);
  }

  #renew(size: number): void {
    this.#bytes = new Uint8Array(size);
    this.#view = new DataView(this.#bytes.buffer);
  }
}

function isIn(value: number, limit: number): boolean {
  return Number.isInteger(value) && value >= 0 && value < limit;
}

function outOfRange(value: number, limit: number): WireError {
  return malformed(`needed an integer from 0 to ${limit - 1}, got ${value}`);
}
