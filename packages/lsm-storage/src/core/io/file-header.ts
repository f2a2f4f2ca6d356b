/**
 * The header of every file that the engine writes itself: magic, format version, file number and checksum. The layout
 * is the same in all versions, so any version can distinguish an unsupported format from corruption.
 *
 * See docs/formats/commit-log.md.
 */

import { ByteReader, type Place, readU32 } from '../base/byte-reader.ts';
import { ByteWriter } from '../base/byte-writer.ts';
import { crc32 } from '../base/checksum.ts';
import { CorruptionError, StorageError } from '../base/errors.ts';

export type FileKind = 'kv-log' | 'kv-run' | 'kv-val';

/** The format versions that this engine reads and writes. Every change of a format raises its version. */
export const FORMAT_VERSIONS: Readonly<Record<FileKind, number>> = { 'kv-log': 2, 'kv-run': 2, 'kv-val': 1 };
/** A run file that is only a part of its run has this version, so that earlier releases refuse it. */
export const FRAGMENT_VERSION = 3;
export const FILE_HEADER_BYTES = 24;

const MAGIC_BYTES = 6;
const NUMBER_AT = 8;
const FLAGS_AT = 16;
const CHECKED_BYTES = 20;

/** `flags` has 32 bits whose meaning depends on the kind. */
export function encodeFileHeader(
  kind: FileKind,
  fileNumber: number,
  flags = 0,
  version: number = FORMAT_VERSIONS[kind],
): Uint8Array {
  const writer = new ByteWriter(FILE_HEADER_BYTES);
  for (let i = 0; i < MAGIC_BYTES; i++) writer.u8(kind.charCodeAt(i));
  writer.u8(version & 0xff);
  writer.u8(version >>> 8);
  writer.u64(fileNumber);
  writer.u32(flags);
  writer.u32(crc32(writer.view()));
  return writer.take();
}

/** True if the first bytes could belong to a file of this kind, even a truncated or partly zeroed one. */
export function beginsAs(kind: FileKind, start: Uint8Array): boolean {
  const written = start.findLastIndex((byte) => byte !== 0) + 1;
  return start.subarray(0, Math.min(written, MAGIC_BYTES)).every((byte, i) => byte === kind.charCodeAt(i));
}

/** Reads the file number from a header without checking it. */
export function numberIn(header: Uint8Array): number {
  return readU32(header, NUMBER_AT) + readU32(header, NUMBER_AT + 4) * 2 ** 32;
}

/** True if a header matches its checksum. */
export function isWhole(header: Uint8Array): boolean {
  return (
    header.length === FILE_HEADER_BYTES && readU32(header, CHECKED_BYTES) === crc32(header.subarray(0, CHECKED_BYTES))
  );
}

/** Reads the flags of a checked header. */
export function flagsOf(header: Uint8Array): number {
  return readU32(header, FLAGS_AT);
}

/** Returns the format version. Throws a `CorruptionError`, or `UNSUPPORTED_FORMAT` for an unknown version. */
export function checkFileHeader(bytes: Uint8Array, kind: FileKind, fileNumber: number, file: string): number {
  const place: Place = { file, offset: 0 };
  const reader = new ByteReader(bytes, place);
  for (let i = 0; i < MAGIC_BYTES; i++) {
    if (reader.u8() !== kind.charCodeAt(i)) throw new CorruptionError(file, 0, `it does not begin with "${kind}"`);
  }
  const version = reader.u8() + reader.u8() * 256;
  const written = reader.u64();
  if (!isWhole(bytes)) {
    throw new CorruptionError(file, 0, 'the checksum of the file header is wrong');
  }
  const known = kind === 'kv-run' ? [FORMAT_VERSIONS[kind], FRAGMENT_VERSION] : [FORMAT_VERSIONS[kind]];
  if (!known.includes(version)) {
    const message = `${file} has format version ${version}, this engine reads version ${known.join(' or ')}`;
    throw new StorageError('UNSUPPORTED_FORMAT', message);
  }
  if (written !== fileNumber) {
    throw new CorruptionError(file, 0, `it was written as file ${written}, not ${fileNumber}`);
  }
  return version;
}
