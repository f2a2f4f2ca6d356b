/**
 * A restore writes many values in one request, in the form in which they were stored.
 */
import type { Version } from '@kv/quorum';
import { longBytes } from '../layout/byte-strings.ts';
import { list, type MessageLayouts, optional, struct } from '../layout/composites.ts';
import { type Content, content, key, meta, version } from '../layout/fields.ts';
import { u16, u48 } from '../layout/scalars.ts';
import { clientPageMessages, type Page } from './page.ts';
import type { KeyRecord } from './write-many.ts';

export const maxPageRecords = 256;
/** The most uncompressed bytes of all values in a page, unless it has only one value. A node decompresses them in one step. */
export const maxPageRawBytes: number = 4 * 1024 * 1024;

export interface PageRecord extends Content {
  readonly key: Uint8Array;
  /** The expiry time, in milliseconds since 1970. If it is absent, the value never expires, whatever the time to live of the keyspace. */
  readonly deadline?: number | undefined;
}

/** An admin sends this page to any node. It is answered by `write-reply`, once a quorum of the owners has each record. */
export interface RestorePage {
  readonly type: 'restore-page';
  /** The version of every record. The client stamps it, so a page that arrives late cannot win over later writes. */
  readonly version: Version;
  /** At least one, in ascending order of their keys. */
  readonly records: readonly PageRecord[];
}

/** A coordinator of 0.12.0 sends this page to an owner. It is answered by `replica-write-reply`, once all records are durable. */
export interface ReplicaPage {
  readonly type: 'replica-page';
  readonly partition: number;
  /** The key of the first record. The page is routed, held and refused like a write of this key. */
  readonly key: Uint8Array;
  /** At least one record. All have the same version, and belong to the partition. */
  readonly records: readonly KeyRecord[];
}

export type PageMessage = Page | RestorePage | ReplicaPage;

const pageRecord = struct<PageRecord>({ key, deadline: optional(u48), ...content });
const replicaRecord = struct<KeyRecord>({ key, meta, value: longBytes });

/** The client's bundle for Node has these messages, and its bundle for browsers does not. */
export const pageMessages: MessageLayouts<PageMessage> = {
  ...clientPageMessages,
  'restore-page': [130, { version, records: list(pageRecord, maxPageRecords) }],
  'replica-page': [131, { partition: u16, key, records: list(replicaRecord, maxPageRecords) }],
};
