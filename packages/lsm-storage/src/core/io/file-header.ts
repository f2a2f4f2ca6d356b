/**
 * The first bytes of every file that the engine writes by itself: magic, format version, file number, checksum. They stay
 * where they are in every version, so that any version can tell what it cannot read from what is damaged.
 *
 * Drawn in docs/formats/commit-log.md.
 */

import { ByteReader, type Place, readU32 } from '../base/byte-reader.ts';
import { ByteWriter } from '../base/byte-writer.ts';
import { crc32 } from '../base/checksum.ts';
import { CorruptionError, StorageError } from '../base/errors.ts';

export type FileKind = 'kv-log' | 'kv-run' | 'kv-val';

/** What is written and read. A kind's version is raised with every change of its format. */
export const FORMAT_VERSIONS: Readonly<Record<FileKind, number>> = { 'kv-log': 2, 'kv-run': 2, 'kv-val': 1 };
export const FILE_HEADER_BYTES = 24;

const MAGIC_BYTES = 6;
const NUMBER_AT = 8;
const FLAGS_AT = 16;
const CHECKED_BYTES = 20;

/** `flags`: 32 bits whose meaning depends on the kind. */
export function encodeFileHeader(kind: FileKind, fileNumber: number, flags = 0): Uint8Array {
  const writer = new ByteWriter(FILE_HEADER_BYTES);
  for (let i = 0; i < MAGIC_BYTES; i++) writer.u8(kind.charCodeAt(i));
  const version = FORMAT_VERSIONS[kind];
  writer.u8(version & 0xff);
  writer.u8(version >>> 8);
  writer.u64(fileNumber);
  writer.u32(flags);
  writer.u32(crc32(writer.view()));
  return writer.take();
}

/** Whether a file may be one of this kind, by its first bytes: also one that was cut off there, or holds zeros behind them. */
export function beginsAs(kind: FileKind, start: Uint8Array): boolean {
  const written = start.findLastIndex((byte) => byte !== 0) + 1;
  return start.subarray(0, Math.min(written, MAGIC_BYTES)).every((byte, i) => byte === kind.charCodeAt(i));
}

/** The number that a header gives its file, whether or not the header is whole. */
export function numberIn(header: Uint8Array): number {
  return readU32(header, NUMBER_AT) + readU32(header, NUMBER_AT + 4) * 2 ** 32;
}

/** Whether a header is as it was written, by its checksum. */
export function isWhole(header: Uint8Array): boolean {
  return (
    header.length === FILE_HEADER_BYTES && readU32(header, CHECKED_BYTES) === crc32(header.subarray(0, CHECKED_BYTES))
  );
}

/** The flags of a header that is whole. */
export function flagsOf(header: Uint8Array): number {
  return readU32(header, FLAGS_AT);
}

/** Throws a `CorruptionError`, or `UNSUPPORTED_FORMAT` when the file has another format version. */
export function checkFileHeader(bytes: Uint8Array, kind: FileKind, fileNumber: number, file: string): void {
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
  if (version !== FORMAT_VERSIONS[kind]) {
    const message = `${file} has format version ${version}, this engine reads version ${FORMAT_VERSIONS[kind]}`;
    throw new StorageError('UNSUPPORTED_FORMAT', message);
  }
  if (written !== fileNumber) {
    throw new CorruptionError(file, 0, `it was written as file ${written}, not ${fileNumber}`);
  }
}
