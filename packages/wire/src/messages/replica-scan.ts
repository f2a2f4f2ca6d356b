/** A coordinator's requests to the owners of one partition or of a group of partitions, for a page of a scan. */
import { longBytes, shortBytes } from '../layout/byte-strings.ts';
import { list, type MessageLayouts, optional, struct, trailing, withFiller } from '../layout/composites.ts';
import { key, maxKeyBytes, meta } from '../layout/fields.ts';
import { boolean, constant, u16, u32, u48 } from '../layout/scalars.ts';
import { type Draft, straight } from '../layout/straight.ts';
import type { HeldKey } from './prefix-watch.ts';
import { boundsFields as bounds, type ScanBounds, type ScanOrder, scanOrder } from './scan-bounds.ts';
import { entries, maxScanEntries, readEntries, type ScannedEntry, writeEntries } from './scan.ts';
import { type Segment, segment } from './segment.ts';
import { type Want, want } from './want.ts';

export interface ReplicaScan extends ScanBounds {
  readonly type: 'replica-scan';
  readonly partition: number;
  /** The reply starts after this key. */
  readonly after?: Uint8Array;
  /** The maximum number of entries, 1 to 1024. */
  readonly limit: number;
  /** The reply ends with the entry that brings its keys, metas and values to this many bytes. */
  readonly maxBytes: number;
  readonly want: Want;
  /**
   * Milliseconds since 1970. The owner leaves out most keys that are deleted or have expired by then.
   */
  readonly deadBy?: number;
  /** The owner leaves out the keys of other segments. */
  readonly segment?: Segment;
}

/** The maximum number of partitions in a group. */
export const maxGroupPartitions = 256;

/** Partitions that the recipient owns. */
interface PartitionGroup {
  readonly partition: number;
  /** The other partitions of the group, at most 255. */
  readonly others: readonly number[];
}

/** Like {@link ReplicaScan}, for the keys of all partitions of a group in one order. */
export interface GroupScan extends PartitionGroup, Omit<ReplicaScan, 'type' | 'after'> {
  readonly type: 'group-scan';
  readonly order: ScanOrder;
  /** An entry with a larger value is sent without it. */
  readonly maxValueBytes: number;
}

/** Asks an owner whether it has the same records as the sender in all partitions of a group. */
export interface GroupCompare extends PartitionGroup {
  readonly type: 'group-compare';
  /** The two halves of the XOR of the roots of the partitions' hash trees. */
  readonly high: number;
  readonly low: number;
}

export interface GroupCompareReply {
  readonly type: 'group-compare-reply';
  /** True if the records are the same. False if they differ, or if the owner cannot tell. */
  readonly isSame: boolean;
}

export interface ReplicaScanReply {
  readonly type: 'replica-scan-reply';
  /** At most 1024 entries, in the requested order. They include tombstones unless the request had `deadBy`. */
  readonly entries: readonly ScannedEntry[];
  /** True if more entries may follow. */
  readonly truncated: boolean;
  /** True in a strong keyspace. */
  readonly registers?: boolean;
  /**
   * Present in a strong keyspace if deletions were left out because of `deadBy`. It has 8 bytes for each entry and 8
   * for the end: a digest of the deletions left out right before that position, or zeros if there are none.
   */
  readonly leftOut?: Uint8Array;
  /**
   * Only in a truncated reply without entries: the last key that the owner has examined. It belongs to
   * another partition or segment, whose keys are stored between those that were asked for. An empty key means none.
   */
  readonly through?: Uint8Array;
  /**
   * The deleted and expired keys that the owner has passed, if there were any. Only
   * together with the three fields that precede it in the frame.
   */
  readonly deletedKeys?: number;
}

/** Asks for the records of keys that owners have listed, in any partitions. */
export interface ScanValues {
  readonly type: 'scan-values';
  /** At most 1024 keys. */
  readonly keys: readonly Uint8Array[];
  /** The reply ends with the record that brings its values to this many bytes. */
  readonly maxBytes: number;
  /** A record with a larger value is not sent. */
  readonly maxValueBytes: number;
}

export interface ScanValuesReply {
  readonly type: 'scan-values-reply';
  /** The records of the first keys of the request. An item is undefined if the node has no record, or if its value is too large. */
  readonly records: readonly (HeldKey | undefined)[];
}

export type ReplicaScanMessage =
  ReplicaScan | ReplicaScanReply | GroupScan | GroupCompare | GroupCompareReply | ScanValues | ScanValuesReply;

const group = { partition: u16, others: list(u16, maxGroupPartitions - 1) };

const selection = { deadBy: trailing(u48), segment: trailing(segment) };
const noDeadBy = 2 ** 48 - 1;

const keyOrEmpty = shortBytes(0, maxKeyBytes);

const replicaScanReply = straight<ReplicaScanReply>(
  struct<ReplicaScanReply>({
    type: constant('replica-scan-reply'),
    entries,
    truncated: boolean,
    registers: trailing(boolean),
    leftOut: trailing(longBytes),
    through: trailing(keyOrEmpty),
    deletedKeys: trailing(u32),
  }),
  {
    read(from) {
      const reply: Draft<ReplicaScanReply> = {
        type: 'replica-scan-reply',
        entries: readEntries(from),
        truncated: boolean.read(from),
      };
      if (from.remaining > 0) reply.registers = boolean.read(from);
      if (from.remaining > 0) reply.leftOut = longBytes.read(from);
      if (from.remaining > 0) reply.through = keyOrEmpty.read(from);
      if (from.remaining > 0) reply.deletedKeys = u32.read(from);
      return reply;
    },
    write(to, message) {
      writeEntries(to, message.entries);
      boolean.write(to, message.truncated);
      if (to.hasTrailing(message.registers)) boolean.write(to, message.registers);
      if (to.hasTrailing(message.leftOut)) longBytes.write(to, message.leftOut);
      if (to.hasTrailing(message.through)) keyOrEmpty.write(to, message.through);
      if (to.hasTrailing(message.deletedKeys)) u32.write(to, message.deletedKeys);
    },
  },
);

export const replicaScanMessages: MessageLayouts<ReplicaScanMessage> = {
  'replica-scan': [
    70,
    withFiller<ReplicaScan>(
      {
        type: constant('replica-scan'),
        partition: u16,
        ...bounds,
        after: optional(key),
        limit: u16,
        maxBytes: u32,
        want,
        ...selection,
      },
      'deadBy',
      noDeadBy,
    ),
  ],
  'replica-scan-reply': [71, replicaScanReply],
  'group-scan': [
    74,
    withFiller<GroupScan>(
      {
        type: constant('group-scan'),
        ...group,
        ...bounds,
        order: scanOrder,
        limit: u16,
        maxBytes: u32,
        maxValueBytes: u32,
        want,
        ...selection,
      },
      'deadBy',
      noDeadBy,
    ),
  ],
  'group-compare': [75, { ...group, high: u32, low: u32 }],
  'group-compare-reply': [76, { isSame: boolean }],
  'scan-values': [171, { keys: list(key, maxScanEntries), maxBytes: u32, maxValueBytes: u32 }],
  'scan-values-reply': [172, { records: list(optional(struct<HeldKey>({ meta, value: longBytes })), maxScanEntries) }],
};
