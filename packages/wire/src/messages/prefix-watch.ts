/**
 * Watches of a prefix: a client's poll of a coordinator, and the coordinator's polls of the members' journals and reads of the changed
 * keys.
 */
import { longBytes, shortBytes } from '../layout/byte-strings.ts';
import { list, type MessageLayouts, optional, struct, trailing, withFiller } from '../layout/composites.ts';
import { maxKeyBytes, meta } from '../layout/fields.ts';
import type { Layout } from '../layout/layout.ts';
import { boolean, choice, constant, u16, u32, u48, u64 } from '../layout/scalars.ts';
import { type Segment, segment } from './segment.ts';
import { type Want, want } from './want.ts';
import {
  type KeySignal,
  keySignal,
  type KeyState,
  keyState,
  maxPollItems,
  maxPollKeys,
  type PackedState,
  packedStates,
  pollKeys,
  type PollReply,
  pollReply,
} from './watch.ts';

export interface Changes {
  readonly type: 'changes';
  readonly prefix: Uint8Array;
  /** The cursor of the last reply. Without a cursor, the node lists the keys first. */
  readonly cursor?: Uint8Array;
  /** The `watcher` and `sent` of the last reply, or 0. They let the node continue without starting from the cursor again. */
  readonly watcher: number;
  readonly received: number;
  /** Keys whose values should have expired. They are read again. Only clients before release 13 name any. */
  readonly expired: readonly Uint8Array[];
  readonly waitMs: number;
  /** If true, the reply may include {@link ChangesReply.unreadable}. */
  readonly wantsUnreadable?: boolean;
  /** Only after `wantsUnreadable`. It asks for {@link ChangesReply.details}. */
  readonly options?: FeedOptions;
}

export interface FeedOptions {
  readonly segment?: Segment;
  /** If true, the node skips the listing, also after a `reset`. */
  readonly startsNow: boolean;
  /** If false, the reply omits the bytes of all values. */
  readonly values: boolean;
}

export interface ChangesDetails {
  /**
   * The feed reports the expiry of every value whose deadline is not before this time, in milliseconds since 1970. A node
   * of release 12 omits it beside an earlier one.
   */
  readonly expiriesFromMs?: number;
  /** True while the node collects the deadlines of older values. Until then, it reports their expiries late. */
  readonly isIndexing: boolean;
  /** The sizes of the values that were left out, in the order of the states. */
  readonly lengths: readonly number[];
}

export interface ChangesReply extends PollReply {
  readonly type: 'changes-reply';
  /** The request's `received`, plus the changes in this reply. It limits the size of the next reply. */
  readonly sent: number;
  readonly states: readonly KeyState[];
  /**
   * The event that follows the states. `reset`: changes may be missing. A listing begins, unless the feed starts now.
   * `synced`: a listing has ended.
   */
  readonly event?: 'reset' | 'synced';
  /** The position after the states and the event. Absent if the request had none and the node is stalled. */
  readonly cursor?: Uint8Array;
  /** True if the node cannot reach enough members now. Another node may be able to. */
  readonly stalled: boolean;
  /** A key that the node cannot read. The cursor cannot advance past it, so another node would repeat all changes since then. */
  readonly unreadable?: Uint8Array;
  readonly details?: ChangesDetails;
  /** Requires `details`, which precedes it in the frame. */
  readonly packed?: readonly PackedState[];
}

/** A place in one member's journal of a keyspace. */
export interface JournalPosition {
  /** The journal's random id. 0 matches any journal. */
  readonly journal: number;
  /** The entries up to this position have been read. */
  readonly position: number;
}

export interface JournalRead {
  readonly type: 'journal-read';
  /** See {@link KeyspaceJournal.since}. */
  readonly since: number;
  readonly prefix: Uint8Array;
  /** Where reading starts. If it is absent, the reply only names the end of the journal. */
  readonly after?: JournalPosition;
  readonly waitMs: number;
  /**
   * True moves the end of the journal up to the present time, even without entries. The positions of all members are then close to each
   * other.
   */
  readonly advances?: boolean;
  /** The read may skip the entries that the node logged up to this epoch. Requires `advances`, which precedes it in the frame. */
  readonly afterEpoch?: number;
  /** Requires `advances`, which precedes it in the frame. */
  readonly segment?: Segment;
}

/** An entry without a version says that a value of the key has expired. */
export interface JournalEntry extends KeySignal {
  readonly position: number;
}

export interface JournalReply {
  readonly type: 'journal-reply';
  readonly entries: readonly JournalEntry[];
  /** Where the next read continues. Absent if entries after the requested position are gone. */
  readonly through?: JournalPosition;
  readonly expiries?: LoggedExpiries;
  /** After a gap: the position from which the entries are complete again. Requires `expiries`, and a member of release 13 or later. */
  readonly oldest?: JournalPosition;
}

/** Times are in milliseconds since 1970. */
export interface LoggedExpiries {
  /** The journal gets an entry for each deadline from this time on. */
  readonly fromMs: number;
  /** The node's _certain time_ (see docs/design/consistency.md). Its journal has no entry for a later deadline yet. */
  readonly certainMs: number;
}

/** Reads keys of a last-write-wins keyspace at an owner, in any partitions. */
export interface ReplicaReadMany {
  readonly type: 'replica-read-many';
  readonly want: Want;
  readonly keys: readonly Uint8Array[];
}

/** An owner's record of a key. The value is empty if only the version was wanted. */
export interface HeldKey {
  readonly meta: Uint8Array;
  readonly value: Uint8Array;
}

export interface ReplicaReadManyReply {
  readonly type: 'replica-read-many-reply';
  /**
   * The records, in the order of the keys. An item is undefined if the owner has no record, does not serve the key now, or the reply
   * is full.
   */
  readonly records: readonly (HeldKey | undefined)[];
}

export type ChangesMessage = Changes | ChangesReply;
export type JournalMessage = JournalRead | JournalReply | ReplicaReadMany | ReplicaReadManyReply;

/** The setting of a keyspace whose members keep journals of their changes. */
export interface KeyspaceJournal {
  readonly keyspaceId: number;
  /** How long entries are kept. */
  readonly keptMs: number;
  /** The epoch since which the keyspace has had journals without a break. */
  readonly since: number;
}

export const keyspaceJournals: Layout<readonly KeyspaceJournal[]> = list(
  struct<KeyspaceJournal>({ keyspaceId: u32, keptMs: u48, since: u64 }),
  1024,
);

const prefix = shortBytes(0, maxKeyBytes);
const cursor = optional(shortBytes(1, 0xffff));
const position = struct<JournalPosition>({ journal: u32, position: u64 });
const place = optional(position);
const event = optional(choice<NonNullable<ChangesReply['event']>>({ reset: 1, synced: 2 }));
const states = list(struct<KeyState>(keyState), maxPollItems);
const entries = list(struct<JournalEntry>({ position: u64, ...keySignal }), maxPollItems);
const records = list(optional(struct<HeldKey>({ meta, value: longBytes })), maxPollKeys);

const feedOptions = struct<FeedOptions>({ segment: optional(segment), startsNow: boolean, values: boolean });
const details = struct<ChangesDetails>({
  expiriesFromMs: optional(u48),
  isIndexing: boolean,
  lengths: list(u32, 1024 * maxPollItems),
});
const expiries = struct<LoggedExpiries>({ fromMs: u48, certainMs: u48 });

export const changesMessages: MessageLayouts<ChangesMessage> = {
  changes: [
    144,
    {
      prefix,
      cursor,
      watcher: u48,
      received: u48,
      expired: pollKeys,
      waitMs: u16,
      wantsUnreadable: trailing(boolean),
      options: trailing(feedOptions),
    },
  ],
  'changes-reply': [
    145,
    withFiller<ChangesReply>(
      {
        type: constant('changes-reply'),
        ...pollReply,
        states,
        event,
        cursor,
        stalled: boolean,
        unreadable: trailing(prefix),
        details: trailing(details),
        packed: packedStates,
      },
      'unreadable',
      new Uint8Array(0),
      (field) => field instanceof Uint8Array && field.length === 0,
    ),
  ],
};

export const journalMessages: MessageLayouts<JournalMessage> = {
  'journal-read': [
    146,
    withFiller<JournalRead>(
      {
        type: constant('journal-read'),
        since: u64,
        prefix,
        after: place,
        waitMs: u16,
        advances: trailing(boolean),
        afterEpoch: trailing(u48),
        segment: trailing(segment),
      },
      'afterEpoch',
      2 ** 48 - 1,
    ),
  ],
  'journal-reply': [147, { entries, through: place, expiries: trailing(expiries), oldest: trailing(position) }],
  'replica-read-many': [148, { want, keys: pollKeys }],
  'replica-read-many-reply': [149, { records }],
};
