/** A coordinator's requests to one replica or fallback. Both store and return `meta` and `value` unchanged. */
import type { Version } from '@kv/quorum';
import { longBytes } from '../layout/byte-strings.ts';
import { list, type MessageLayouts, oneOf, struct, trailing } from '../layout/composites.ts';
import { key, meta, readVersion, uuid, version, writeVersion } from '../layout/fields.ts';
import { boolean, choice, constant, u16, u32 } from '../layout/scalars.ts';
import { type Draft, straight } from '../layout/straight.ts';
import { type Want, want } from './want.ts';

export interface ReplicaWrite {
  readonly type: 'replica-write';
  readonly partition: number;
  /** 1 to 4096 bytes. */
  readonly key: Uint8Array;
  /** A record meta, at most 255 bytes. */
  readonly meta: Uint8Array;
  /** The meta names its compression. Empty for a tombstone. */
  readonly value: Uint8Array;
  /** True if no client waits for it, so its disk reads have low priority. */
  readonly background?: boolean;
}

/** Sent once the replica's record is durable. */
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
  /** True if no client waits for it, so its disk reads have low priority. */
  readonly background?: boolean;
}

/** A tombstone is returned like a value. `absent` means that the replica has no record of the key. */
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
 * One write for several owners in another data centre. One of them receives it and forwards it to the others. Each
 * owner replies to the coordinator as it would to a `replica-write`.
 */
export interface RelayedWrite extends Omit<ReplicaWrite, 'type' | 'background'> {
  readonly type: 'relayed-write';
  /** Id of the member that gets the replies. */
  readonly coordinator: string;
  /** The owners to forward it to; empty if it was forwarded already. At most 255. */
  readonly others: readonly RelayedTo[];
  /** True for a hint, for which no client waits. */
  readonly background?: boolean;
}

export interface RelayedTo {
  readonly member: string;
  /** The id under which the coordinator waits for this member's reply. */
  readonly operationId: number;
}

/** Asks a member to keep a record until its owner is back. Answered by `replica-write-reply`. */
export interface HintWrite extends Omit<ReplicaWrite, 'type' | 'background'> {
  readonly type: 'hint-write';
  readonly intendedOwner: string;
}

/** Asks for the newest hint for the key, for any owner. Answered by `replica-read-reply`. */
export interface HintRead {
  readonly type: 'hint-read';
  readonly partition: number;
  readonly key: Uint8Array;
}

/**
 * Reports to the owners that hints were dropped. `intendedOwner` lacks those writes, so repair should start with this
 * range.
 */
export interface RangeDirty {
  readonly type: 'range-dirty';
  readonly partition: number;
  readonly intendedOwner: string;
}

export type ReplicaMessage =
  ReplicaWrite | ReplicaWriteReply | ReplicaRead | ReplicaReadReply | RelayedWrite | HintWrite | HintRead | RangeDirty;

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
    { partition: u16, key, meta, value: longBytes, coordinator: uuid, others: list(relayedTo, 255), background },
  ],
};
