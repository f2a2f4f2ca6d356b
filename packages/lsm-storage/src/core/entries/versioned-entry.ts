/** An entry as memtables, runs and the merges of them hand it on: its bytes may be views of the engine's memory. */

import { copyBytes, copyRange } from '../base/bytes.ts';
import type { MaybePromise } from '../base/maybe-promise.ts';

/** Where a block lies in its file; `storedLength` is without the block's header. */
export interface BlockPointer {
  readonly position: number;
  readonly storedLength: number;
}

/** A value in a block of its own in a value file; `rawLength` is the value's length. */
export interface ValuePointer extends BlockPointer {
  readonly file: number;
  readonly rawLength: number;
}

/**
 * A value in the form that value files store. A value that was compressed on its way in is logged and kept in memory in
 * this form too, and one that moves to another value file keeps it.
 */
export class PackedValue implements StoredBytes {
  readonly bytes: Uint8Array;
  readonly codec: number;
  readonly rawLength: number;

  constructor(bytes: Uint8Array, codec: number, rawLength: number) {
    this.bytes = bytes;
    this.codec = codec;
    this.rawLength = rawLength;
  }
}

export interface VersionedEntry {
  readonly key: Uint8Array;
  /** Empty when none was given. */
  readonly meta: Uint8Array;
  /** Milliseconds since 1970; 0: none. */
  readonly deadline: number;
  /** The value, or where it lies, or `undefined` for a tombstone. */
  readonly value: Uint8Array | PackedValue | ValuePointer | undefined;
}

/** A part of `bytes`, without a view of it: the reader copies it before anything else is read into the same memory. */
export class BytesPart {
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;

  constructor(bytes: Uint8Array, start: number, end: number) {
    this.bytes = bytes;
    this.start = start;
    this.end = end;
  }
}

/** What a lookup found. */
export interface FoundEntry extends Omit<VersionedEntry, 'value'> {
  readonly value: VersionedEntry['value'] | BytesPart;
}

/** Copies what an entry of a run has in the cache, so that it outlasts other lookups. A promise brings such a copy already. */
export function detached(entry: MaybePromise<FoundEntry | undefined>): MaybePromise<FoundEntry | undefined> {
  if (entry === undefined || entry instanceof Promise) return entry;
  const { key, meta, deadline, value } = entry;
  const own = value instanceof BytesPart ? copyRange(value.bytes, value.start, value.end) : value;
  return { key, meta: copyBytes(meta), deadline, value: own };
}

/** An entry of a run: values are inline, or in a value file. */
export interface RunEntry extends VersionedEntry {
  readonly value: Uint8Array | ValuePointer | undefined;
}

/** Deletes every older entry with `from <= key < to`. */
export interface KeyRange {
  readonly from: Uint8Array;
  /** Exclusive; `undefined`: no end. */
  readonly to: Uint8Array | undefined;
}

/** What a block stores of its raw bytes. */
export interface StoredBytes {
  readonly bytes: Uint8Array;
  readonly codec: number;
}

/** Where a cursor begins: at the first key beyond `key` in its direction, or at `key` itself if `inclusive`. */
export interface CursorStart {
  readonly key: Uint8Array | undefined;
  readonly inclusive: boolean;
  readonly reverse: boolean;
}
