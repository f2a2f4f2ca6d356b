/**
 * The rules for the records of a keyspace: where they are stored, which of two is newer, and which can be purged. Hash trees, exchanges and
 * the purger use these rules. Strong keyspaces have rules of their own.
 */
import { compareKeys } from '@kv/anti-entropy';
import { type Ballot, compareBallots, compareStamps, higherBallot, type Stamp, zeroStamp } from '@kv/quorum';
import {
  acceptedBytesIn,
  acceptedKindIn,
  acceptorRange,
  compareMetas,
  dataRange,
  deadlineOfMeta,
  decodeAcceptorKey,
  decodeDataKey,
  decodeRegisterMeta,
  decodeRegisterValue,
  encodeAcceptorKey,
  encodeDataKey,
  type KeyRange,
  type TopologyKeyspace,
  versionBytesOfMeta,
  versionOfMeta,
} from '@kv/wire';
import type { Range } from '../../base/range.ts';
import { isDeletion, isRecordMeta, isRegisterMeta } from '../../base/record.ts';
import { ballotsPerMs } from '../../cluster/clocks/ballot-source.ts';

export interface RangeRecords {
  readonly areRegisters: boolean;
  readonly rangeOf: (range: Range) => KeyRange;
  readonly storageKey: (range: Range, key: Uint8Array) => Uint8Array;
  /** The user's key: a view. */
  readonly keyIn: (storageKey: Uint8Array) => Uint8Array;
  /** Bytes whose order says which of two records is newer; `undefined`: it does not count. */
  readonly versionIn: (meta: Uint8Array) => Uint8Array | undefined;
  /** Whether these bytes, from another member, are the meta of such a record. */
  readonly isMeta: (meta: Uint8Array) => boolean;
  /** Positive where the first of two metas is of the newer record, zero for the same record. */
  readonly compare: (a: Uint8Array, b: Uint8Array) => number;
  /**
   * Whether the record no longer counts. All owners decide alike, because they compare the record with the watermark that they agreed on,
   * and not with their clocks, which may be ahead. So a value with a time to live counts until the watermark has passed its deadline.
   */
  readonly isPurgeable: (meta: Uint8Array, watermark: Stamp) => boolean;
  /** Whether the record no longer counts, or may no longer count later without another write. */
  readonly mayBecomePurgeable: (meta: Uint8Array) => boolean;
  /** Whether the record can be deleted from the disk, because the seal of its range refuses all that the record would refuse. */
  readonly canErase: (meta: Uint8Array, watermark: Stamp, valueOf: () => Uint8Array | undefined) => boolean;
}

/** One record of a key, deletions included; the highest version is the newest. */
export const versionedRecords: RangeRecords = {
  areRegisters: false,
  rangeOf: ({ partition, keyspaceId }) => dataRange(partition, keyspaceId),
  storageKey: ({ partition, keyspaceId }, key) => encodeDataKey(partition, keyspaceId, key),
  keyIn: (storageKey) => decodeDataKey(storageKey).key,
  versionIn: versionBytesOfMeta,
  isMeta: isRecordMeta,
  compare: compareMetas,
  isPurgeable: (meta, watermark) => {
    if (compareStamps(versionOfMeta(meta), watermark) > 0) return false;
    const deadline = deadlineOfMeta(meta);
    return isDeletion(meta) || (deadline !== undefined && deadline <= watermark.ms);
  },
  mayBecomePurgeable: mayBecomePurgeable,
  canErase: (meta, watermark) => versionedRecords.isPurgeable(meta, watermark),
};

export function mayBecomePurgeable(meta: Uint8Array): boolean {
  return isDeletion(meta) || deadlineOfMeta(meta) !== undefined;
}

/** What the acceptor of a key accepted, under its ballot. What it only promised is its own affair. */
export const registers: RangeRecords = {
  areRegisters: true,
  rangeOf: ({ partition, keyspaceId }) => acceptorRange(partition, keyspaceId),
  storageKey: ({ partition, keyspaceId }, key) => encodeAcceptorKey(partition, keyspaceId, key),
  keyIn: (storageKey) => decodeAcceptorKey(storageKey).key,
  versionIn: acceptedBytesIn,
  isMeta: isRegisterMeta,
  compare: (a, b) => compareKeys(acceptedBytesIn(a) ?? noBytes, acceptedBytesIn(b) ?? noBytes),
  isPurgeable: (meta, watermark) => {
    const { version, accepted, deleted } = decodeRegisterMeta(meta);
    if (accepted === undefined) return true;
    const isBelow = compareBallots(accepted, sealedBallot(watermark)) < 0;
    return deleted && isBelow && compareStamps(version, watermark) <= 0;
  },
  mayBecomePurgeable: (meta) => acceptedKindIn(meta) !== 'value',
  // An acceptor also refuses what is below its promise, and operations that its value remembers.
  canErase: (meta, watermark, valueOf) => {
    const { promised, accepted } = decodeRegisterMeta(meta);
    const isPromisedAbove = promised !== undefined && compareBallots(promised, sealedBallot(watermark)) >= 0;
    if (isPromisedAbove || !registers.isPurgeable(meta, watermark)) return false;
    if (accepted === undefined) return true;
    const { recent, forgotten = zeroStamp } = decodeRegisterValue(valueOf() ?? noBytes).memory;
    return [forgotten, ...recent.map(({ id }) => id)].every((stamp) => compareStamps(stamp, watermark) <= 0);
  },
};

const noBytes = new Uint8Array(0);

/** A ballot above all that proposers took from their clocks up to this stamp. */
export function sealedBallot({ ms }: Stamp): Ballot {
  return { counter: (ms + 1) * ballotsPerMs, proposer: '' };
}

/**
 * The promise of an acceptor whose range is sealed up to this stamp. The seal counts as a promise, whether or not the acceptor was ever
 * asked for one. That is safe, because a promise may be raised at any time. So even after a deletion was purged, the acceptor refuses every
 * proposal from before that.
 */
export function promiseUnder(sealed: Stamp, promised: Ballot | undefined): Ballot | undefined {
  return sealed.ms === 0 ? promised : higherBallot(promised, sealedBallot(sealed));
}

export function recordsIn({ mode }: Pick<TopologyKeyspace, 'mode'>): RangeRecords {
  return mode === 'strong' ? registers : versionedRecords;
}
