/**
 * CRC-32 with the polynomial of zlib and Ethernet (0xEDB88320, reflected), computed by slicing-by-8 (Kounavis and
 * Berry, 2005). Every checksum also covers the file number and position of its bytes, so misplaced bytes count as
 * corruption.
 */

import { readU32 } from './byte-reader.ts';

const U32 = 2 ** 32;
const placeBytes: Uint8Array = new Uint8Array(16);
const placeStart: Uint8Array = placeBytes.subarray(0, 12);
const placeView: DataView = new DataView(placeBytes.buffer);

const SLICES = 8;
const TABLE: Int32Array = buildTable();

function buildTable(): Int32Array {
  const table = new Int32Array(SLICES * 256);
  for (let byte = 0; byte < 256; byte++) {
    let remainder = byte;
    for (let bit = 0; bit < 8; bit++) remainder = remainder & 1 ? (remainder >>> 1) ^ 0xedb88320 : remainder >>> 1;
    table[byte] = remainder;
  }
  for (let i = 256; i < table.length; i++) {
    const previous = table[i - 256] as number;
    table[i] = (previous >>> 8) ^ (table[previous & 0xff] as number);
  }
  return table;
}

type Crc32 = (bytes: Uint8Array, seed: number) => number;

let fastest: Crc32 = portableCrc32;

/** Installs a faster CRC-32, such as the one of `node:zlib`. */
export function accelerateCrc32(implementation: Crc32): void {
  fastest = implementation;
}

/** Below this length, a call to native code costs more than it saves. */
const NATIVE_BYTES = 96;

/** Like `zlib.crc32(bytes, seed)`. To checksum several parts, seed each with the result for the previous one. */
export function crc32(bytes: Uint8Array, seed = 0): number {
  return bytes.length < NATIVE_BYTES ? portableCrc32(bytes, seed) : fastest(bytes, seed);
}

function portableCrc32(bytes: Uint8Array, seed: number): number {
  let crc = ~seed;
  let i = 0;
  const t = TABLE;
  for (const end = bytes.length - 7; i < end; i += 8) {
    const low =
      crc ^
      ((bytes[i] as number) |
        ((bytes[i + 1] as number) << 8) |
        ((bytes[i + 2] as number) << 16) |
        ((bytes[i + 3] as number) << 24));
    crc =
      (t[1792 + (low & 0xff)] as number) ^
      (t[1536 + ((low >>> 8) & 0xff)] as number) ^
      (t[1280 + ((low >>> 16) & 0xff)] as number) ^
      (t[1024 + (low >>> 24)] as number) ^
      (t[768 + (bytes[i + 4] as number)] as number) ^
      (t[512 + (bytes[i + 5] as number)] as number) ^
      (t[256 + (bytes[i + 6] as number)] as number) ^
      (t[bytes[i + 7] as number] as number);
  }
  for (; i < bytes.length; i++) crc = (crc >>> 8) ^ (t[(crc ^ (bytes[i] as number)) & 0xff] as number);
  return ~crc >>> 0;
}

/**
 * Returns the CRC-32 of the file number (u64), the position (u64) and the bytes. Pages in the manifest have no position
 * and use their page number.
 */
export function checksumAt(fileNumber: number, position: number, bytes: Uint8Array): number {
  setPlace(fileNumber, position);
  return crc32(bytes, crc32(placeBytes));
}

/**
 * Like {@link checksumAt} for all bytes but the first four, without creating a view. A CRC-32 begins by XORing its seed
 * with the first four bytes, so the right seed replaces them by the last four bytes of the position.
 */
export function checksumAfterFirstWord(fileNumber: number, position: number, bytes: Uint8Array): number {
  setPlace(fileNumber, position);
  const seed = crc32(placeStart) ^ readU32(placeBytes, placeStart.length) ^ readU32(bytes, 0);
  return crc32(bytes, seed >>> 0);
}

/** Encodes the file number and the position. The low words need no masking, because `setUint32` stores a number modulo 2^32. */
function setPlace(fileNumber: number, position: number): void {
  placeView.setUint32(0, fileNumber, true);
  placeView.setUint32(4, Math.floor(fileNumber / U32), true);
  placeView.setUint32(8, position, true);
  placeView.setUint32(12, Math.floor(position / U32), true);
}

/** Like {@link checksumAt}, for bytes in several parts. */
export function checksumOfParts(fileNumber: number, position: number, parts: readonly Uint8Array[]): number {
  const [first, ...rest] = parts;
  let crc = checksumAt(fileNumber, position, first ?? new Uint8Array(0));
  for (const part of rest) crc = crc32(part, crc);
  return crc;
}
