/**
 * Reads big-endian fields. Every read is checked against the remaining length, and a short input throws a WireError.
 */
import { malformed, type WireError } from './errors.ts';
import { hexOf } from './hex.ts';
import type { Ids } from './ids.ts';
import { readPrintable } from './printable.ts';
import { readUtf8 } from './utf8.ts';
import { wordAt } from './word-at.ts';

const float = new DataView(new ArrayBuffer(8));

export class ByteReader {
  /** Reads without a `DataView`, because creating one takes longer than reading a small message. */
  #bytes: Uint8Array;
  #at: number;
  #end: number;

  /** Borrows `bytes`: {@link bytes} returns views of them. Reading starts at `offset`. */
  constructor(bytes: Uint8Array, offset: number = 0) {
    this.#bytes = bytes;
    this.#at = offset;
    this.#end = bytes.length;
  }

  /** Restarts on other bytes, so that the frames of a chunk can share one reader. */
  open(bytes: Uint8Array, start: number, end: number): void {
    this.#bytes = bytes;
    this.#at = start;
    this.#end = end;
  }

  get remaining(): number {
    return this.#end - this.#at;
  }

  /** Rewinds to the position at which `remaining` had this value. */
  backTo(remaining: number): void {
    this.#at = this.#end - remaining;
  }

  u8(): number {
    const at = this.#at;
    if (at + 1 > this.#end) throw this.#tooShort(1);
    this.#at = at + 1;
    return this.#bytes[at] as number;
  }

  u16(): number {
    const at = this.#at;
    if (at + 2 > this.#end) throw this.#tooShort(2);
    this.#at = at + 2;
    return ((this.#bytes[at] as number) << 8) | (this.#bytes[at + 1] as number);
  }

  u32(): number {
    const at = this.#at;
    if (at + 4 > this.#end) throw this.#tooShort(4);
    this.#at = at + 4;
    return wordAt(this.#bytes, at) >>> 0;
  }

  u48(): number {
    return this.u16() * 2 ** 32 + this.u32();
  }

  /** @throws WireError MALFORMED also for integers that a double cannot hold exactly, from 2^53 on. */
  u64(): number {
    const high = this.u32();
    const low = this.u32();
    // V8 may store the sum as a double, and an object that holds a double has a different shape from one that holds a
    // small integer.
    if (high === 0) return low;
    if (high > 0x1fffff) throw malformed('needed an integer below 2^53, got a larger one');
    return high * 2 ** 32 + low;
  }

  f64(): number {
    const at = this.#advance(8);
    float.setInt32(0, wordAt(this.#bytes, at));
    float.setInt32(4, wordAt(this.#bytes, at + 4));
    return float.getFloat64(0);
  }

  /** Returns a view, not a copy. */
  bytes(length: number): Uint8Array {
    const at = this.#at;
    if (at + length > this.#end) throw this.#tooShort(length);
    this.#at = at + length;
    return new Uint8Array(this.#bytes.buffer, this.#bytes.byteOffset + at, length);
  }

  /** Reads a value that fills the next `length` bytes. `read` sees their end as the end of the input. */
  within<T>(read: (reader: ByteReader) => T, length: number): T {
    const end = this.#end;
    if (this.#at + length > end) throw this.#tooShort(length);
    this.#end = this.#at + length;
    try {
      const value = read(this);
      if (this.remaining > 0) throw malformed(`expected the end, got ${this.remaining} more bytes`);
      return value;
    } finally {
      this.#end = end;
    }
  }

  skip(length: number): void {
    this.#advance(length);
  }

  utf8(length: number): string {
    return readUtf8(this.bytes(length));
  }

  printable(length: number): string {
    const at = this.#advance(length);
    return readPrintable(this.#bytes, at, length);
  }

  /** Reads `length` bytes as hexadecimal digits. */
  hex(length: number): string {
    const at = this.#advance(length);
    return hexOf(this.#bytes, at, length);
  }

  /** Reads an id of 16 bytes as text. */
  id(ids: Ids): string {
    const at = this.#advance(16);
    const bytes = this.#bytes;
    return ids.read(wordAt(bytes, at), wordAt(bytes, at + 4), wordAt(bytes, at + 8), wordAt(bytes, at + 12));
  }

  #advance(length: number): number {
    const at = this.#at;
    if (at + length > this.#end) throw this.#tooShort(length);
    this.#at = at + length;
    return at;
  }

  #tooShort(length: number): WireError {
    return malformed(`needed ${length} more bytes, got ${this.remaining}`);
  }
}
