/** The messages with which the leader takes all members through an erasure pass. Times are in milliseconds since 1970. */
import { text } from '../layout/byte-strings.ts';
import { list, type MessageLayouts, optional, struct, trailing } from '../layout/composites.ts';
import { uuid } from '../layout/fields.ts';
import type { Layout } from '../layout/layout.ts';
import { boolean, choice, u16, u48, u64, u8 } from '../layout/scalars.ts';

/** The steps of a pass, in their order. All members finish one step before any member begins the next. */
export const erasureSteps = ['announce', 'survey', 'hints', 'compare', 'expire', 'compare-again', 'rewrite'] as const;
export type ErasureStep = (typeof erasureSteps)[number];

/** The most reasons for a delay (holds) that one message lists. */
export const maxErasureHolds = 32;

export interface ErasurePass {
  /** The leader's hybrid logical clock when the pass began. A pass with a higher id replaces this one. */
  readonly id: number;
  readonly leader: string;
  /** The id of the newest request that waits for this pass or the next one. If it is 0, nobody waits and the pass is throttled. */
  readonly requestId: number;
  readonly step: ErasureStep;
  /** True if the pass has skipped steps because a node could not finish them. Such a pass does not prove any erasure. */
  readonly isPartial: boolean;
  /** The earliest wall clock of all members before the survey. This field and the next ones are 0 until they are known. */
  readonly upToMs: number;
  /**
   * The earliest _certain time_ (see docs/design/consistency.md) among all nodes. Values with a deadline up to this
   * time are erased.
   */
  readonly certainMs: number;
  /** No node knew a later timestamp during the survey. */
  readonly stampMs: number;
  /** No member knew a later epoch in the survey. */
  readonly epoch: number;
}

/** A pass that all members have finished. */
export interface CompletedErasure extends Pick<ErasurePass, 'id' | 'upToMs' | 'certainMs'> {
  readonly bytesWritten: number;
  /**
   * The length and the last entry of the topology's list of nodes that healing had removed. Their servers took no part
   * in the pass. If such a server joins again, its entry is removed, so the list has another entry at that position.
   * Absent if the list was empty.
   */
  readonly removed?: { readonly count: number; readonly last: string } | undefined;
}

/** The deleted index keys that a pass has left in the files, because they were not purged yet. If there are none, `newestMs` is 0. */
export interface IndexKeysLeft {
  /** When the oldest and the newest of these keys were deleted. */
  readonly oldestMs: number;
  readonly newestMs: number;
  /** A pass that begins after this time is expected to erase them all. */
  readonly purgedByMs: number;
}

/** The reason why a member has not finished its step. */
export interface ErasureHold {
  readonly member: string;
  /** False if the member expects the wait to end by itself. */
  readonly isLasting: boolean;
  readonly reason: string;
  readonly message: string;
}

export interface ErasureProgress {
  /** How much of the rewriting is done, 0 to 100. */
  readonly percent: number;
  readonly bytesWritten: number;
  readonly holds: readonly ErasureHold[];
}

/** Asks the leader for a pass. */
export interface ErasureWanted {
  readonly type: 'erasure-wanted';
  /** The lowest id of a pass that satisfies the sender. With 0, the sender asks only for the last completed pass. */
  readonly id: number;
  readonly requestId: number;
}

/** The leader repeats this poll until all nodes have finished the step. Without a pass, the poll only announces `completed`. */
export interface ErasurePoll {
  readonly type: 'erasure-poll';
  readonly pass?: ErasurePass | undefined;
  /** False while the member must let other members rewrite their files first. */
  readonly mayRewrite: boolean;
  /** The progress of all members in the previous poll. */
  readonly progress: ErasureProgress;
  readonly completed?: CompletedErasure | undefined;
  /** The index keys that `completed` has left. Absent if a node did not report them. */
  readonly indexKeys?: IndexKeysLeft | undefined;
}

/** Answers `erasure-wanted` and `erasure-poll`. */
export interface ErasureReport {
  readonly type: 'erasure-report';
  /** The pass in which the sender takes part. */
  readonly pass?: ErasurePass | undefined;
  readonly isStepDone: boolean;
  readonly progress: ErasureProgress;
  readonly completed?: CompletedErasure | undefined;
  readonly wallMs: number;
  readonly certainMs: number;
  readonly stampMs: number;
  readonly epoch: number;
  /** No range has moved after this epoch, as far as the sender knows. */
  readonly movedEpoch: number;
  /** The index keys that `completed` has left, and those that the sender leaves in `pass`. Each is absent if unknown. */
  readonly indexKeys?:
    | { readonly completed?: IndexKeysLeft | undefined; readonly own?: IndexKeysLeft | undefined }
    | undefined;
}

export type ErasureMessage = ErasureWanted | ErasurePoll | ErasureReport;

export const erasurePass: Layout<ErasurePass> = struct<ErasurePass>({
  id: u48,
  leader: uuid,
  requestId: u48,
  step: choice<ErasureStep>({
    announce: 1,
    survey: 2,
    hints: 3,
    compare: 4,
    expire: 5,
    'compare-again': 6,
    rewrite: 7,
  }),
  isPartial: boolean,
  upToMs: u48,
  certainMs: u48,
  stampMs: u48,
  epoch: u64,
});

export const completedErasure: Layout<CompletedErasure> = struct<CompletedErasure>({
  id: u48,
  upToMs: u48,
  certainMs: u48,
  bytesWritten: u64,
  removed: optional(struct({ count: u16, last: uuid })),
});

export const indexKeysLeft: Layout<IndexKeysLeft> = struct<IndexKeysLeft>({
  oldestMs: u48,
  newestMs: u48,
  purgedByMs: u48,
});

const hold = struct<ErasureHold>({ member: uuid, isLasting: boolean, reason: text(64), message: text(1024) });
const progress = struct<ErasureProgress>({ percent: u8, bytesWritten: u64, holds: list(hold, maxErasureHolds) });
const [pass, completed] = [optional(erasurePass), optional(completedErasure)];
const clocks = { wallMs: u48, certainMs: u48, stampMs: u48 };
const indexKeys = trailing(
  struct<NonNullable<ErasureReport['indexKeys']>>({ completed: optional(indexKeysLeft), own: optional(indexKeysLeft) }),
);

export const erasureMessages: MessageLayouts<ErasureMessage> = {
  'erasure-wanted': [205, { id: u48, requestId: u48 }],
  'erasure-poll': [206, { pass, mayRewrite: boolean, progress, completed, indexKeys: trailing(indexKeysLeft) }],
  'erasure-report': [
    207,
    { pass, isStepDone: boolean, progress, completed, ...clocks, epoch: u64, movedEpoch: u64, indexKeys },
  ],
};
