/**
 * A block is the unit of reading and checksumming in a block file. It describes itself, so a file can be read without
 * an index.
 *
 * The checksum covers the stored bytes. So corruption is found before decompression, and a block can be copied to
 * another file, with a new checksum, without decompressing it. See docs/formats/sorted-run.md.
 */

import { type Place, readU32 } from '../base/byte-reader.ts';
import { ownedBytes, ownedCopy, viewOf } from '../base/bytes.ts';
import { checksumAfterFirstWord, checksumAt, crc32 } from '../base/checksum.ts';
import { CorruptionError, StorageError } from '../base/errors.ts';
import { MAX_KEY_BYTES, MAX_VALUE_BYTES } from '../entries/entry.ts';
import type { BlockPointer, StoredBytes } from '../entries/versioned-entry.ts';
import type { Codec } from '../ports/codec.ts';

export const BLOCK_HEADER_BYTES = 16;

/** The offsets of the header fields. */
const AT = { checksum: 0, kind: 4, codec: 5, storedLength: 8, rawLength: 12 } as const;

/** The maximum raw size of a block: the largest value, or a block of entries that ends with the largest entry. */
export const MAX_RAW_BYTES: number = MAX_VALUE_BYTES + 4 * MAX_KEY_BYTES;

export type BlockKind = 'entries' | 'value' | 'ranges' | 'window';

const KINDS: readonly (BlockKind | undefined)[] = [undefined, 'entries', 'value', 'ranges', 'window'];

/** The size of a block, including its header. */
export function wholeBytes(pointer: BlockPointer): number {
  return BLOCK_HEADER_BYTES + pointer.storedLength;
}

/** True if compression saves at least an eighth. Less does not pay for decompressing on every read. */
export function worthStoring(compressedLength: number, rawLength: number): boolean {
  return compressedLength <= rawLength - rawLength / 8;
}

/** The first four bytes of a Zstandard frame (RFC 8878, section 3.1.1). */
const ZSTD_MAGIC = 0xfd2fb528;

/** True if the caller has already compressed the value, as cluster nodes do. Compressing it again would waste time. */
export function isCompressed(value: Uint8Array): boolean {
  return value.length >= 4 && readU32(value, 0) === ZSTD_MAGIC;
}

/** Compresses the bytes if that is worthwhile. The result is valid until the codec compresses again. */
export function storedBytes(raw: Uint8Array, codec: Codec): StoredBytes {
  if (codec.id === 0 || isCompressed(raw)) return { bytes: raw, codec: 0 };
  const compressed = codec.compress(raw);
  return worthStoring(compressed.length, raw.length)
    ? { bytes: compressed, codec: codec.id }
    : { bytes: raw, codec: 0 };
}

const header: Uint8Array = new Uint8Array(BLOCK_HEADER_BYTES);
const headerView: DataView = new DataView(header.buffer);
const checkedHeader: Uint8Array = header.subarray(AT.kind);

/** Encodes the header of a block for this file and position. The result is valid until the next call. */
export function blockHeader(
  kind: BlockKind,
  stored: StoredBytes,
  rawLength: number,
  file: number,
  position: number,
): Uint8Array {
  header[AT.kind] = KINDS.indexOf(kind);
  header[AT.codec] = stored.codec;
  headerView.setUint32(AT.storedLength, stored.bytes.length, true);
  headerView.setUint32(AT.rawLength, rawLength, true);
  headerView.setUint32(AT.checksum, crc32(stored.bytes, checksumAt(file, position, checkedHeader)), true);
  return header;
}

/** Throws a `CorruptionError` unless the block has the right length and checksum for its file and position. */
export function checkBlock(block: Uint8Array, pointer: BlockPointer, number: number, file: string): void {
  const { position, storedLength } = pointer;
  if (block.length !== BLOCK_HEADER_BYTES + storedLength) {
    throw new CorruptionError(file, position, `the file ends within a block of ${storedLength} bytes`);
  }
  if (readU32(block, AT.checksum) !== checksumAfterFirstWord(number, position, block)) {
    throw new CorruptionError(file, position, 'a block does not match its checksum');
  }
  if (storedLengthOf(block) !== storedLength || rawLengthOf(block) > MAX_RAW_BYTES) {
    throw new CorruptionError(file, position, 'the length of a block differs from its pointer, or exceeds the limit');
  }
}

/** The kind of a checked block, or `undefined` if this version does not know it. */
export function kindOf(block: Uint8Array): BlockKind | undefined {
  return KINDS[block[AT.kind] as number];
}

/** The stored length that the header of a block declares. */
export function storedLengthOf(block: Uint8Array): number {
  return readU32(block, AT.storedLength);
}

/** True if a checked block is not compressed. */
export function isPlain(block: Uint8Array): boolean {
  return block[AT.codec] === 0;
}

/** The raw length that a checked block declares. */
export function rawLengthOf(block: Uint8Array): number {
  return readU32(block, AT.rawLength);
}

/** Writes the header of an uncompressed value block that stays in memory and so needs no checksum. */
export function beginPlainValue(block: Uint8Array, rawLength: number): void {
  headerView.setUint32(AT.checksum, 0);
  header[AT.kind] = KINDS.indexOf('value');
  header[AT.codec] = 0;
  headerView.setUint32(AT.storedLength, rawLength, true);
  headerView.setUint32(AT.rawLength, rawLength, true);
  block.set(header);
}

/** Returns the possibly compressed contents of a verified block, with their codec. `bytes` defaults to everything after the header. */
export function storedBytesOf(
  block: Uint8Array,
  bytes: Uint8Array = viewOf(block, BLOCK_HEADER_BYTES, block.length),
): StoredBytes {
  return { bytes, codec: block[AT.codec] as number };
}

/** Returns the raw bytes of a checked block: a new buffer if it is compressed, otherwise a view of it. */
export function openBlock(block: Uint8Array, codec: Codec, place: Place): Uint8Array {
  const stored = storedBytesOf(block);
  const rawLength = rawLengthOf(block);
  if (stored.codec === 0) return withLength(stored.bytes, rawLength, place);
  return decompress(stored, new Uint8Array(rawLength), codec, place);
}

/** Copies or decompresses the raw bytes of a checked block into `raw`, which has their length. */
export function openBlockInto(raw: Uint8Array, stored: StoredBytes, codec: Codec, place: Place): void {
  if (stored.codec === 0) raw.set(withLength(stored.bytes, raw.length, place));
  else decompress(stored, raw, codec, place);
}

/** Decompresses or copies a verified value into new memory, which the application may keep. */
export function openValue(stored: StoredBytes, rawLength: number, codec: Codec, place: Place): Uint8Array {
  if (stored.codec === 0) return ownedCopy(withLength(stored.bytes, rawLength, place));
  return decompress(stored, ownedBytes(rawLength), codec, place);
}

function decompress(stored: StoredBytes, raw: Uint8Array, codec: Codec, place: Place): Uint8Array {
  if (stored.codec !== codec.id) {
    const found = `${place.file} holds blocks of codec ${stored.codec}`;
    throw new StorageError('UNSUPPORTED_FORMAT', `${found}, this engine was opened with codec ${codec.id}`);
  }
  let length: number;
  try {
    length = codec.decompress(stored.bytes, raw);
  } catch (cause) {
    throw new CorruptionError(place.file, place.offset, 'a block cannot be decompressed', { cause });
  }
  if (length === raw.length) return raw;
  throw new CorruptionError(place.file, place.offset, `a block should have ${raw.length} bytes, but has ${length}`);
}

function withLength(raw: Uint8Array, length: number, place: Place): Uint8Array {
  if (raw.length === length) return raw;
  throw new CorruptionError(place.file, place.offset, `a block should have ${length} bytes, but has ${raw.length}`);
}
