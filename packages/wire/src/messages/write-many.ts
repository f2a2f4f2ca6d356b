/** The writes of many keys to one owner. Each record means the same as a `replica-write`, and has its own outcome. */
import type { Version } from '@kv/quorum';
import { longBytes, text } from '../layout/byte-strings.ts';
import { list, type MessageLayouts, oneOf, struct } from '../layout/composites.ts';
import { key, meta, version } from '../layout/fields.ts';

export const maxWrittenRecords = 256;

export interface KeyRecord {
  readonly key: Uint8Array;
  readonly meta: Uint8Array;
  readonly value: Uint8Array;
}

export interface ReplicaWriteMany {
  readonly type: 'replica-write-many';
  /** In any partitions of a last-write-wins keyspace. */
  readonly records: readonly KeyRecord[];
}

export type RecordOutcome =
  | { readonly outcome: 'applied' }
  | { readonly outcome: 'superseded'; readonly version: Version }
  | { readonly outcome: 'error'; readonly code: string };

/** Sent once each record is durable or has failed. */
export interface ReplicaWriteManyReply {
  readonly type: 'replica-write-many-reply';
  /** In the order of the records. */
  readonly outcomes: readonly RecordOutcome[];
}

export type WriteManyMessage = ReplicaWriteMany | ReplicaWriteManyReply;

const keyRecord = struct<KeyRecord>({ key, meta, value: longBytes });
const outcome = oneOf<RecordOutcome, 'outcome'>('outcome', {
  applied: [1, {}],
  superseded: [2, { version }],
  error: [3, { code: text(64) }],
});

export const writeManyMessages: MessageLayouts<WriteManyMessage> = {
  'replica-write-many': [226, { records: list(keyRecord, maxWrittenRecords) }],
  'replica-write-many-reply': [227, { outcomes: list(outcome, maxWrittenRecords) }],
};
