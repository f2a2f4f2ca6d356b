/** Sets of siblings between records, as replicas hold them, and values, as clients read them. */
import type { Codec } from '@kv/lsm-storage/core';
import { type KnownSet, type MergeSets, sameVersion, type SiblingSet, visibleSiblings } from '@kv/quorum';
import { decodeRecordMeta, decodeSiblings, encodeSiblings, type SiblingValue, WireError } from '@kv/wire';
import { type HeldRecord, isPast, type StoredRecord, unpackValue } from '../../base/record.ts';
import type { FoundValue } from '../../base/requests.ts';
import { maxSetBytes, type SiblingStrategies } from '../../replica/sibling-decisions.ts';

/** A set in both of its forms. */
export interface StoredSet {
  readonly set: SiblingSet<SiblingValue>;
  readonly record: StoredRecord;
}

/** @throws WireError when a replica answered with anything but a set that could be */
export function knownSet({ meta, value }: HeldRecord): KnownSet<StoredSet> | undefined {
  if (meta === undefined) return undefined;
  if (value === undefined) return describedBy(meta);
  const set = decodeSiblings(value);
  checkBytes(rawBytes(set));
  return { content: { set, record: value }, ...describedBy(meta) };
}

/** Both sets together. @throws WireError when that is more than a record can hold */
export function mergingSets({ merge }: SiblingStrategies): MergeSets<StoredSet> {
  return (a, b) => {
    const set = merge(a.content.set, b.content.set);
    const record = encodeSiblings(set);
    checkBytes(record.value.length);
    return { content: { set, record }, ...describedBy(record.meta) };
  };
}

/** What a client reads: each write once, as it was written, until its time is over. */
export function foundIn(set: SiblingSet<SiblingValue>, codec: Codec, nowMs: number): FoundValue[] {
  return visibleSiblings(livingIn(set, nowMs)).map(({ id, value }) => {
    const { contentType, deadline } = value;
    const found = { version: id, contentType, value: unpackValue(value, codec) };
    return deadline === undefined ? found : { deadline, ...found };
  });
}

/**
 * The set as if what has expired had been replaced: no other set brings it back, nor what it replaced. Of two deadlines for one write
 * the earlier counts. The same set where nothing has expired.
 */
export function livingIn(set: SiblingSet<SiblingValue>, nowMs: number): SiblingSet<SiblingValue> {
  const expired = set.siblings.filter(({ value }) => isPast(value.deadline, nowMs));
  if (expired.length === 0) return set;
  return { ...set, siblings: set.siblings.filter(({ id }) => !expired.some((other) => sameVersion(other.id, id))) };
}

/** Bytes of all values in a set, decompressed: what a client is sent must fit as well as what a replica is. */
export function rawBytes({ siblings }: SiblingSet<SiblingValue>): number {
  return siblings.reduce((bytes, { value }) => bytes + Math.max(value.rawLength, value.bytes.length), 0);
}

/** @throws WireError for the meta of anything but a set */
export function describedBy(meta: Uint8Array): KnownSet<StoredSet> {
  const described = decodeRecordMeta(meta);
  if (described.kind === 'sibling-set') return { digest: described.digest, version: described.version };
  throw new WireError('MALFORMED', `needed a sibling set, got a ${described.kind}`);
}

function checkBytes(bytes: number): void {
  if (bytes <= maxSetBytes) return;
  throw new WireError('MALFORMED', `a key's siblings have at most ${maxSetBytes} bytes, got ${bytes}`);
}
