/** How far the cluster has erased deleted values. See docs/formats/node-records.md#erasure. */
import { text } from '../layout/byte-strings.ts';
import { list, optional, struct } from '../layout/composites.ts';
import { u48, u64 } from '../layout/scalars.ts';
import { type VersionedRecord, versionedRecord } from '../layout/versioned.ts';
import {
  type CompletedErasure,
  completedErasure,
  type ErasurePass,
  erasurePass,
  type IndexKeysLeft,
  indexKeysLeft,
} from '../messages/erasure.ts';

/** A pass for which this member has begun to rewrite its files. */
export interface BegunRewrite {
  readonly pass: ErasurePass;
  /** The storage engine resumes the rewrite with this cut. */
  readonly cut: { readonly sequence: number; readonly segment: number };
}

export interface ErasureRecord {
  /** When this member first found a pass due, in milliseconds since 1970. */
  readonly firstDueMs?: number | undefined;
  readonly completed?: CompletedErasure | undefined;
  readonly rewrite?: BegunRewrite | undefined;
}

const rewrite = struct<BegunRewrite>({ pass: erasurePass, cut: struct({ sequence: u64, segment: u64 }) });

export const erasureRecord: VersionedRecord<ErasureRecord> = versionedRecord(
  'an erasure record',
  1,
  struct<ErasureRecord>({
    firstDueMs: optional(u48),
    completed: optional(completedErasure),
    rewrite: optional(rewrite),
  }),
);

/** The deleted index keys that the pass with this id leaves in the files. */
interface IndexKeysOfPass {
  readonly id: number;
  readonly left: IndexKeysLeft;
}

/** This record is separate from the erasure record, whose stored layout is older and frozen. */
export interface IndexKeysRecord {
  /** The index keys that the completed pass has left on all nodes. */
  readonly completed?: IndexKeysOfPass | undefined;
  /** The index keys that a pass leaves on this node. */
  readonly own?: IndexKeysOfPass | undefined;
}

const ofPass = optional(struct<IndexKeysOfPass>({ id: u48, left: indexKeysLeft }));

export const indexKeysRecord: VersionedRecord<IndexKeysRecord> = versionedRecord(
  'a record of index keys',
  1,
  struct<IndexKeysRecord>({ completed: ofPass, own: ofPass }),
);

/** How far a single node has read its keys in a step of this pass. This record is also separate from the erasure record. */
export interface SweepRecord {
  readonly pass: ErasurePass;
  readonly partitions: number;
  /** The ranges below this index are done. The index of a range is its keyspace's id times `partitions`, plus its partition. */
  readonly next: number;
}

export const sweepRecord: VersionedRecord<SweepRecord> = versionedRecord(
  'a record of a sweep',
  1,
  struct<SweepRecord>({ pass: erasurePass, partitions: u48, next: u64 }),
);

export interface LogLease {
  readonly name: string;
  /** Nobody has fetched the kept log after this time, in milliseconds since 1970. */
  readonly usedUntilMs: number;
}

export const logLeasesRecord: VersionedRecord<readonly LogLease[]> = versionedRecord(
  'a record of leases',
  1,
  list(struct<LogLease>({ name: text(255), usedUntilMs: u48 }), 65_536),
);
