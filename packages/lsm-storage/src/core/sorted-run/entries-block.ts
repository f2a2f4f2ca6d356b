/**
 * Reads an uncompressed block of entries. The keys share one prefix, stored once, and each entry has an offset. So a
 * lookup is one binary search that rebuilds no key, and iteration costs the same in both directions. See
 * docs/formats/sorted-run.md.
 *
 * The offsets are checked when the block is opened, and the lengths within an entry when that is read.
 */

import { ByteReader, type Place, readU32 } from '../base/byte-reader.ts';
import { viewOf } from '../base/bytes.ts';
import { CorruptionError } from '../base/errors.ts';
import type { ReusedBytes } from '../base/reused-bytes.ts';
import { MAX_KEY_BYTES } from '../entries/entry.ts';
import { hashKey } from '../entries/key-hash.ts';
import { BytesPart, type FoundEntry, type RunEntry, type ValuePointer } from '../entries/versioned-entry.ts';
import { HashIndex } from './hash-index.ts';
import { headOf, headsBelow } from './key-heads.ts';

export const FLAG_TOMBSTONE = 1;
export const FLAG_SEPARATE = 2;
export const FLAG_DEADLINE = 4;
export const FLAG_META = 8;
const ALL_FLAGS = 15;

/** Set in the count of a block whose offsets take four bytes each instead of two. */
export const WIDE_FLAG: number = 2 ** 31;

const COUNT_BYTES = 4;
const DEADLINE_BYTES = 6;
const U32 = 2 ** 32;
const NO_BYTES: Uint8Array = new Uint8Array(0);

/** A block gets its table of key heads after this many lookups, because building the table costs more than a few searches. */
const LOOKUPS_BEFORE_TABLE = 8;
/** A block gets its hash index after this many lookups. Building the index takes as long as it saves in about fifty searches. */
const LOOKUPS_BEFORE_INDEX = 32;

/** A scratch buffer for the key being hashed. */
const hashed: Uint8Array = new Uint8Array(MAX_KEY_BYTES);

/** The memory overhead of a block's objects, excluding its bytes and offsets. */
export const OVERHEAD_BYTES = 256;

export class EntriesBlock {
  /** The buffer behind this block, which may be recycled once the block is no longer needed. `undefined` if it must not be recycled. */
  memory: Uint8Array | undefined;
  #raw: Uint8Array;
  #place: Place;
  #count = 0;
  #prefixStart = 0;
  #prefixLength = 0;
  /** The start of the offsets, which is the end of the entries. */
  #end = 0;
  #wide = false;
  /**
   * Holds each key's head (its first bytes after the prefix, as a number), then each entry's offset, then the end of the last entry. It
   * is one array because each array costs a lookup two more CPU cache misses. It is built only after several lookups.
   */
  #table: Int32Array | undefined;
  #lookups = 0;
  #index: HashIndex | undefined;
  /** The offset of the next field of the entry being read. */
  #at = 0;

  /** Takes ownership of `raw` and `memory`. `place` is for error messages. */
  constructor(raw: Uint8Array, place: Place, memory?: Uint8Array) {
    this.memory = memory;
    this.#raw = raw;
    this.#place = place;
    this.#open();
  }

  /** Reuses this object for another block, which saves an allocation for blocks that are read only once. */
  become(raw: Uint8Array, place: Place, memory?: Uint8Array): void {
    this.memory = memory;
    this.#raw = raw;
    this.#place = place;
    this.#table = undefined;
    this.#lookups = 0;
    this.#index = undefined;
    this.#open();
  }

  get count(): number {
    return this.#count;
  }

  /** The memory that the block takes once its table and index are built, including its bytes. */
  get bytes(): number {
    const search = (2 * this.#count + 1) * Int32Array.BYTES_PER_ELEMENT + HashIndex.bytesFor(this.#count);
    return (this.memory ?? this.#raw).length + search + OVERHEAD_BYTES;
  }

  /** Returns the index of the entry with this key, or -1 if the block lacks the key. `hash` must be the key's {@link hashKey}. */
  find(key: Uint8Array, hash: number): number {
    if (this.#comparePrefix(key) !== 0) return -1;
    if (this.#index !== undefined) return this.#findIn(this.#index, key, hash);
    if (++this.#lookups >= LOOKUPS_BEFORE_INDEX && HashIndex.isWorthwhile(this.#count)) this.#index = this.#makeIndex();
    const index = this.#lowerBound(key);
    return index < this.#count && this.#compareSuffix(index, key) === 0 ? index : -1;
  }

  /** Returns the index of the first entry whose key is at least `key`, or `count` if all keys are smaller. */
  lowerBound(key: Uint8Array): number {
    this.#lookups++;
    const order = this.#comparePrefix(key);
    if (order !== 0) return order < 0 ? this.#count : 0;
    return this.#lowerBound(key);
  }

  /** Compares an entry's key with another key. Negative if the entry's is smaller. */
  compareKeyAt(index: number, key: Uint8Array): number {
    return this.#comparePrefix(key) || this.#compareSuffix(index, key);
  }

  /** Returns a copy of a key, in reused memory if that is given. */
  keyAt(index: number, memory?: ReusedBytes): Uint8Array {
    const end = this.#suffixEnd(index);
    const start = this.#at;
    const prefix = this.#prefixLength;
    const length = prefix + end - start;
    if (length > MAX_KEY_BYTES) this.#malformed('a key has an impossible length');
    const raw = this.#raw;
    const key = memory === undefined ? new Uint8Array(length) : memory.take(length);
    for (let i = 0; i < prefix; i++) key[i] = raw[this.#prefixStart + i] as number;
    for (let i = prefix; i < length; i++) key[i] = raw[start + i - prefix] as number;
    return key;
  }

  /** Decodes an entry for a lookup. Its value is a range of the block, or a pointer into a value file. */
  foundAt(index: number, key: Uint8Array): FoundEntry {
    return this.#entry(index, key, true);
  }

  /** Decodes an entry whose meta and value are views of the block. Pass `key` if it is already known. */
  entryAt(index: number, key: Uint8Array = this.keyAt(index)): RunEntry {
    return this.#entry(index, key, false) as RunEntry;
  }

  #open(): void {
    const { length } = this.#raw;
    const trailer = length < COUNT_BYTES ? 0 : readU32(this.#raw, length - COUNT_BYTES);
    const wide = trailer >= WIDE_FLAG;
    const count = wide ? trailer - WIDE_FLAG : trailer;
    const end = length - COUNT_BYTES - count * (wide ? 4 : 2);
    if (count === 0 || end <= 0) this.#malformed('a block of entries has no room for its offsets');
    this.#count = count;
    this.#end = end;
    this.#wide = wide;
    this.#at = 0;
    this.#prefixLength = this.#varint(end);
    this.#prefixStart = this.#at;
    if (this.#prefixLength > MAX_KEY_BYTES) this.#malformed('a block has an impossible prefix');
    this.#checkOffsets(this.#prefixStart + this.#prefixLength);
  }

  #entry(index: number, key: Uint8Array, isFound: boolean): FoundEntry {
    const flags = this.#raw[this.#offset(index)] as number;
    const end = this.#offset(index + 1);
    this.#at = this.#suffixEnd(index);
    if (flags > ALL_FLAGS) this.#malformed(`an entry has unknown flags ${flags}`);
    const meta = (flags & FLAG_META) === 0 ? NO_BYTES : this.#bytes(this.#byte(end), end);
    const deadline = (flags & FLAG_DEADLINE) === 0 ? 0 : this.#deadline(end);
    let value: FoundEntry['value'];
    if ((flags & FLAG_SEPARATE) !== 0) {
      value = this.#pointer(end);
    } else if ((flags & FLAG_TOMBSTONE) === 0) {
      const length = this.#varint(end);
      value = isFound ? new BytesPart(this.#raw, this.#pass(length, end), this.#at) : this.#bytes(length, end);
    }
    if (this.#at !== end) this.#malformed('an entry does not end where the next one begins');
    return { key, meta, deadline, value };
  }

  /** Finds an entry through the hash index. Only suffixes are compared, so `key` must begin with the block's prefix. */
  #findIn(index: HashIndex, key: Uint8Array, hash: number): number {
    for (let slot = index.next(hash); slot >= 0; slot = index.next(hash, slot + 1)) {
      const found = index.indexAt(slot);
      if (this.#compareSuffix(found, key) === 0) return found;
    }
    return -1;
  }

  #makeIndex(): HashIndex {
    const raw = this.#raw;
    const prefix = this.#prefixLength;
    for (let i = 0; i < prefix; i++) hashed[i] = raw[this.#prefixStart + i] as number;
    const index = new HashIndex(this.#count);
    for (let entry = 0; entry < this.#count; entry++) {
      const end = this.#suffixEnd(entry);
      const start = this.#at;
      const length = prefix + end - start;
      if (length > MAX_KEY_BYTES) this.#malformed('a key has an impossible length');
      for (let i = start; i < end; i++) hashed[prefix + i - start] = raw[i] as number;
      index.add(hashKey(hashed, length), entry);
    }
    return index;
  }

  /** Finds the first entry that is not below `key`. Only suffixes are compared, so `key` must begin with the block's prefix. */
  #lowerBound(key: Uint8Array): number {
    let low = 0;
    let high = this.#count;
    if (this.#lookups > LOOKUPS_BEFORE_TABLE) {
      const heads = (this.#table ??= this.#makeTable());
      const head = headOf(key, this.#prefixLength, key.length);
      low = headsBelow(heads, 0, high, head);
      if (low === high || heads[low] !== head || this.#compareSuffix(low, key) >= 0) return low;
      low++;
    }
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#compareSuffix(middle, key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #makeTable(): Int32Array {
    const count = this.#count;
    const table = new Int32Array(2 * count + 1);
    for (let i = 0; i < count; i++) {
      const end = this.#suffixEnd(i);
      table[i] = headOf(this.#raw, this.#at, end);
      table[count + i] = this.#offset(i);
    }
    table[2 * count] = this.#end;
    return table;
  }

  /** Returns a negative number if all keys with the block's prefix are below `key`, a positive one if all are above, and 0 otherwise. */
  #comparePrefix(key: Uint8Array): number {
    const raw = this.#raw;
    const start = this.#prefixStart;
    const length = this.#prefixLength;
    const shared = length < key.length ? length : key.length;
    for (let i = 0; i < shared; i++) {
      const difference = (raw[start + i] as number) - (key[i] as number);
      if (difference !== 0) return difference;
    }
    return shared < length ? 1 : 0;
  }

  /** Compares an entry's key with `key`. It skips the block's prefix, so `key` must begin with that prefix. */
  #compareSuffix(index: number, key: Uint8Array): number {
    const end = this.#suffixEnd(index);
    const start = this.#at;
    const raw = this.#raw;
    const prefix = this.#prefixLength;
    const length = end - start;
    const rest = key.length - prefix;
    const shared = length < rest ? length : rest;
    for (let i = 0; i < shared; i++) {
      const difference = (raw[start + i] as number) - (key[prefix + i] as number);
      if (difference !== 0) return difference;
    }
    return length - rest;
  }

  /** Returns the end of an entry's key suffix, and sets `#at` to its start. */
  #suffixEnd(index: number): number {
    const entryEnd = this.#offset(index + 1);
    this.#at = this.#offset(index) + 1;
    const length = this.#varint(entryEnd);
    const end = this.#at + length;
    return end <= entryEnd ? end : this.#malformed('a key runs past its entry');
  }

  /** Returns the start of an entry, or the end of the last one for the index `count`. */
  #offset(index: number): number {
    if (this.#table !== undefined) return this.#table[this.#count + index] as number;
    if (index === this.#count) return this.#end;
    const raw = this.#raw;
    if (this.#wide) return readU32(raw, this.#end + 4 * index);
    const at = this.#end + 2 * index;
    return (raw[at] as number) | ((raw[at + 1] as number) << 8);
  }

  #checkOffsets(start: number): void {
    const raw = this.#raw;
    const wide = this.#wide;
    const end = raw.length - COUNT_BYTES;
    let last = start - 1;
    for (let at = this.#end; at < end; at += wide ? 4 : 2) {
      const offset = wide ? readU32(raw, at) : (raw[at] as number) | ((raw[at + 1] as number) << 8);
      if (offset <= last) this.#malformed('the offsets of the entries do not ascend');
      last = offset;
    }
    if (this.#offset(0) !== start || last >= this.#end) this.#malformed('entries lie outside their block');
  }

  #byte(end: number): number {
    if (this.#at >= end) this.#malformed('an entry is too short');
    return this.#raw[this.#at++] as number;
  }

  #varint(end: number): number {
    const byte = this.#raw[this.#at] as number;
    if (byte < 0x80 && this.#at < end) {
      this.#at++;
      return byte;
    }
    const reader = new ByteReader(this.#raw, this.#place, this.#at, end);
    const value = reader.varint();
    this.#at = reader.position;
    return value;
  }

  #bytes(length: number, end: number): Uint8Array {
    const start = this.#pass(length, end);
    return viewOf(this.#raw, start, this.#at);
  }

  /** Skips `length` bytes and returns their start. */
  #pass(length: number, end: number): number {
    const start = this.#at;
    if (length > end - start) this.#malformed(`${length} bytes were needed, ${end - start} are left`);
    this.#at = start + length;
    return start;
  }

  #deadline(end: number): number {
    const start = this.#at;
    if (start + DEADLINE_BYTES > end) this.#malformed('an entry ends within its deadline');
    this.#at = start + DEADLINE_BYTES;
    const raw = this.#raw;
    return readU32(raw, start) + U32 * ((raw[start + 4] as number) | ((raw[start + 5] as number) << 8));
  }

  #pointer(end: number): ValuePointer {
    const file = this.#varint(end);
    const position = this.#varint(end);
    const storedLength = this.#varint(end);
    return { file, position, storedLength, rawLength: this.#varint(end) };
  }

  #malformed(what: string): never {
    throw new CorruptionError(this.#place.file, this.#place.offset, what);
  }
}
