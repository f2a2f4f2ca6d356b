/** The stored records of a member's journal of one keyspace. A persistent format: see docs/formats/journal.md. */
import { list, optional, struct } from '../layout/composites.ts';
import type { Layout } from '../layout/layout.ts';
import { u32, u48, u64 } from '../layout/scalars.ts';
import { type VersionedRecord, versionedRecord } from '../layout/versioned.ts';
import { type KeySignal, keySignal } from '../messages/watch.ts';

/** Stored at the position 0. */
export interface JournalHeader {
  /** Random, and never 0. */
  readonly id: number;
  /** The entries up to this position are gone. */
  readonly trimmed: number;
}

export const journalHeader: VersionedRecord<JournalHeader> = versionedRecord(
  'the header of a journal',
  1,
  struct<JournalHeader>({ id: u32, trimmed: u64 }),
);

/** Entries that the member logs from this epoch on have positions from this certain time on, in milliseconds since 1970. */
export interface EpochMark {
  readonly epoch: number;
  readonly ms: number;
}

/** The system record `journal-times`, which holds for all journals of a member. */
export interface JournalTimesRecord {
  /** The member may have lost entries from before this certain time. Absent if it has lost some, and does not know the time yet. */
  readonly wholeFromMs?: number;
  /** In the order of their epochs. */
  readonly marks: readonly EpochMark[];
}

const times = struct<JournalTimesRecord>({
  wholeFromMs: optional(u48),
  marks: list(struct<EpochMark>({ epoch: u48, ms: u48 }), 1024),
});

export const journalTimesRecord: VersionedRecord<JournalTimesRecord> = versionedRecord(
  'the times of the journals',
  1,
  times,
);

/** Stored at the position 0 of the copy of another member's journal, once that copy is complete. */
export interface KeptJournalHeader extends JournalHeader {
  readonly times: JournalTimesRecord;
}

export const keptJournalFields: Layout<KeptJournalHeader> = struct<KeptJournalHeader>({ id: u32, trimmed: u64, times });

export const keptJournalHeader: VersionedRecord<KeptJournalHeader> = versionedRecord(
  'the header of a kept journal',
  1,
  keptJournalFields,
);

/** Says that the member has stored a new record of a key. */
export const journalEntry: VersionedRecord<KeySignal> = versionedRecord(
  'an entry of a journal',
  1,
  struct<KeySignal>(keySignal),
);
