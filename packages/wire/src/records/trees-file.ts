/**
 * The records of the file in which a stopped node keeps its hash trees: a header, then one record for each range. Each
 * record is `u32 length · body · u32 CRC-32 of the body`. See docs/formats/hash-trees.md.
 */
import { longBytes } from '../layout/byte-strings.ts';
import { struct, trailing } from '../layout/composites.ts';
import { uuid } from '../layout/fields.ts';
import { decode, encode } from '../layout/layout.ts';
import { boolean, u16, u32, u64 } from '../layout/scalars.ts';
import { versionedRecord } from '../layout/versioned.ts';
import { bodyOf, withChecksum } from './checksummed.ts';

/** The incarnation of the node that saved the trees, and the state in which it left its storage engine. */
export interface TreesOrigin {
  readonly nodeId: string;
  readonly generation: number;
  readonly durableSequence: number;
  readonly flushedSequence: number;
  readonly runEntries: number;
  readonly runBytes: number;
  readonly valueBytes: number;
}

export interface TreesHeader {
  readonly origin: TreesOrigin;
  /** The number of records that follow. */
  readonly trees: number;
}

export interface TreeRecord {
  readonly partition: number;
  readonly keyspaceId: number;
  /** The range may hold records that can be purged. */
  readonly hasDeletions: boolean;
  /** The tree, as `HashTree.toBytes` writes it. */
  readonly hashes: Uint8Array;
  /** The keys that have a value. Release 0.3.0 did not count them. */
  readonly keys?: number | undefined;
  /** The sketch of the keys. Absent if the tree is empty, and in a file of release 0.3.0. */
  readonly sketch?: Uint8Array | undefined;
}

/** The size of a record's length field, and of its checksum. */
export const treesFieldBytes = 4;

const origin = struct<TreesOrigin>({
  nodeId: uuid,
  generation: u64,
  durableSequence: u64,
  flushedSequence: u64,
  runEntries: u64,
  runBytes: u64,
  valueBytes: u64,
});
const header = versionedRecord('a file of hash trees', 1, struct<TreesHeader>({ origin, trees: u32 }));
const tree = struct<TreeRecord>({
  partition: u16,
  keyspaceId: u32,
  hasDeletions: boolean,
  hashes: longBytes,
  keys: trailing(u64),
  sketch: trailing(longBytes),
});

export function encodeTreesHeader(fields: TreesHeader): Uint8Array {
  return withChecksum(header.encode(fields));
}

export function encodeTreeRecord(fields: TreeRecord): Uint8Array {
  return withChecksum(encode(tree, fields));
}

/** The length of a whole record, from its first {@link treesFieldBytes} bytes. @throws WireError MALFORMED */
export function treesRecordBytes(start: Uint8Array): number {
  return decode(u32, start) + 2 * treesFieldBytes;
}

/** @throws WireError UNSUPPORTED_VERSION for a later layout, MALFORMED */
export function decodeTreesHeader(record: Uint8Array): TreesHeader {
  return header.decode(bodyOf(record));
}

/** @throws WireError MALFORMED */
export function decodeTreeRecord(record: Uint8Array): TreeRecord {
  return decode(tree, bodyOf(record));
}
