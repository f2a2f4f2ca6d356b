/** Frames a record of a file as `u32 length · body · u32 CRC-32 of the body`. */
import { crc32 } from '../bytes/crc32.ts';
import { malformed } from '../bytes/errors.ts';
import { longBytes } from '../layout/byte-strings.ts';
import { struct } from '../layout/composites.ts';
import { decode, encode } from '../layout/layout.ts';
import { u32 } from '../layout/scalars.ts';

const checked = struct<{ body: Uint8Array; checksum: number }>({ body: longBytes, checksum: u32 });

export function withChecksum(body: Uint8Array): Uint8Array {
  return encode(checked, { body, checksum: crc32(body) });
}

/** @throws WireError MALFORMED */
export function bodyOf(record: Uint8Array): Uint8Array {
  const { body, checksum } = decode(checked, record);
  if (crc32(body) !== checksum) throw malformed('a record does not match its checksum');
  return body;
}
