/**
 * The metadata that a replica stores with a value. It can be read without the value, and has at most 255 bytes. A persistent format:
 *
 *   u8 layout (1) · u8 kind · version (u48 ms · u16 counter · 16 bytes actor) · fields of the kind
 *
 * Every kind has its version at the same offset, so replicas compare records without decoding them. See
 * docs/formats/record.md.
 */
import type { Version } from '@kv/quorum';
import { ByteReader } from '../bytes/byte-reader.ts';
import { copyBytes } from '../bytes/copy-bytes.ts';
import { malformed, WireError } from '../bytes/errors.ts';
import { wordAt } from '../bytes/word-at.ts';
import { oneOf, optional, struct, trailing } from '../layout/composites.ts';
import {
  actors,
  contentType,
  digest,
  maxContentTypeBytes,
  readVersion,
  version,
  writeVersion,
} from '../layout/fields.ts';
import { checkEnd, decode, encode } from '../layout/layout.ts';
import { choice, u16, u32, u48, u64, u8 } from '../layout/scalars.ts';
import { type Draft, has, isGiven, straight, type StraightLayout } from '../layout/straight.ts';

/** Ids of value codecs, in metas, puts and hellos. Frozen: never change or reuse a number. */
export const valueCodecs = { plain: 0, zstd: 1 } as const;

export interface ValueMeta {
  readonly kind: 'value';
  readonly version: Version;
  /** When the value expires, in milliseconds since 1970. From then on the record is a tombstone of the same version. */
  readonly deadline?: number | undefined;
  /** The compression of the stored value, one of {@link valueCodecs}. */
  readonly codec: number;
  /** Bytes of the value once decompressed. Check it before allocating that many. */
  readonly rawLength: number;
  /** Printable ASCII, at most 128 bytes. */
  readonly contentType: string;
}

export interface TombstoneMeta {
  readonly kind: 'tombstone';
  readonly version: Version;
}

/** The meta of a set of siblings. The siblings are in the record's value: see docs/formats/sibling-set.md. */
export interface SiblingSetMeta {
  readonly kind: 'sibling-set';
  /** The highest write id in the set. */
  readonly version: Version;
  /** 32 hexadecimal digits, equal for equal sets. Two different sets may have the same version. */
  readonly digest: string;
  /** The number of siblings; 0 if the key is deleted. */
  readonly siblings: number;
  /** Present if every sibling has a time to live. From this time on the key is deleted. */
  readonly deadline?: number;
}

export type RecordMeta = ValueMeta | TombstoneMeta | SiblingSetMeta;

const layoutVersion = 1;
const versionAt = 2;
const versionEnd: number = versionAt + version.minSize;

const valueKind = 1;
const tombstoneKind = 2;
const siblingSetKind = 3;
/** The digest of a sibling set follows its version. */
const digestEnd: number = versionEnd + digest.minSize;

/** The kinds of `register-record.ts`, which are not records of a value. Frozen: never change or reuse one. */
const registerKinds = [4, 5];

const deadline = optional(u64);
const mortalSet = trailing(u48);
const setEnd: number = digestEnd + u16.minSize;
/** The size of a version followed by a deadline. */
const mortalVersionBytes: number = version.minSize + u64.minSize;

const kind = choice<RecordMeta['kind']>({ value: valueKind, tombstone: tombstoneKind, 'sibling-set': siblingSetKind });

export const recordMeta: StraightLayout<RecordMeta> = straight<RecordMeta>(
  oneOf<RecordMeta, 'kind'>('kind', {
    value: [valueKind, { version, deadline, codec: u8, rawLength: u32, contentType }],
    tombstone: [tombstoneKind, { version }],
    'sibling-set': [siblingSetKind, { version, digest, siblings: u16, deadline: mortalSet }],
  }),
  {
    read(from) {
      const its = { kind: kind.read(from), version: readVersion(from) };
      if (its.kind === 'tombstone') return { kind: its.kind, version: its.version };
      if (its.kind === 'sibling-set') {
        const set = { kind: its.kind, version: its.version, digest: digest.read(from), siblings: from.u16() };
        return from.remaining === 0 ? set : { deadline: from.u48(), ...set };
      }
      const until = has(from) ? from.u64() : undefined;
      const value: Draft<ValueMeta> = {
        kind: 'value',
        version: its.version,
        codec: from.u8(),
        rawLength: from.u32(),
        contentType: contentType.read(from),
      };
      if (until !== undefined) value.deadline = until;
      return value;
    },
    write(to, record) {
      kind.write(to, record.kind);
      writeVersion(to, record.version);
      if (record.kind === 'value') {
        if (isGiven(to, record.deadline)) to.u64(record.deadline);
        to.u8(record.codec);
        to.u32(record.rawLength);
        contentType.write(to, record.contentType);
      } else if (record.kind === 'sibling-set') {
        digest.write(to, record.digest);
        to.u16(record.siblings);
        if (record.deadline !== undefined) to.u48(record.deadline);
      }
    },
  },
);

const envelope = struct<{ readonly layout: number; readonly record: RecordMeta }>({ layout: u8, record: recordMeta });

/** @throws WireError MALFORMED for a field that the format cannot hold */
export function encodeRecordMeta(record: RecordMeta): Uint8Array<ArrayBuffer> {
  return encode(envelope, { layout: layoutVersion, record });
}

/** Returns a copy of the meta with another version. Does not decode the rest. @throws WireError */
export function metaWithVersion(meta: Uint8Array, its: Version): Uint8Array<ArrayBuffer> {
  checkLayout(meta);
  const copy = copyBytes(meta);
  copy.set(encode(version, its), versionAt);
  return copy;
}

/** @throws WireError UNSUPPORTED_VERSION for a newer layout or a reserved kind, MALFORMED */
export function decodeRecordMeta(meta: Uint8Array): RecordMeta {
  checkLayout(meta);
  if (registerKinds.includes(meta[1] ?? 0)) {
    throw new WireError('UNSUPPORTED_VERSION', 'needed a value, a tombstone or a sibling set, got a register');
  }
  // A fast path, because scans pass many tombstones.
  if (meta[1] === tombstoneKind && meta.length === versionEnd)
    return { kind: 'tombstone', version: versionOfMeta(meta) };
  try {
    reader.open(meta, 1, meta.length);
    const record = recordMeta.codec.read(reader);
    checkEnd(reader);
    return record;
  } catch {
    return decode(envelope, meta).record;
  }
}

/** True if {@link decodeRecordMeta} accepts these bytes. */
export function isRecordMeta(meta: Uint8Array): boolean {
  // Most metas belong to values without a deadline, where only the content type can be invalid.
  if (meta[0] === layoutVersion && meta[1] === valueKind && meta[versionEnd] === 0) return hasContentType(meta);
  try {
    decodeRecordMeta(meta);
    return true;
  } catch {
    return false;
  }
}

/** `meta` must belong to a value without a deadline. */
function hasContentType(meta: Uint8Array): boolean {
  const at = versionEnd + 1 + u8.minSize + u32.minSize;
  const length = ((meta[at] ?? 0) << 8) | (meta[at + 1] ?? 0);
  if (length > maxContentTypeBytes || meta.length !== at + 2 + length) return false;
  for (let index = at + 2; index < meta.length; index += 1) {
    const unit = meta[index] ?? 0;
    if (unit < 0x20 || unit > 0x7e) return false;
  }
  return true;
}

/** Shared to save an allocation per meta: scans read many from one buffer. */
const reader = new ByteReader(new Uint8Array(0));

/** True if the record is a tombstone. Does not decode the rest. @throws WireError */
export function isTombstoneMeta(meta: Uint8Array): boolean {
  checkLayout(meta);
  return meta[1] === tombstoneKind;
}

/** Returns the deadline of a value or a set, if it has one. Does not decode the rest. @throws WireError */
export function deadlineOfMeta(meta: Uint8Array): number | undefined {
  checkLayout(meta);
  if (meta[1] === siblingSetKind) return mortalSet.read(new ByteReader(meta, Math.min(setEnd, meta.length)));
  if (meta[1] !== valueKind || meta[versionEnd] === 0) return undefined;
  reader.open(meta, versionEnd, meta.length);
  return deadline.read(reader);
}

/** Returns the meta of the decompressed value: the same object if the value is not compressed. @throws WireError */
export function plainMeta(meta: Uint8Array): Uint8Array {
  checkLayout(meta);
  const codecAt = codecPositionIn(meta);
  if (meta[1] !== valueKind || meta[codecAt] === valueCodecs.plain) return meta;
  const plain = copyBytes(meta);
  plain[codecAt] = valueCodecs.plain;
  return plain;
}

/** Returns the compression of a value. `meta` must belong to a value. Does not decode the rest. @throws WireError */
export function packingOfMeta(meta: Uint8Array): Pick<ValueMeta, 'codec' | 'rawLength'> {
  checkLayout(meta);
  const codecAt = codecPositionIn(meta);
  return { codec: meta[codecAt] ?? valueCodecs.plain, rawLength: wordAt(meta, codecAt + 1) >>> 0 };
}

function codecPositionIn(meta: Uint8Array): number {
  return versionEnd + (meta[versionEnd] === 1 ? 1 + u64.minSize : 1);
}

/** True if the record is a set of siblings. Does not decode the rest. @throws WireError */
export function isSiblingSetMeta(meta: Uint8Array): boolean {
  checkLayout(meta);
  return meta[1] === siblingSetKind;
}

/**
 * True if the record is an empty set of siblings, so that its key is deleted. Does not decode the rest. @throws
 * WireError
 */
export function isEmptySetMeta(meta: Uint8Array): boolean {
  return isSiblingSetMeta(meta) && meta[digestEnd] === 0 && meta[digestEnd + 1] === 0;
}

/** The version of a record of any kind, without decoding the rest. @throws WireError */
export function versionOfMeta(meta: Uint8Array): Version {
  checkLayout(meta);
  const middle = wordAt(meta, versionAt + 4);
  return {
    ms: (wordAt(meta, versionAt) >>> 0) * 2 ** 16 + (middle >>> 16),
    counter: middle & 0xffff,
    actor: actors.read(
      wordAt(meta, versionAt + 8),
      wordAt(meta, versionAt + 12),
      wordAt(meta, versionAt + 16),
      wordAt(meta, versionAt + 20),
    ),
  };
}

/**
 * Returns a copy of the bytes that represent a record in a hash tree. They are equal only for the same record, and sort
 * from older to newer. They hold the version, followed by the digest of a sibling set or by the deadline of a value.
 * The bytes of a deadline are inverted: if one write has two deadlines, the earlier one is the newer record.
 * @throws WireError
 */
export function versionBytesOfMeta(meta: Uint8Array): Uint8Array {
  return copyVersionOfMeta(meta);
}

/** Like {@link versionBytesOfMeta}. @param memory provides the array of the result. Default: a new one */
export function copyVersionOfMeta(meta: Uint8Array, memory?: { take(length: number): Uint8Array }): Uint8Array {
  checkLayout(meta);
  const end = meta[1] === siblingSetKind ? digestEnd : versionEnd;
  const copied = end - versionAt;
  const length = meta[1] === valueKind && meta[versionEnd] === 1 ? mortalVersionBytes : copied;
  const bytes = memory === undefined ? new Uint8Array(length) : memory.take(length);
  for (let index = 0; index < copied; index += 1) bytes[index] = meta[versionAt + index] ?? 0;
  for (let index = copied; index < length; index += 1) bytes[index] = 0xff - (meta[versionAt + 1 + index] ?? 0);
  return bytes;
}

/** Extracts the version from a result of {@link versionBytesOfMeta}. @throws WireError MALFORMED */
export function versionOfBytes(bytes: Uint8Array): Version {
  if (![version.minSize, mortalVersionBytes, version.minSize + digest.minSize].includes(bytes.length)) {
    throw malformed(
      `needed a version of ${version.minSize} bytes, alone or before a deadline or a digest, got ${bytes.length} bytes`,
    );
  }
  return version.read(new ByteReader(bytes));
}

/**
 * True if two results of {@link versionBytesOfMeta} belong to one write, and only one of them includes its deadline.
 * Members of version 0.1.0 never include it.
 */
export function differInCountingDeadlines(a: Uint8Array, b: Uint8Array): boolean {
  if (Math.min(a.length, b.length) !== version.minSize || Math.max(a.length, b.length) !== mortalVersionBytes) {
    return false;
  }
  return a.subarray(0, version.minSize).every((byte, index) => byte === b[index]);
}

/**
 * Negative if the write of `a` loses against that of `b`, zero if they are the same write, positive if it wins. This is
 * `compareVersions` on the bytes, without an allocation.
 * @throws WireError
 */
export function compareMetaVersions(a: Uint8Array, b: Uint8Array): number {
  checkLayout(a);
  checkLayout(b);
  for (let index = versionAt; index < versionEnd; index += 1) {
    const difference = (a[index] ?? 0) - (b[index] ?? 0);
    if (difference !== 0) return difference;
  }
  return 0;
}

/**
 * Like {@link compareMetaVersions}, but zero only for equal records. If two coordinators gave one write two deadlines,
 * the record with the earlier one wins. The order of two sibling sets with the same version is arbitrary.
 * @throws WireError
 */
export function compareMetas(a: Uint8Array, b: Uint8Array): number {
  const difference = compareMetaVersions(a, b);
  if (difference !== 0) return difference;
  if (a[1] === siblingSetKind) return compareDigests(a, b);
  const [ofA = Number.POSITIVE_INFINITY, ofB = Number.POSITIVE_INFINITY] = [deadlineOfMeta(a), deadlineOfMeta(b)];
  return ofA === ofB ? 0 : ofB - ofA;
}

function compareDigests(a: Uint8Array, b: Uint8Array): number {
  let index = versionEnd;
  while (index < digestEnd && a[index] === b[index]) index += 1;
  return index === digestEnd ? 0 : (a[index] ?? 0) - (b[index] ?? 0);
}

function checkLayout(meta: Uint8Array): void {
  const found = meta[0];
  if (found === layoutVersion && meta.length >= versionEnd) return;
  if (found !== undefined && found > layoutVersion) {
    throw new WireError('UNSUPPORTED_VERSION', `needed a record meta of layout ${layoutVersion}, got layout ${found}`);
  }
  throw malformed(`needed a record meta of layout ${layoutVersion} and ${versionEnd} bytes, got ${meta.length} bytes`);
}
