/**
 * What a coordinator asks of one replica, or of a server that stands in for an owner. Either stores and returns `meta` and `value` as
 * they are.
 */
import type { Version } from '@kv/quorum';
import { longBytes } from '../layout/byte-strings.ts';
import { list, type MessageLayouts, oneOf, struct, trailing } from '../layout/composites.ts';
import { key, meta, readVersion, uuid, version, writeVersion } from '../layout/fields.ts';
import type { Layout } from '../layout/layout.ts';
import { boolean, choice, constant, u16, u32 } from '../layout/scalars.ts';
import { type Draft, straight } from '../layout/straight.ts';

/** How much of a record a read asks for: all of it, or what tells its version. */
export type Want = 'value' | 'version';

export interface ReplicaWrite {
  readonly type: 'replica-write';
  readonly partition: number;
  /** 1 to 4096 bytes. */
  readonly key: Uint8Array;
  /** A record meta, at most 255 bytes. */
  readonly meta: Uint8Array;
  /** As compressed as the meta says; empty for a tombstone. */
  readonly value: Uint8Array;
  /** No client waits for it, so its reads of the disk give way. Only to nodes with the feature `backgroundRequests`. */
  readonly background?: boolean;
}

/** Sent once what the replica holds is durable. */
export interface ReplicaWriteReply {
  readonly type: 'replica-write-reply';
  readonly outcome: 'applied' | 'superseded';
  /** The version that the replica holds now: that of the write if `applied`, a newer one if `superseded`. */
  readonly version: Version;
}

export interface ReplicaRead {
  readonly type: 'replica-read';
  readonly partition: number;
  readonly key: Uint8Array;
  readonly want: Want;
  /** No client waits for it, so its reads of the disk give way. Only to nodes with the feature `backgroundRequests`. */
  readonly background?: boolean;
}

/** A tombstone is held like a value: `absent` means that nothing at all is known of the key. */
export type ReplicaReadReply =
  | { readonly type: 'replica-read-reply'; readonly found: 'absent' }
  | { readonly type: 'replica-read-reply'; readonly found: 'version'; readonly meta: Uint8Array }
  | {
      readonly type: 'replica-read-reply';
      readonly found: 'value';
      readonly meta: Uint8Array;
      readonly value: Uint8Array;
    };

/**
 * One write for several owners in another data centre: one of them gets it, and hands it on to the others. Each owner answers the
 * coordinator as if it had got a `replica-write` from it.
 */
export interface RelayedWrite extends Omit<ReplicaWrite, 'type' | 'background'> {
  readonly type: 'relayed-write';
  /** Id of the member that the answer is for. */
  readonly coordinator: string;
  /** Owners that get it from this one; none where it was handed on already. At most 255. */
  readonly others: readonly RelayedTo[];
}

export interface RelayedTo {
  readonly member: string;
  /** Under which the coordinator waits for its answer. */
  readonly operationId: number;
}

/** Keep a record until its owner is back. Answered by `replica-write-reply`. */
export interface HintWrite extends Omit<ReplicaWrite, 'type' | 'background'> {
  readonly type: 'hint-write';
  readonly intendedOwner: string;
}

/** The newest record that is kept for the key, for whichever owner. Answered by `replica-read-reply`. */
export interface HintRead {
  readonly type: 'hint-read';
  readonly partition: number;
  readonly key: Uint8Array;
}

/** To owners. Hints were dropped: what they held is missing at an owner of the range, and repair should begin with it. */
export interface RangeDirty {
  readonly type: 'range-dirty';
  readonly partition: number;
  readonly intendedOwner: string;
}

export type ReplicaMessage =
  | ReplicaWrite
  | ReplicaWriteReply
  | ReplicaRead
  | ReplicaReadReply
  | RelayedWrite
  | HintWrite
  | HintRead
  | RangeDirty;

export const want: Layout<Want> = choice<Want>({ value: 1, version: 2 });

const background = trailing(boolean);

const replicaWrite = straight<ReplicaWrite>(
  struct<ReplicaWrite>({ type: constant('replica-write'), partition: u16, key, meta, value: longBytes, background }),
  {
    read(from) {
      const message: Draft<ReplicaWrite> = {
        type: 'replica-write',
        partition: from.u16(),
        key: key.read(from),
        meta: meta.read(from),
        value: longBytes.read(from),
      };
      if (from.remaining > 0) message.background = boolean.read(from);
      return message;
    },
    write(to, message) {
      to.u16(message.partition);
      key.write(to, message.key);
      meta.write(to, message.meta);
      longBytes.write(to, message.value);
      background.write(to, message.background);
    },
  },
);

const outcome = choice<ReplicaWriteReply['outcome']>({ applied: 1, superseded: 2 });

const replicaWriteReply = straight<ReplicaWriteReply>(
  struct<ReplicaWriteReply>({ type: constant('replica-write-reply'), outcome, version }),
  {
    read: (from) => ({ type: 'replica-write-reply', outcome: outcome.read(from), version: readVersion(from) }),
    write(to, message) {
      outcome.write(to, message.outcome);
      writeVersion(to, message.version);
    },
  },
);

const replicaRead = straight<ReplicaRead>(
  struct<ReplicaRead>({ type: constant('replica-read'), partition: u16, key, want, background }),
  {
    read(from) {
      const message: Draft<ReplicaRead> = {
        type: 'replica-read',
        partition: from.u16(),
        key: key.read(from),
        want: want.read(from),
      };
      if (from.remaining > 0) message.background = boolean.read(from);
      return message;
    },
    write(to, message) {
      to.u16(message.partition);
      key.write(to, message.key);
      want.write(to, message.want);
      background.write(to, message.background);
    },
  },
);

const replyType = constant('replica-read-reply');
const found = choice<ReplicaReadReply['found']>({ absent: 0, version: 1, value: 2 });

const replicaReadReply = straight<ReplicaReadReply>(
  oneOf<ReplicaReadReply, 'found'>('found', {
    absent: [0, { type: replyType }],
    version: [1, { type: replyType, meta }],
    value: [2, { type: replyType, meta, value: longBytes }],
  }),
  {
    read(from) {
      const type = 'replica-read-reply';
      const it = found.read(from);
      if (it === 'absent') return { type, found: it };
      if (it === 'version') return { type, found: it, meta: meta.read(from) };
      return { type, found: it, meta: meta.read(from), value: longBytes.read(from) };
    },
    write(to, message) {
      found.write(to, message.found);
      if (message.found !== 'absent') meta.write(to, message.meta);
      if (message.found === 'value') longBytes.write(to, message.value);
    },
  },
);

const relayedTo = struct<RelayedTo>({ member: uuid, operationId: u32 });

export const replicaMessages: MessageLayouts<ReplicaMessage> = {
  'range-dirty': [15, { partition: u16, intendedOwner: uuid }],
  'replica-write': [20, replicaWrite],
  'replica-write-reply': [21, replicaWriteReply],
  'replica-read': [22, replicaRead],
  'replica-read-reply': [23, replicaReadReply],
  'hint-write': [28, { partition: u16, intendedOwner: uuid, key, meta, value: longBytes }],
  'hint-read': [29, { partition: u16, key }],
  'relayed-write': [
    95,
    { partition: u16, key, meta, value: longBytes, coordinator: uuid, others: list(relayedTo, 255) },
  ],
};
