/**
 * Scans a part of one range, or of a group of ranges, in this member's storage. The scan is bounded, and reads in
 * pieces so that it does not block requests.
 */
import type { IteratorOptions, ReadOptions } from '@kv/lsm-storage/core';
import {
  compareMetaVersions,
  type GroupScan,
  type ReplicaScan,
  type ReplicaScanReply,
  type ScannedEntry,
  type TopologyKeyspace,
  versionOfMeta,
} from '@kv/wire';
import { acceptedKindIn, maxScanEntries } from '@kv/wire/internal';
import type { Uses } from '../../base/basics.ts';
import { kindOf } from '../../base/keyspace-kind.ts';
import { partitioningOf } from '../../base/partitioning.ts';
import type { Range } from '../../base/range.ts';
import { isDeletion, isExpired } from '../../base/record.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import { type RangeRecords, recordsIn } from '../ranges/range-records.ts';
import { OmittedKeys } from './omitted-keys.ts';
import { storageRanges } from './scan-range.ts';

/** The number of entries in one piece. Reading them from memory takes about half a millisecond. */
const pieceEntries = 512;
/** The number of entries in one piece if omitted entries may lie between them. */
const sparsePieceEntries = 64;
/** The most entries that one reply omits. Skipping them takes a millisecond or two. */
const maxOmitted = 4096;
/** The coordinator checks expiry, not the replicas. */
const everything = { tombstones: true, now: 0 } as const;
const noBytes = new Uint8Array(0);
const maxReplyBytes = 1024 * 1024;
/** The largest value that a scan sends. One sibling set may fill a whole frame, so the coordinator reads larger values with a get. */
export const maxScannedValueBytes: number = 2 * maxReplyBytes;

/**
 * Rejects with a StorageError if the data is damaged, or the storage was closed meanwhile.
 */
export async function scanReplica(
  {
    counters,
    engine,
    hlc,
    topology,
  }: Uses<'counters' | 'engine' | 'hlc'> & { readonly topology: () => PlacedTopology },
  range: Range & ReadOptions,
  request: ReplicaScan | GroupScan,
  keyspace: TopologyKeyspace,
): Promise<ReplicaScanReply> {
  const records = recordsIn(keyspace);
  counters.replicaScans += 1;
  const values = request.want === 'value';
  const limit = Math.min(Math.max(1, request.limit), maxScanEntries);
  const maxBytes = Math.min(request.maxBytes, maxReplyBytes);
  const maxValueBytes = Math.min(maxScannedValueBytes, 'maxValueBytes' in request ? request.maxValueBytes : Infinity);
  const { deadBy } = request;
  // In a keyspace without siblings or registers, the storage engine itself skips deleted and expired records.
  const omittedKeys =
    deadBy === undefined || kindOf(keyspace) === 'plain' ? undefined : new OmittedKeys(records, deadBy);
  const partitioning = partitioningOf(topology().state);
  const partitions = [range.partition, ...('others' in request ? request.others : [])];
  const filter = partitioning.filterFor(partitions, request.segment);
  // In a plain keyspace the engine returns a deleted or expired record only after it has skipped many.
  const isLandmark = (meta: Uint8Array): boolean =>
    deadBy !== undefined && omittedKeys === undefined && (isDeletion(meta) || isExpired({ meta }, deadBy));
  const passes: IteratorOptions['passes'] =
    filter === undefined
      ? omittedKeys?.omits
      : (key, meta) =>
          filter.isElsewhere(key) ? !isLandmark(meta) && filter.maySkip() : omittedKeys?.omits(key, meta) === true;
  const buckets = new Set(partitions.map((partition) => partition >>> partitioning.splits));
  const shown = deadBy === undefined ? everything : { landmarks: maxOmitted, now: deadBy };
  const perPiece = omittedKeys ? sparsePieceEntries : pieceEntries;
  const iterator = engine.iterator({
    ...boundsIn([...buckets], range.keyspaceId, request, records),
    values,
    ...shown,
    ...(passes && { passes }),
    deadlineMs: range.deadlineMs,
    flow: range.flow,
  });
  const entries: ScannedEntry[] = [];
  let deletionsSent = 0;
  const answer = (truncated: boolean): ReplicaScanReply => {
    const digests = omittedKeys?.digests();
    const ofRegisters = records.areRegisters && { registers: true, ...(digests && { leftOut: digests }) };
    const reply = { type: 'replica-scan-reply', entries, truncated, ...ofRegisters } as const;
    // The engine knows the tombstones of a plain keyspace, but not the deletions in registers and sibling sets.
    const deletedKeys =
      iterator.tombstonesSeen + (omittedKeys ? omittedKeys.omitted + omittedKeys.landmarks : deletionsSent);
    if (deletedKeys === 0) return reply;
    return { registers: false, leftOut: noBytes, through: noBytes, ...reply, deletedKeys };
  };
  // Landmarks do not count towards the limit of the request.
  const remaining = (): number => Math.min(limit + (omittedKeys?.landmarks ?? 0), maxScanEntries) - entries.length;
  try {
    for (let bytes = 0; remaining() > 0 && (bytes < maxBytes || entries.length === 0);) {
      const piece = await iterator.takeMany(Math.min(perPiece, remaining()), maxBytes - bytes);
      const [first] = piece;
      if (first === undefined) return answer(false);
      let latest = first.meta;
      for (const { key: storageKey, meta, value } of piece) {
        const key = records.keyIn(storageKey);
        if (filter?.isElsewhere(storageKey) === true) {
          if (entries.length === 0)
            return { ...answer(true), registers: records.areRegisters, leftOut: noBytes, through: key };
          hlc.merge(versionOfMeta(latest));
          return answer(true);
        }
        bytes += key.length + meta.length + (value?.length ?? 0);
        if (compareMetaVersions(meta, latest) > 0) latest = meta;
        if (records.areRegisters && acceptedKindIn(meta) === 'deletion') deletionsSent += 1;
        const isSent = values && value !== undefined && value.length <= maxValueBytes;
        entries.push(isSent ? { key, meta, value } : { key, meta });
      }
      hlc.merge(versionOfMeta(latest));
      // After many omitted entries the reply ends here, so that other requests are not delayed.
      const hasOmittedEnough = (omittedKeys?.omitted ?? 0) >= maxOmitted || piece.at(-1)?.value === undefined;
      if (deadBy !== undefined && hasOmittedEnough) break;
    }
  } finally {
    iterator.close();
  }
  return answer(true);
}

function boundsIn(
  buckets: readonly number[],
  keyspaceId: number,
  request: ReplicaScan | GroupScan,
  records: RangeRecords,
): IteratorOptions {
  const ranges = storageRanges(
    buckets.map((partition) => ({ partition, keyspaceId })),
    request,
    records,
  );
  const reverse = request.type === 'group-scan' && request.order === 'descending';
  if (ranges.length === 1) return { ...ranges[0], reverse };
  return { interleave: { ranges, headBytes: records.rangeOf({ partition: 0, keyspaceId }).gte.length }, reverse };
}
