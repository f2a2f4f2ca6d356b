/**
 * What a replica keeps beside a value, readable without it; at most 255 bytes. A format that lasts:
 *
 *   u8 layout (1) · u8 kind · version (u48 ms · u16 counter · 16 bytes actor) · fields of the kind
 *
 * Every kind has its version at the same place, so replicas compare records without decoding them. Drawn in
 * docs/formats/record.md.
 */
import type { Version } from '@kv/quorum';
import { malformed, WireError } from './errors.ts';
import { oneOf, optional, struct, trailing } from './layout/composites.ts';
import {
  actors,
  contentType,
  digest,
  maxContentTypeBytes,
  readVersion,
  version,
  writeVersion,
} from './layout/fields.ts';
import { checkEnd, decode, encode } from './layout/layout.ts';
import { choice, u16, u32, u48, u64, u8 } from './layout/scalars.ts';
import { type Draft, has, isGiven, straight, type StraightLayout } from './layout/straight.ts';
import { wordAt } from './bytes/word-at.ts';
import { ByteReader } from './bytes/byte-reader.ts';
import { copyBytes, copyFew } from './bytes/copy-bytes.ts';

/** Ids of value codecs, in metas, puts and hellos. Frozen: never change or reuse a number. */
export const valueCodecs = { plain: 0, zstd: 1 } as const;

export interface ValueMeta {
  readonly kind: 'value';
  readonly version: Version;
  /** Time to live, as milliseconds since 1970: from then on the record is a tombstone of the same version. */
  readonly deadline?: number | undefined;
  /** What the stored value is compressed with, one of {@link valueCodecs}. */
  readonly codec: number;
  /** Bytes of the value once decompressed: to be checked before that many are allocated. */
  readonly rawLength: number;
  /** Printable ASCII, at most 128 bytes. */
  readonly contentType: string;
}

export interface TombstoneMeta {
  readonly kind: 'tombstone';
  readonly version: Version;
}

/** Of a set of siblings; what is in it is the record's value, drawn in docs/formats/sibling-set.md. */
export interface SiblingSetMeta {
  readonly kind: 'sibling-set';
  /** The highest write id in the set. */
  readonly version: Version;
  /** 32 hexadecimal digits, equal for equal sets: two different sets may well have one version. */
  readonly digest: string;
  /** How many there are; 0: the key is deleted. */
  readonly siblings: number;
  /** Where each of them has a time to live: from then on the key is deleted. */
  readonly deadline?: number;
}

export type RecordMeta = ValueMeta | TombstoneMeta | SiblingSetMeta;

const layoutVersion = 1;
const versionAt = 2;
const versionEnd: number = versionAt + version.minSize;

const valueKind = 1;
const tombstoneKind = 2;
const siblingSetKind = 3;
/** Behind the version of a sibling set: its digest. */
const digestEnd: number = versionEnd + digest.minSize;

/** Frozen: never change or reuse one. They are kinds of `register-record.ts`, not records of a key's value. */
const registerKinds = [4, 5];

const deadline = optional(u64);
const mortalSet = trailing(u48);
const setEnd: number = digestEnd + u16.minSize;
/** Of a version with a deadline behind it. */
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

/** @throws WireError UNSUPPORTED_VERSION for a newer layout or a reserved kind, MALFORMED */
export function decodeRecordMeta(meta: Uint8Array): RecordMeta {
  checkLayout(meta);
  if (registerKinds.includes(meta[1] ?? 0)) {
    throw new WireError('UNSUPPORTED_VERSION', 'needed a value, a tombstone or a sibling set, got a register');
  }
  // Scans pass many of them.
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

/** Whether {@link decodeRecordMeta} understands these bytes. */
export function isRecordMeta(meta: Uint8Array): boolean {
  // Most metas are of values without a deadline, and only their content types may be wrong.
  if (meta[0] === layoutVersion && meta[1] === valueKind && meta[versionEnd] === 0) return hasContentType(meta);
  try {
    decodeRecordMeta(meta);
    return true;
  } catch {
    return false;
  }
}

/** Of a value without a deadline. */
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

/** Spares one for each meta: scans read many, side by side in one buffer. */
const reader = new ByteReader(new Uint8Array(0));

/** Whether the record is a tombstone, without decoding the rest. @throws WireError */
export function isTombstoneMeta(meta: Uint8Array): boolean {
  checkLayout(meta);
  return meta[1] === tombstoneKind;
}

/** The deadline of a value or of a set, `undefined` where there is none, without decoding the rest. @throws WireError */
export function deadlineOfMeta(meta: Uint8Array): number | undefined {
  checkLayout(meta);
  if (meta[1] === siblingSetKind) return mortalSet.read(new ByteReader(meta, Math.min(setEnd, meta.length)));
  if (meta[1] !== valueKind || meta[versionEnd] === 0) return undefined;
  reader.open(meta, versionEnd, meta.length);
  return deadline.read(reader);
}

/** The meta that a value has once it is decompressed: the very same where it is plain. @throws WireError */
export function plainMeta(meta: Uint8Array): Uint8Array {
  checkLayout(meta);
  const codecAt = codecPositionIn(meta);
  if (meta[1] !== valueKind || meta[codecAt] === valueCodecs.plain) return meta;
  const plain = copyBytes(meta);
  plain[codecAt] = valueCodecs.plain;
  return plain;
}

/** How the bytes of a value are stored, without decoding the rest. The meta must be that of a value. @throws WireError */
export function packingOfMeta(meta: Uint8Array): Pick<ValueMeta, 'codec' | 'rawLength'> {
  checkLayout(meta);
  const codecAt = codecPositionIn(meta);
  return { codec: meta[codecAt] ?? valueCodecs.plain, rawLength: wordAt(meta, codecAt + 1) >>> 0 };
}

function codecPositionIn(meta: Uint8Array): number {
  return versionEnd + (meta[versionEnd] === 1 ? 1 + u64.minSize : 1);
}

/** Whether the record is a set of siblings, without decoding the rest. @throws WireError */
export function isSiblingSetMeta(meta: Uint8Array): boolean {
  checkLayout(meta);
  return meta[1] === siblingSetKind;
}

/** Whether the record is a set of no siblings, which says that its key is deleted, without decoding the rest. @throws WireError */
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
 * What hash trees count of a record: bytes that are equal for the same record only, and whose order says which is newer. The
 * version, and behind it of a sibling set its digest, of a value with a deadline that deadline, each byte inverted: of two
 * deadlines for one write the earlier is the newer record. A copy.
 * @throws WireError
 */
export function versionBytesOfMeta(meta: Uint8Array): Uint8Array {
  checkLayout(meta);
  if (meta[1] === siblingSetKind) return copyFew(meta, versionAt, digestEnd);
  if (meta[1] !== valueKind || meta[versionEnd] !== 1) return copyFew(meta, versionAt, versionEnd);
  const bytes = new Uint8Array(mortalVersionBytes);
  bytes.set(meta.subarray(versionAt, versionEnd));
  for (let index = version.minSize; index < bytes.length; index += 1) {
    bytes[index] = 0xff - (meta[versionAt + 1 + index] ?? 0);
  }
  return bytes;
}

/** The version in what {@link versionBytesOfMeta} made. @throws WireError MALFORMED */
export function versionOfBytes(bytes: Uint8Array): Version {
  if (![version.minSize, mortalVersionBytes, version.minSize + digest.minSize].includes(bytes.length)) {
    throw malformed(
      `needed a version of ${version.minSize} bytes, alone or before a deadline or a digest, got ${bytes.length} bytes`,
    );
  }
  return version.read(new ByteReader(bytes));
}

/**
 * Whether two results of {@link versionBytesOfMeta} are of one write, and only one of them counts its deadline: members of
 * version 0.1.0 count none.
 */
export function differInCountingDeadlines(a: Uint8Array, b: Uint8Array): boolean {
  if (Math.min(a.length, b.length) !== version.minSize || Math.max(a.length, b.length) !== mortalVersionBytes) {
    return false;
  }
  return a.subarray(0, version.minSize).every((byte, index) => byte === b[index]);
}

/**
 * Negative when the write of `a` loses against that of `b`, zero when they are the same write, positive when it wins:
 * `compareVersions` of their versions, on the bytes and without an allocation.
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
 * As {@link compareMetaVersions}, of records, zero for equal ones only: where one write was given two deadlines, by two coordinators,
 * the record with the earlier one wins. Which of two sibling sets of one version comes first means nothing.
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
