/**
 * The requests and responses of an `@kv/anti-entropy` exchange, in which two owners compare their hash trees (Merkle
 * trees) of one partition of the keyspace that the frame names.
 */
import type { Stamp } from '@kv/quorum';
import { longBytes, shortBytes } from '../layout/byte-strings.ts';
import { list, type MessageLayouts, optional, struct } from '../layout/composites.ts';
import { key, stamp } from '../layout/fields.ts';
import { u16, u32, u8 } from '../layout/scalars.ts';

export interface TreeCompare {
  readonly type: 'tree-compare';
  readonly partition: number;
  readonly level: number;
  /** Numbers of nodes of that level, at most 4096. */
  readonly nodes: readonly number[];
  /** Eight bytes for each node. */
  readonly hashes: Uint8Array;
  /** The sender's purge watermark of the range. */
  readonly watermark: Stamp;
}

export interface TreeCompareReply {
  readonly type: 'tree-compare-reply';
  /** Levels of the sender's tree. */
  readonly levels: number;
  /** The requested nodes that differ, at most 4096. */
  readonly differing: readonly number[];
  /** The sender's purge watermark of the range. */
  readonly watermark: Stamp;
}

export interface TreeList {
  readonly type: 'tree-list';
  readonly partition: number;
  readonly level: number;
  readonly nodes: readonly number[];
  /** The listing starts after `after`, and includes `through`. */
  readonly after?: Uint8Array | undefined;
  readonly through?: Uint8Array | undefined;
  readonly limit: number;
}

export interface TreeEntry {
  readonly key: Uint8Array;
  /**
   * The version as trees hash it; for a value or a tombstone `u48 ms · u16 counter · 16 bytes actor`. At most 255
   * bytes.
   */
  readonly version: Uint8Array;
}

export interface TreeListReply {
  readonly type: 'tree-list-reply';
  /** In byte order of the keys, at most 1024. */
  readonly entries: readonly TreeEntry[];
  /** The key at which the listing was cut short; absent if it is complete. */
  readonly through?: Uint8Array | undefined;
}

export type TreeMessage = TreeCompare | TreeCompareReply | TreeList | TreeListReply;

const nodes = list(u32, 4096);
const entry = struct<TreeEntry>({ key, version: shortBytes(1, 255) });

export const treeMessages: MessageLayouts<TreeMessage> = {
  'tree-compare': [24, { partition: u16, level: u8, nodes, hashes: longBytes, watermark: stamp }],
  'tree-compare-reply': [25, { levels: u8, differing: nodes, watermark: stamp }],
  'tree-list': [26, { partition: u16, level: u8, nodes, after: optional(key), through: optional(key), limit: u16 }],
  'tree-list-reply': [27, { entries: list(entry, 1024), through: optional(key) }],
};
