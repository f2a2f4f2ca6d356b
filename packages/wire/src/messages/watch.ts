/**
 * Watches of keys. A client subscribes to keys at a coordinator, and the coordinator at their owners. Both use the same long poll: see
 * `Subscription`.
 */
import { type Receipt, sameVersion, type Version } from '@kv/quorum';
import { longBytes, shortBytes, text } from '../layout/byte-strings.ts';
import { type Fields, list, type MessageLayouts, optional, struct, trailing } from '../layout/composites.ts';
import { contentType, key, version } from '../layout/fields.ts';
import type { Layout } from '../layout/layout.ts';
import { boolean, u8, u16, u32, u48 } from '../layout/scalars.ts';
import { receipt } from './receipt.ts';
import { maxContextBytes } from './sibling-context.ts';

/** The most keys that one poll adds, and the most that it removes. */
export const maxPollKeys = 256;
/** The most states, signals or journal entries in one reply. */
export const maxPollItems = 1024;

/** The first release whose clients accept {@link PackedState}, and whose nodes accept `JournalReply.oldest`. */
export const packedStatesRelease = 13;

/** Changes the keys that a watcher watches, and asks for their new states. */
export interface KeyPoll {
  /** The id from the last reply. 0 creates a watcher. */
  readonly watcher: number;
  /** Increases with each poll. A poll that arrives after a later one changes nothing. */
  readonly sequence: number;
  /** The `sent` of the last reply that arrived. If a reply was lost, its keys are reported again. */
  readonly received: number;
  /** Each of these keys is reported once, even if it was watched before. */
  readonly add: readonly Uint8Array[];
  readonly remove: readonly Uint8Array[];
  /** How long the reply may wait for a change. A later poll of the same watcher ends the wait. */
  readonly waitMs: number;
}

export interface PollReply {
  /** 0 if the node does not know the watcher, or the watcher has no keys left. */
  readonly watcher: number;
  /** The number of replies to this watcher that reported a change. */
  readonly sent: number;
}

export interface WatchedValue {
  readonly version: Version;
  readonly contentType: string;
  /** The expiry time, in milliseconds since 1970. */
  readonly deadline?: number;
  /** The bytes of the value. They are uncompressed, unless the reply has a {@link PackedState} for them. */
  readonly value: Uint8Array;
}

/** A key as a majority of its owners has it. */
export interface KeyState {
  readonly key: Uint8Array;
  /** Empty if the key has no value. Siblings are ordered by version. */
  readonly values: readonly WatchedValue[];
  /** The highest known version. Without a value it is that of the deletion or of the expired value, if there is one. */
  readonly version?: Version;
  /** Present in a keyspace with siblings. */
  readonly context?: Uint8Array;
}

/** Says that the only value of a state is compressed. A client gets this only for a codec that its hello names. */
export interface PackedState {
  /** The index of the state in its reply. */
  readonly at: number;
  readonly codec: number;
  readonly rawLength: number;
}

export interface ReadState extends KeyState {
  readonly receipt: Receipt;
}

export interface RefusedKey {
  readonly key: Uint8Array;
  readonly code: string;
  readonly message: string;
}

export interface Watch extends KeyPoll {
  readonly type: 'watch';
}

export interface WatchReply extends PollReply {
  readonly type: 'watch-reply';
  readonly states: readonly ReadState[];
  /** The keys of `add` that are not watched. */
  readonly refused: readonly RefusedKey[];
  /** True if the node cannot read some key now. Another node may be able to. */
  readonly stalled: boolean;
  readonly packed?: readonly PackedState[];
}

/** An owner's report that a key may have changed. */
export interface KeySignal {
  readonly key: Uint8Array;
  /** The version of the owner's record. Absent if the signal only asks for a read. */
  readonly version?: Version;
  /** True if the version identifies the state. A watcher that has this version or a higher one then needs no read. */
  readonly isExact: boolean;
}

export interface ReplicaWatch extends KeyPoll {
  readonly type: 'replica-watch';
}

export interface ReplicaWatchReply extends PollReply {
  readonly type: 'replica-watch-reply';
  readonly signals: readonly KeySignal[];
}

export type WatchMessage = Watch | WatchReply;
export type ReplicaWatchMessage = ReplicaWatch | ReplicaWatchReply;

/** What a watcher remembers of the last state that it delivered. */
export interface StateMark {
  readonly version?: Version | undefined;
  /** The versions of the values. */
  readonly values: readonly Version[];
}

export function markOf({ version: highest, values }: KeyState): StateMark {
  return { version: highest, values: values.map((each) => each.version) };
}

/** True if a watcher must deliver this state after the state that `last` describes. */
export function isNews(last: StateMark | undefined, { values }: KeyState): boolean {
  if (last === undefined) return true;
  const [only] = values;
  // A value that has expired by one node's clock must not reappear because another node's clock is slower.
  const hasExpired = last.values.length === 0 && values.length === 1 && only?.deadline !== undefined;
  if (hasExpired && sameVersion(only.version, last.version)) return false;
  return values.length !== last.values.length || values.some((each, at) => !sameVersion(each.version, last.values[at]));
}

export const pollKeys: Layout<readonly Uint8Array[]> = list(key, maxPollKeys);
export const pollReply: Fields<PollReply> = { watcher: u48, sent: u48 };
export const keySignal: Fields<KeySignal> = { key, version: optional(version), isExact: boolean };
export const keyState: Fields<KeyState> = {
  key,
  values: list(struct<WatchedValue>({ version, contentType, deadline: optional(u48), value: longBytes }), 1024),
  version: optional(version),
  context: optional(shortBytes(1, maxContextBytes)),
};
export const packedStates: Layout<readonly PackedState[] | undefined> = trailing(
  list(struct<PackedState>({ at: u16, codec: u8, rawLength: u32 }), maxPollItems),
);

const keyPoll = { watcher: u48, sequence: u48, received: u48, add: pollKeys, remove: pollKeys, waitMs: u16 };
const states = list(struct<ReadState>({ ...keyState, receipt }), maxPollItems);
const refused = list(struct<RefusedKey>({ key, code: text(64), message: text(2048) }), maxPollKeys);

export const watchMessages: MessageLayouts<WatchMessage> = {
  watch: [140, keyPoll],
  'watch-reply': [141, { ...pollReply, states, refused, stalled: boolean, packed: packedStates }],
};

export const replicaWatchMessages: MessageLayouts<ReplicaWatchMessage> = {
  'replica-watch': [142, keyPoll],
  'replica-watch-reply': [143, { ...pollReply, signals: list(struct<KeySignal>(keySignal), maxPollItems) }],
};
