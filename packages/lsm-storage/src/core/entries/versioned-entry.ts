/**
 * The internal entry types that memtables, runs and merges exchange. Their bytes may be views of the engine's memory.
 */

import { copyBytes, copyRange } from '../base/bytes.ts';
import type { MaybePromise } from '../base/maybe-promise.ts';

/** The location of a block in its file. `storedLength` excludes the block header. */
export interface BlockPointer {
  readonly position: number;
  readonly storedLength: number;
}

/** The location of a value, which has its own block in a value file. `rawLength` is its uncompressed length. */
export interface ValuePointer extends BlockPointer {
  readonly file: number;
  readonly rawLength: number;
}

/**
 * A value in the stored form of value files. A value that was compressed when it was written has this form in the log
 * and the memtable too. A relocated value keeps it.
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
  /** The caller's metadata, which is empty if none was given. */
  readonly meta: Uint8Array;
  /** The expiry time in milliseconds since 1970, or 0 for no deadline. */
  readonly deadline: number;
  /** The value, a pointer to it, or `undefined` for a tombstone. */
  readonly value: Uint8Array | PackedValue | ValuePointer | undefined;
}

/** A range of `bytes`, which is cheaper than a view. The reader must copy it before the memory is reused. */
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

/** The result of a lookup. */
export interface FoundEntry extends Omit<VersionedEntry, 'value'> {
  readonly value: VersionedEntry['value'] | BytesPart;
}

/**
 * Copies an entry out of the cache's memory, which later lookups may overwrite. A promise is returned unchanged,
 * because it already resolves to a copy.
 */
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
  /** Exclusive, or `undefined` for no end. */
  readonly to: Uint8Array | undefined;
}

export interface BoundedRange {
  readonly gte: Uint8Array;
  readonly lt: Uint8Array;
}

/** The contents of a block as stored, possibly compressed. */
export interface StoredBytes {
  readonly bytes: Uint8Array;
  readonly codec: number;
}

/** A cursor starts at the first key beyond `key` in its direction, or at `key` itself if `inclusive`. */
export interface CursorStart {
  readonly key: Uint8Array | undefined;
  readonly inclusive: boolean;
  readonly reverse: boolean;
  /** If true, the block in which a run's cursor starts is cached like the block of a lookup. */
  readonly caches?: boolean;
  /** If true, a run's cursor reuses key buffers: each key is overwritten two steps later. */
  readonly lends?: boolean;
}
