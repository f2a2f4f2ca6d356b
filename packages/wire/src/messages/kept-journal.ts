/** A node that leaves gracefully copies its journals to a node that stays, their _keeper_. Watchers then read them there. */
import { shortBytes } from '../layout/byte-strings.ts';
import { list, optional, struct, trailing } from '../layout/composites.ts';
import type { MessageLayouts } from '../layout/composites.ts';
import { maxKeyBytes, uuid } from '../layout/fields.ts';
import { u32, u48, u64 } from '../layout/scalars.ts';
import { type KeptJournalHeader, keptJournalFields } from './journal-header.ts';
import type { JournalEntry, JournalPosition } from './prefix-watch.ts';
import { type Segment, segment } from './segment.ts';
import { keySignal, maxPollItems } from './watch.ts';

/** One page of a journal of the frame's keyspace. */
export interface KeepJournal {
  readonly type: 'keep-journal';
  /** The member that has logged the entries: the sender, or a former member whose keeper it is. */
  readonly member: string;
  /** See `KeyspaceJournal.since`. */
  readonly since: number;
  /** The id of the journal, or 0 if the sender has lost it. */
  readonly journal: number;
  /** The position of the last entry of the page before, or 0 for the first page. */
  readonly after: number;
  readonly entries: readonly JournalEntry[];
  /** Comes with the last page, and completes the copy. */
  readonly header?: KeptJournalHeader;
}

/** The reply that confirms that the page is durable. */
export interface JournalKept {
  readonly type: 'journal-kept';
}

/** Like `journal-read`, for the journal of a former member. It never waits. */
export interface KeptJournalRead {
  readonly type: 'kept-journal-read';
  readonly member: string;
  readonly since: number;
  readonly prefix: Uint8Array;
  readonly after: JournalPosition;
  /** See `TaggedPlace.afterEpoch`. */
  readonly afterEpoch?: number;
  readonly segment?: Segment;
}

/** The position after the last entry of a former member's journal. */
export const journalEnd: number = Number.MAX_SAFE_INTEGER;

export type KeptJournalMessage = KeepJournal | JournalKept | KeptJournalRead;

const entries = list(struct<JournalEntry>({ position: u64, ...keySignal }), maxPollItems);
const place = struct<JournalPosition>({ journal: u32, position: u64 });

export const keptJournalMessages: MessageLayouts<KeptJournalMessage> = {
  'keep-journal': [
    151,
    { member: uuid, since: u64, journal: u32, after: u64, entries, header: optional(keptJournalFields) },
  ],
  'journal-kept': [152, {}],
  'kept-journal-read': [
    153,
    {
      member: uuid,
      since: u64,
      prefix: shortBytes(0, maxKeyBytes),
      after: place,
      afterEpoch: optional(u48),
      segment: trailing(segment),
    },
  ],
};
