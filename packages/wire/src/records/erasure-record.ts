/** How far the cluster has erased deleted values. See docs/formats/erasure.md. */
import { optional, struct } from '../layout/composites.ts';
import { u48, u64 } from '../layout/scalars.ts';
import { type VersionedRecord, versionedRecord } from '../layout/versioned.ts';
import { type CompletedErasure, completedErasure, type ErasurePass, erasurePass } from '../messages/erasure.ts';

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
