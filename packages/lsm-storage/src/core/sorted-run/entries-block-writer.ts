/** Collects the entries of a block and encodes them when it is full, because only then is their common prefix known. */

import { ByteWriter } from '../base/byte-writer.ts';
import { sharedPrefixLength } from '../base/bytes.ts';
import type { RunEntry } from '../entries/versioned-entry.ts';
import { FLAG_DEADLINE, FLAG_META, FLAG_SEPARATE, FLAG_TOMBSTONE, WIDE_FLAG } from './entries-block.ts';

const NARROW_LIMIT = 2 ** 16;

/** The approximate overhead of an entry: flags, lengths and offset. */
const ENTRY_BYTES = 6;
const POINTER_BYTES = 16;

export class EntriesBlockWriter {
  readonly #writer: ByteWriter = new ByteWriter();
  readonly #entries: RunEntry[] = [];
  #prefixLength = 0;
  /** The size of all entries without prefix compression. */
  #bytes = 0;
  /** The total size, without prefix compression, and the number of the entries whose values are stored in the block itself. */
  #inlineBytes = 0;
  #inlineCount = 0;

  get count(): number {
    return this.#entries.length;
  }

  /** The current raw size of the block, to within a few bytes per entry. */
  get bytes(): number {
    return this.#bytes - this.#prefixLength * Math.max(0, this.count - 1);
  }

  /**
   * True if the entries with inline values reach `inlineBytes`, or all entries reach `bytes`, which may be larger. A
   * lookup reads a whole block for one entry, which favours small blocks. But entries with value pointers are small and
   * nearly always cached, and larger blocks of them compress and search better. The common prefix does not count: a long
   * one would fill each block with its first key, and the index would repeat it for every key.
   */
  isFull(inlineBytes: number, bytes: number): boolean {
    const inline = this.#inlineBytes - this.#prefixLength * this.#inlineCount;
    return inline >= inlineBytes || this.bytes - this.#prefixLength >= bytes;
  }

  /** True if this key shortens the common prefix so much that the other entries grow by more than `bytes`. */
  isInflatedBy(key: Uint8Array, bytes: number): boolean {
    const repeats = this.count - 1;
    if (repeats <= 0 || this.#prefixLength * repeats <= bytes) return false;
    return (this.#prefixLength - sharedPrefixLength(this.firstKey as Uint8Array, key)) * repeats > bytes;
  }

  get firstKey(): Uint8Array | undefined {
    return this.#entries[0]?.key;
  }

  get lastKey(): Uint8Array | undefined {
    return this.#entries.at(-1)?.key;
  }

  /** Keys must be added in strictly ascending order. The entry is not copied, so it must not change before the block is finished. */
  add(entry: RunEntry): void {
    const { key, meta, value } = entry;
    const first = this.#entries[0]?.key;
    // Keys ascend, so the common prefix of the first and the newest key is common to all.
    this.#prefixLength =
      first === undefined ? key.length : Math.min(this.#prefixLength, sharedPrefixLength(first, key));
    this.#entries.push(entry);
    const content = value === undefined ? 0 : value instanceof Uint8Array ? value.length : POINTER_BYTES;
    const bytes = ENTRY_BYTES + key.length + meta.length + content;
    this.#bytes += bytes;
    if (!(value instanceof Uint8Array)) return;
    this.#inlineBytes += bytes;
    this.#inlineCount++;
  }

  /** Returns the raw bytes and resets the writer. They are valid until the next block is finished. */
  finish(): Uint8Array {
    const writer = this.#writer;
    const offsets = new Array<number>(this.count);
    const prefix = this.#prefixLength;
    writer.clear();
    writer.varint(prefix);
    writer.bytes((this.firstKey as Uint8Array).subarray(0, prefix));
    for (let i = 0; i < offsets.length; i++) {
      offsets[i] = writer.length;
      this.#write(this.#entries[i] as RunEntry);
    }
    this.#writeOffsets(offsets);
    this.#entries.length = 0;
    this.#bytes = 0;
    this.#inlineBytes = 0;
    this.#inlineCount = 0;
    return writer.view();
  }

  #writeOffsets(offsets: readonly number[]): void {
    const writer = this.#writer;
    const wide = writer.length > NARROW_LIMIT;
    for (const offset of offsets) {
      if (wide) writer.u32(offset);
      else writer.u16(offset);
    }
    writer.u32(wide ? offsets.length + WIDE_FLAG : offsets.length);
  }

  #write({ key, meta, deadline, value }: RunEntry): void {
    const writer = this.#writer;
    const separate = value !== undefined && !(value instanceof Uint8Array);
    writer.u8(
      (value === undefined ? FLAG_TOMBSTONE : 0) |
        (separate ? FLAG_SEPARATE : 0) |
        (deadline === 0 ? 0 : FLAG_DEADLINE) |
        (meta.length === 0 ? 0 : FLAG_META),
    );
    writer.varint(key.length - this.#prefixLength);
    writer.bytesFrom(key, this.#prefixLength);
    if (meta.length > 0) {
      writer.u8(meta.length);
      writer.bytes(meta);
    }
    if (deadline !== 0) writer.u48(deadline);
    if (value === undefined) return;
    if (value instanceof Uint8Array) {
      writer.varint(value.length);
      writer.bytes(value);
    } else {
      writer.varint(value.file);
      writer.varint(value.position);
      writer.varint(value.storedLength);
      writer.varint(value.rawLength);
    }
  }
}
