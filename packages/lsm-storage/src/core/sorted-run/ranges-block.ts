/** Encodes and reads the blocks of a run that hold range tombstones or a window. See docs/formats/sorted-run.md. */

import { ByteReader, type Place } from '../base/byte-reader.ts';
import { ByteWriter } from '../base/byte-writer.ts';
import { compareBytes, copyBytes } from '../base/bytes.ts';
import { CorruptionError } from '../base/errors.ts';
import type { BlockFile } from '../block-file/block-file.ts';
import { BlockWalk } from '../block-file/block-walk.ts';
import { openBlock } from '../block-file/block.ts';
import type { KeyRange } from '../entries/versioned-entry.ts';
import { FILE_HEADER_BYTES, FRAGMENT_VERSION } from '../io/file-header.ts';
import type { Codec } from '../ports/codec.ts';
import { runFooterOf } from './run-footer.ts';

const NO_END = 0;
const HAS_END = 1;

/** A block of ranges ends once its uncompressed size reaches this many bytes. */
const BLOCK_BYTES = 64 * 1024;

/** Encodes the ranges into as many blocks as necessary. */
export function encodeRanges(ranges: readonly KeyRange[]): Uint8Array[] {
  const blocks: Uint8Array[] = [];
  const writer = new ByteWriter();
  for (const { from, to } of ranges) {
    writer.u8(to === undefined ? NO_END : HAS_END);
    writeKey(writer, from);
    if (to !== undefined) writeKey(writer, to);
    if (writer.length >= BLOCK_BYTES) blocks.push(writer.take());
  }
  if (writer.length > 0) blocks.push(writer.take());
  return blocks;
}

export interface StoredRanges {
  /** The range tombstones, sorted and disjoint. */
  readonly ranges: readonly KeyRange[];
  /** The key range of a fragment, or `undefined` if the file is a whole run. */
  readonly window: KeyRange | undefined;
}

/** Reads the blocks that follow the entries of a run file. Throws a `CorruptionError` if they are invalid. */
export async function readRanges(file: BlockFile, codec: Codec): Promise<StoredRanges> {
  const { entriesEnd, ranges: expected } = runFooterOf(file);
  if (entriesEnd < FILE_HEADER_BYTES || entriesEnd > file.end) {
    throw new CorruptionError(file.path, file.end, `entries cannot end at byte ${entriesEnd}`);
  }
  const walk = new BlockWalk(file, { start: entriesEnd });
  const ranges: KeyRange[] = [];
  const windows: KeyRange[] = [];
  for (let walked = await walk.next(); walked !== undefined; walked = await walk.next()) {
    const place = { file: file.path, offset: walked.pointer.position };
    if (walked.kind !== 'ranges' && walked.kind !== 'window')
      throw new CorruptionError(place.file, place.offset, 'the block is not a block of ranges');
    const list = walked.kind === 'ranges' ? ranges : windows;
    list.push(...decodeRanges(openBlock(walked.block, codec, place), place));
  }
  if (ranges.length !== expected || !areDisjoint(ranges)) {
    const what = `${expected} ranges in order were expected, got ${ranges.length}`;
    throw new CorruptionError(file.path, entriesEnd, what);
  }
  if (windows.length !== (file.version === FRAGMENT_VERSION ? 1 : 0)) {
    throw new CorruptionError(
      file.path,
      entriesEnd,
      `a file of this format version cannot have ${windows.length} windows`,
    );
  }
  return { ranges, window: windows[0] };
}

function areDisjoint(ranges: readonly KeyRange[]): boolean {
  return ranges.every(({ from, to }, i) => {
    const before = ranges[i - 1];
    const follows = before === undefined || (before.to !== undefined && compareBytes(before.to, from) <= 0);
    return follows && (to === undefined || compareBytes(from, to) < 0);
  });
}

/** Decodes a block of ranges. The returned keys are copies. */
function decodeRanges(raw: Uint8Array, place: Place): KeyRange[] {
  const reader = new ByteReader(raw, place);
  const ranges: KeyRange[] = [];
  while (!reader.atEnd) {
    const end = reader.u8();
    if (end > HAS_END) throw new CorruptionError(place.file, place.offset, 'a range has an unknown kind of end');
    const from = copyBytes(reader.bytes(reader.varint()));
    ranges.push({ from, to: end === HAS_END ? copyBytes(reader.bytes(reader.varint())) : undefined });
  }
  return ranges;
}

function writeKey(writer: ByteWriter, key: Uint8Array): void {
  writer.varint(key.length);
  writer.bytes(key);
}
