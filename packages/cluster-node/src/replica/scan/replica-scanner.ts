/** Reads a stretch of one range of this member's own storage: bounded, in pieces, off the calling thread where it must. */
import type { ReadOptions } from '@kv/lsm-storage/core';
import {
  compareMetaVersions,
  maxScanEntries,
  type ReplicaScan,
  type ReplicaScanReply,
  type ScannedEntry,
  type TopologyKeyspace,
  versionOfMeta,
} from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import { kindOf } from '../../base/keyspace-kind.ts';
import type { Range } from '../../base/range.ts';
import { recordsIn } from '../ranges/range-records.ts';
import { OmittedKeys } from './omitted-keys.ts';
import { storageRange } from './scan-range.ts';

/** What is read at once: of entries in memory about as many as take half a millisecond. */
const pieceEntries = 512;
/** The same where others lie between them that are not told. */
const sparsePieceEntries = 64;
/** Of what is not told, about as many entries as are passed in a millisecond or two. */
const maxOmitted = 4096;
/** The coordinator judges deadlines, not the replicas. */
const everything = { tombstones: true, now: 0 } as const;
const maxReplyBytes = 1024 * 1024;
const maxValueBytes = 2 * maxReplyBytes;

/** Rejects with a StorageError when what is stored is damaged, or the storage was closed meanwhile. */
export async function scanReplica(
  { counters, engine, hlc }: Uses<'counters' | 'engine' | 'hlc'>,
  range: Range & ReadOptions,
  request: ReplicaScan,
  keyspace: TopologyKeyspace,
): Promise<ReplicaScanReply> {
  const records = recordsIn(keyspace);
  counters.replicaScans += 1;
  const values = request.want === 'value';
  const limit = Math.min(Math.max(1, request.limit), maxScanEntries);
  const maxBytes = Math.min(request.maxBytes, maxReplyBytes);
  const bounds = storageRange(range, request, records);
  const { deadBy } = request;
  // In a keyspace without siblings or registers the storage engine itself skips dead records.
  const omittedKeys =
    deadBy === undefined || kindOf(keyspace) === 'plain' ? undefined : new OmittedKeys(records, deadBy);
  const filter = omittedKeys && { passes: omittedKeys.omits };
  const shown = deadBy === undefined ? everything : { landmarks: maxOmitted, now: deadBy, ...filter };
  const perPiece = omittedKeys ? sparsePieceEntries : pieceEntries;
  const iterator = engine.iterator({ ...bounds, values, ...shown, deadlineMs: range.deadlineMs });
  const entries: ScannedEntry[] = [];
  const answer = (truncated: boolean): ReplicaScanReply => {
    const digests = omittedKeys?.digests();
    const ofRegisters = records.areRegisters && { registers: true, ...(digests && { leftOut: digests }) };
    return { type: 'replica-scan-reply', entries, truncated, ...ofRegisters };
  };
  // Landmarks do not count towards the limit of the request.
  const remaining = (): number => Math.min(limit + (omittedKeys?.landmarks ?? 0), maxScanEntries) - entries.length;
  try {
    for (let bytes = 0; remaining() > 0 && (bytes < maxBytes || entries.length === 0); ) {
      const piece = await iterator.takeMany(Math.min(perPiece, remaining()), maxBytes - bytes);
      const [first] = piece;
      if (first === undefined) return answer(false);
      let latest = first.meta;
      for (const { key: storageKey, meta, value } of piece) {
        const key = records.keyIn(storageKey);
        bytes += key.length + meta.length + (value?.length ?? 0);
        if (compareMetaVersions(meta, latest) > 0) latest = meta;
        // A set of siblings may fill a frame alone. So a large one is sent without its value, and the coordinator reads the key by itself.
        const isSent = values && value !== undefined && value.length <= maxValueBytes;
        entries.push(isSent ? { key, meta, value } : { key, meta });
      }
      hlc.merge(versionOfMeta(latest));
      // After many entries that were left out, the answer ends here, so that other requests have their turn.
      const hasOmittedEnough = (omittedKeys?.omitted ?? 0) >= maxOmitted || piece.at(-1)?.value === undefined;
      if (deadBy !== undefined && hasOmittedEnough) break;
    }
  } finally {
    iterator.close();
  }
  return answer(true);
}
