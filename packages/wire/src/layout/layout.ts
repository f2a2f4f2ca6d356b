/**
 * A layout is the single description of how a value is encoded: its writer and its reader in one object, built from
 * smaller layouts. So each format is defined once, and its definition reads like a table.
 *
 * The functions that make layouts are marked as free of side effects, so that a bundle of the client leaves out the layouts that it
 * does not use.
 */
import { ByteReader } from '../bytes/byte-reader.ts';
import { ByteWriter } from '../bytes/byte-writer.ts';
import { malformed } from '../bytes/errors.ts';
import type { FramePool } from '../bytes/frame-pool.ts';

export interface Layout<T> {
  /** The minimum size of a value in bytes. It bounds how many values the remaining input can hold. */
  readonly minSize: number;
  /** @throws WireError MALFORMED */
  readonly write: (writer: ByteWriter, value: T) => void;
  /** @throws WireError MALFORMED */
  readonly read: (reader: ByteReader) => T;
}

/** Not reentrant: layouts are pure, and never start a second result while they write the first. */
const writer = new ByteWriter();

/** Encodes `value` into a buffer of its exact size. */
export function encode<T>(layout: Layout<T>, value: T): Uint8Array<ArrayBuffer> {
  return written((to) => layout.write(to, value));
}

/** Returns the bytes that `write` writes, in memory from the pool, or else in a buffer of their exact size. */
export function written(write: (writer: ByteWriter) => void, pool?: FramePool): Uint8Array<ArrayBuffer> {
  writer.begin();
  write(writer);
  return writer.copy(pool);
}

/** Decodes the one value that fills `bytes`. Its byte fields are views of `bytes`. */
export function decode<T>(layout: Layout<T>, bytes: Uint8Array): T {
  const reader = new ByteReader(bytes);
  const value = layout.read(reader);
  checkEnd(reader);
  return value;
}

/** Refuses trailing bytes: a peer that decodes and encodes again would drop them. */
export function checkEnd(reader: ByteReader): void {
  if (reader.remaining > 0) throw malformed(`expected the end, got ${reader.remaining} more bytes`);
}
