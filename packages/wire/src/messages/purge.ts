/**
 * How the owners of a range agree on its purge watermark: what the first of them asks of all members, and what repair says
 * so that nothing comes back that was purged. A range is a partition of the keyspace that the frame names.
 */
import type { Stamp } from '@kv/quorum';
import { longBytes } from '../layout/byte-strings.ts';
import type { MessageLayouts } from '../layout/composites.ts';
import { key, meta, stamp } from '../layout/fields.ts';
import { choice, u16 } from '../layout/scalars.ts';
import type { ReplicaWrite } from './replica.ts';

/** Takes no hint of the range up to this any more, across restarts too, and tells whether one is kept. For every member. */
export interface PurgeHints {
  readonly type: 'purge-hints';
  readonly partition: number;
  readonly upTo: Stamp;
}

/** Takes no write of the range up to this any more from outside, across restarts too. For owners. */
export interface PurgeSeal {
  readonly type: 'purge-seal';
  readonly partition: number;
  readonly upTo: Stamp;
}

/** Sent once what was asked for is durable. */
export interface PurgeReply {
  readonly type: 'purge-reply';
  /** `held`: a hint up to the stamp is kept. */
  readonly outcome: 'clear' | 'held';
}

/** The watermark has risen to this: deletions up to it may go. For owners. */
export interface PurgeRaise {
  readonly type: 'purge-raise';
  readonly partition: number;
  readonly upTo: Stamp;
}

/** An owner holds deletions of the range: its first owner is to have the watermark raised. Not answered. */
export interface PurgeWanted {
  readonly type: 'purge-wanted';
  readonly partition: number;
}

/** A record on its way from one owner to another, by the owners' own repair. Answered by `replica-write-reply`. */
export interface RepairWrite extends Omit<ReplicaWrite, 'type' | 'background'> {
  readonly type: 'repair-write';
  /** The sender's purge watermark when it read the record. */
  readonly watermark: Stamp;
}

export type PurgeMessage = PurgeHints | PurgeSeal | PurgeReply | PurgeRaise | PurgeWanted | RepairWrite;

export const purgeMessages: MessageLayouts<PurgeMessage> = {
  'purge-hints': [80, { partition: u16, upTo: stamp }],
  'purge-seal': [81, { partition: u16, upTo: stamp }],
  'purge-reply': [82, { outcome: choice<PurgeReply['outcome']>({ clear: 1, held: 2 }) }],
  'purge-raise': [83, { partition: u16, upTo: stamp }],
  'repair-write': [84, { partition: u16, key, meta, value: longBytes, watermark: stamp }],
  'purge-wanted': [85, { partition: u16 }],
};
