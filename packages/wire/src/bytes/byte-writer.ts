/** Writes big-endian fields into memory that grows with them and is used again for the next result. */
import { malformed, WireError } from '../errors.ts';
import type { FramePool } from '../frame-pool.ts';
import { writeHex } from './hex.ts';
import type { Ids } from './ids.ts';
import { writePrintable } from './printable.ts';
import { writeUtf8 } from './utf8.ts';

/**
 * Memory that is kept for the next result. A page of a copy that moves fits into it. The operating system provides only the part that was
 * ever written.
 */
const keptBytes = 1280 * 1024;
/** Room behind a long field, so that the fields after it do not move it once more. */
const slackBytes = 4 * 1024;
/** A call of `set` costs more than a loop over so few bytes. */
const fewBytes = 48;

export class ByteWriter {
  #bytes = new Uint8Array(keptBytes);
  #view = new DataView(this.#bytes.buffer);
  /** How long the result is. */
  #at = 0;
  #limit = Number.POSITIVE_INFINITY;

  get length(): number {
    return this.#at;
  }

  /** The result, in memory of the pool, or else in a buffer of its exact size. */
  copy(pool?: FramePool): Uint8Array<ArrayBuffer> {
    if (pool === undefined) return this.#bytes.slice(0, this.#at);
    const copy = pool.take(this.#at);
    copy.set(new Uint8Array(this.#view.buffer, 0, this.#at));
    return copy;
  }

  /** Begins the result anew. What would be longer than `limit` is refused before there is room for it. */
  begin(limit: number = Number.POSITIVE_INFINITY): void {
    if (this.#bytes.length > keptBytes) this.#renew(keptBytes);
    this.#at = 0;
    this.#limit = limit;
  }

  /** Forgets what the result has behind its first `length` bytes. */
  backTo(length: number): void {
    this.#at = length;
  }

  /** Writes the first four bytes of the result, once they are known. */
  setFirst(value: number): void {
    this.#view.setUint32(0, value);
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

  /** `length` is what `utf8Length(value)` said. */
  utf8(value: string, length: number): void {
    const at = this.#advance(length);
    writeUtf8(this.#bytes, at, value);
  }

  /** @throws WireError MALFORMED */
  printable(value: string): void {
    const at = this.#advance(value.length);
    writePrintable(this.#view, at, value);
  }

  /** The bytes that the digits of `value` stand for. @throws WireError MALFORMED */
  hex(value: string): void {
    const at = this.#advance(value.length / 2);
    writeHex(this.#view, at, value);
  }

  /** The 16 bytes of an id. @throws WireError MALFORMED */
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
    // At least doubled: else a page of many long values would be moved once for each of them.
    this.#renew(Math.max(size + slackBytes, 2 * this.#bytes.length));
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
