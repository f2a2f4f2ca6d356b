/**
 * Between what clients see (a value with its content type) and what replicas store (record meta and bytes). A value is
 * compressed once, here, and travels and rests so; only the coordinator that answers decompresses it.
 */
import type { Codec } from '@kv/lsm-storage/core';
import type { Held, Version } from '@kv/quorum';
import {
  copyBytes,
  deadlineOfMeta,
  decodeRecordMeta,
  decodeRegisterMeta,
  encodeRecordMeta,
  type FramePool,
  isEmptySetMeta,
  isTombstoneMeta,
  packingOfMeta,
  plainMeta,
  type ReplicaReadReply,
  type SiblingValue,
  valueCodecs,
  type ValueMeta,
  versionOfMeta,
} from '@kv/wire';

export { isRecordMeta } from '@kv/wire';

/** What a replica stores under a key: opaque to the replica but for the version inside the meta. */
export interface StoredRecord {
  readonly meta: Uint8Array;
  readonly value: Uint8Array;
}

/** A value as its client wrote it; `meta` describes these bytes, not the stored ones. */
export interface OpenedValue {
  readonly meta: ValueMeta;
  readonly value: Uint8Array;
}

type PackedValue = Pick<SiblingValue, 'codec' | 'rawLength' | 'bytes'>;

/** Below this, compression cannot save enough to be worth the attempt. */
const smallestCompressed = 128;

/** What is written under a version. */
export interface WrittenValue {
  readonly contentType: string;
  readonly value: Uint8Array;
  /** Milliseconds since 1970 from which on the record is a tombstone of the same version. */
  readonly deadline?: number | undefined;
}

/** Compresses the value once, and returns what makes its record under any version. */
export function valueRecords(
  { contentType, value, deadline }: WrittenValue,
  codec: Codec,
): (version: Version) => StoredRecord {
  const { codec: used, rawLength, bytes } = packValue(value, codec);
  return (version) => {
    const meta = encodeRecordMeta({ kind: 'value', version, codec: used, rawLength, contentType, deadline });
    return { meta, value: bytes };
  };
}

/**
 * Returns the value as it is stored. It is compressed only if that saves at least 12.5 %: less is not worth the decompression at each read.
 */
export function packValue(value: Uint8Array, codec: Codec): PackedValue {
  const { length: rawLength } = value;
  if (codec.id !== valueCodecs.plain && rawLength >= smallestCompressed) {
    const bytes = codec.compress(value);
    if (bytes.length <= rawLength - rawLength / 8) return { codec: codec.id, rawLength, bytes: copyBytes(bytes) };
  }
  return { codec: valueCodecs.plain, rawLength, bytes: value };
}

/**
 * @param pool gives the memory into which a compressed value is opened
 * @throws TypeError for a codec that this member does not have
 */
export function unpackValue(
  { codec: used, rawLength, bytes }: PackedValue,
  codec: Codec,
  pool?: FramePool,
): Uint8Array {
  if (used === valueCodecs.plain) return bytes;
  if (used !== codec.id) throw new TypeError(`a value is stored with codec ${used}, known is ${codec.id}`);
  const value = pool?.take(rawLength) ?? new Uint8Array(rawLength);
  const length = codec.decompress(bytes, value);
  if (length !== value.length) throw new TypeError(`a value of ${value.length} bytes decompressed to ${length}`);
  return value;
}

export function tombstoneRecord(version: Version): StoredRecord {
  return { meta: encodeRecordMeta({ kind: 'tombstone', version }), value: new Uint8Array(0) };
}

/**
 * The value as its client wrote it; `undefined` for a tombstone, and for a value that is one by now or whose bytes are
 * gone.
 * @param nowMs milliseconds since 1970, the time that deadlines are compared with
 * @throws TypeError for a codec that this member does not have
 */
export function openRecord(record: StoredRecord, codec: Codec, nowMs: number): OpenedValue | undefined {
  const meta = decodeRecordMeta(record.meta);
  if (meta.kind === 'tombstone') return undefined;
  if (meta.kind !== 'value') throw new TypeError(`a ${meta.kind} is no value`);
  if (isPast(meta.deadline, nowMs) || isDropped(record)) return undefined;
  const value = unpackValue({ codec: meta.codec, rawLength: meta.rawLength, bytes: record.value }, codec);
  return { meta: { ...meta, codec: valueCodecs.plain }, value };
}

/** As {@link openRecord}, as a record: the very same where its value is plain, for then nobody needs to look into it. */
export function plainRecord(
  record: StoredRecord,
  codec: Codec,
  nowMs: number,
  pool?: FramePool,
): StoredRecord | undefined {
  if (isGone(record, nowMs)) return undefined;
  const { meta } = record;
  const plain = plainMeta(meta);
  if (plain === meta) return record;
  const { codec: used, rawLength } = packingOfMeta(meta);
  return { meta: plain, value: unpackValue({ codec: used, rawLength, bytes: record.value }, codec, pool) };
}

/**
 * Whether a client that reads the record gets no value: the record is a tombstone, has expired, or has lost its bytes.
 * @param nowMs milliseconds since 1970, the time that deadlines are compared with
 */
export function isGone(record: StoredRecord, nowMs: number): boolean {
  return isTombstoneMeta(record.meta) || isExpired(record, nowMs) || isDropped(record);
}

/** Whether a record says that its key is deleted, apart from any deadline: a tombstone, or a set without siblings. */
export function isDeletion(meta: Uint8Array): boolean {
  return isTombstoneMeta(meta) || isEmptySetMeta(meta);
}

/** Whether the record is a tombstone because its time to live is over. */
export function isExpired({ meta }: Pick<StoredRecord, 'meta'>, nowMs: number): boolean {
  return isPast(deadlineOfMeta(meta), nowMs);
}

/**
 * Whether the record is a value whose bytes are gone: whoever stored it held its deadline for past and gave the room
 * back. No other record looks so, for what has a length takes at least a byte, compressed or not.
 */
export function isDropped({ meta, value }: StoredRecord): boolean {
  if (value.length > 0 || isTombstoneMeta(meta)) return false;
  const decoded = decodeRecordMeta(meta);
  return decoded.kind === 'value' && decoded.rawLength > 0;
}

/** @param deadline `undefined`: there is none */
export function isPast(deadline: number | undefined, nowMs: number): boolean {
  return deadline !== undefined && deadline <= nowMs;
}

/** Whether these bytes, from another member, are the meta of a register that this one understands. */
export function isRegisterMeta(meta: Uint8Array): boolean {
  try {
    decodeRegisterMeta(meta);
    return true;
  } catch {
    return false;
  }
}

/** What a replica holds of a key, as it answered. With the meta as it came; without one it holds nothing. */
export interface HeldRecord extends Held<StoredRecord> {
  readonly meta?: Uint8Array;
}

/**
 * Whether an owner gave back the room of a value that still lives by `nowMs`: the owner's clock is ahead.
 * @param nowMs milliseconds since 1970, the time that deadlines are compared with
 */
export function isLiveWithoutBytes({ value }: HeldRecord, nowMs: number): boolean {
  return value !== undefined && value.value.length === 0 && isDropped(value) && !isExpired(value, nowMs);
}

export function heldIn(reply: ReplicaReadReply): HeldRecord {
  if (reply.found === 'absent') return { version: undefined };
  const { meta } = reply;
  const { ms, counter, actor } = versionOfMeta(meta);
  const version = { ms, counter, actor, deadline: deadlineOfMeta(meta) };
  return reply.found === 'version' ? { version, meta } : { version, meta, value: { meta, value: reply.value } };
}
