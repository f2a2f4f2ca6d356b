/**
 * The messages of a rebalance, by which one member takes over another's copy of a range. The range is a partition of
 * the keyspace that the frame names. `since` is the epoch in which the step began, and identifies it: a member that
 * knows a different step refuses.
 */
import type { Stamp } from '@kv/quorum';
import { longBytes, shortBytes } from '../layout/byte-strings.ts';
import { list, type MessageLayouts, optional, struct, trailing } from '../layout/composites.ts';
import { key, type KeyRange, lostKeys, meta, stamp, uuid } from '../layout/fields.ts';
import { boolean, choice, u16, u32, u64 } from '../layout/scalars.ts';
import type { TreeDigest } from './tree.ts';

/** Asks the sender of a range for stored entries: the next ones in key order, or those of specific keys. */
export interface CopyRange {
  readonly type: 'copy-range';
  readonly partition: number;
  readonly since: number;
  /** The last key that the receiver already has; absent for the first page. */
  readonly after?: Uint8Array;
  /** If this list is not empty, only these keys are requested. It has at most 1024. */
  readonly keys: readonly Uint8Array[];
  readonly maxBytes: number;
}

/** An entry as it is stored. */
export interface CopiedEntry {
  readonly key: Uint8Array;
  /** Empty if the key has no entry. */
  readonly meta: Uint8Array;
  /** The meta names its compression. Absent for a deletion. */
  readonly value?: Uint8Array;
}

export interface CopiedRange {
  readonly type: 'copied-range';
  readonly entries: readonly CopiedEntry[];
  /** True if no more entries follow. */
  readonly isLast: boolean;
  /** Always 0. The layout keeps the field, because nodes of 0.12.0 expect it. */
  readonly busyForMs: number;
}

/** Asks a sender for the keys that were written during the step. */
export interface ChangeLogRead {
  readonly type: 'change-log-read';
  readonly partition: number;
  readonly since: number;
  /** Where reading starts. If it is absent, or older than the sender's last start, the log is read from its beginning. */
  readonly after?: ChangeLogCursor;
}

export interface ChangeLogCursor {
  /** The generation of the sender. */
  readonly generation: number;
  readonly position: number;
}

export interface ChangedKey {
  readonly key: Uint8Array;
  /** The present version, as in hash trees. Absent if the record was purged. */
  readonly version?: Uint8Array | undefined;
}

export interface ChangeLogPage {
  readonly type: 'change-log-page';
  readonly changes: readonly ChangedKey[];
  readonly cursor: ChangeLogCursor;
  readonly isLast: boolean;
  /** The sender's purge watermark. */
  readonly watermark: Stamp;
  /** The root of the sender's hash tree after these changes. Only a last page has it, if the tree is complete. */
  readonly root?: TreeDigest;
}

/**
 * Asks an owner to adopt the frame's epoch durably. If the node no longer owns the range in that epoch, it stops
 * deciding for the range.
 */
export interface HandOver {
  readonly type: 'hand-over';
  readonly partition: number;
  readonly since: number;
}

/**
 * The limits that the next owner inherits: the writes that it must refuse and, in a strong range, the promises that it
 * must keep.
 */
export interface HandedOver {
  readonly type: 'handed-over';
  readonly watermark: Stamp;
  readonly sealed: Stamp;
  readonly hintsSealed: Stamp;
  /** Storage keys of the range that this member has lost to corruption. */
  readonly lost: readonly KeyRange[];
}

/** Sent to the member that coordinates the rebalance. It gets no reply. */
export interface MovesTold {
  readonly type: 'moves-told';
  /** At most 65,536 reports. */
  readonly reports: readonly MoveReport[];
  /** The hints that the node still keeps for others, plus one until it has handed its journals over. It leaves only when this is 0. */
  readonly hintsLeft: number;
  readonly journals?: JournalsHandedOver;
}

/** Reports that the keeper has all journals that the sender must hand over in this epoch. */
export interface JournalsHandedOver {
  readonly keeper: string;
  readonly epoch: number;
}

export interface MoveReport {
  readonly partition: number;
  readonly keyspaceId: number;
  readonly since: number;
  /** `nothing`: the step is still in progress. */
  readonly done: 'nothing' | 'copied' | 'taken';
  /** Always 0; unused. */
  readonly bytesLeft: number;
}

export type RebalanceMessage =
  ChangeLogPage | ChangeLogRead | CopyRange | CopiedRange | HandOver | HandedOver | MovesTold;

/** The most keys in a page of a change log. */
export const maxChangedKeys = 1024;

const entry = struct<CopiedEntry>({ key, meta, value: optional(longBytes) });
const done = choice<MoveReport['done']>({ nothing: 0, copied: 1, taken: 2 });
const report = struct<MoveReport>({ partition: u16, keyspaceId: u32, since: u64, done, bytesLeft: u64 });
const journals = trailing(struct<JournalsHandedOver>({ keeper: uuid, epoch: u64 }));
const cursor = struct<ChangeLogCursor>({ generation: u64, position: u64 });
const changes = list(struct<ChangedKey>({ key, version: optional(shortBytes(1, 255)) }), maxChangedKeys);
const root = optional(struct<TreeDigest>({ high: u32, low: u32 }));

export const rebalanceMessages: MessageLayouts<RebalanceMessage> = {
  'copy-range': [90, { partition: u16, since: u64, after: optional(key), keys: list(key, 1024), maxBytes: u32 }],
  'copied-range': [91, { entries: list(entry, 65536), isLast: boolean, busyForMs: u64 }],
  'hand-over': [92, { partition: u16, since: u64 }],
  'handed-over': [93, { watermark: stamp, sealed: stamp, hintsSealed: stamp, lost: lostKeys }],
  'moves-told': [94, { reports: list(report, 65536), hintsLeft: u32, journals }],
  'change-log-read': [180, { partition: u16, since: u64, after: optional(cursor) }],
  'change-log-page': [181, { changes, cursor, isLast: boolean, watermark: stamp, root }],
};
