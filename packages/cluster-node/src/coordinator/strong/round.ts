/** A round makes a batch of changes as one operation on the register of a key. proposal-queue.ts runs the rounds. */
import type { Ballot, Change, Receipt } from '@kv/quorum';
import { reachableServers, RequestLedger } from '@kv/quorum/internal';
import type { RegisterValue, Sleeper } from '@kv/wire';
import { pendingIntentIn } from '../../base/intents.ts';
import type { RequestPlan } from '../request/request-plan.ts';
import type { ProposalFailure, StrongRequest } from './dependencies.ts';
import type { LastRound } from './last-rounds.ts';
import type { OwnCopy } from './own-copy.ts';
import { SentAccepts } from './sent-accepts.ts';

export interface Proposal {
  readonly request: StrongRequest;
  /**
   * Returns the next value of the key. `current` is the value after the changes before this one. To write nothing, it returns `current`
   * itself. It is called once in each attempt of a round (see `RegisterOperation`), and has to remember the result of its last call.
   * @param isUnstored true if no voter has stored any value that an earlier call returned, and none will
   */
  readonly change: (current: RegisterValue | undefined, isUnstored: boolean) => RegisterValue | undefined;
  /** The memory that the proposal holds while it is queued. */
  readonly bytes: number;
  /** True for a deletion, and for a step that ends an atomic change. Both are applied even on a full disk. */
  readonly deletes: boolean;
  /**
   * `prepare`: only a majority needs to get the prepare. `hold`: the same is true of the accept, because a release replaces it soon.
   * Absent: all owners get both, as repair needs.
   */
  readonly forMajority?: 'prepare' | 'hold' | undefined;
  /** True if the proposal is repeated with a new plan, after a round that may have stored it. */
  readonly isReplanned?: boolean;
  /**
   * Called once, by the deadline at the latest, unless the request's `refused` is called.
   * @param failure undefined if a majority has accepted the result of the round
   * @param held the value that the last call of `change` returned; later changes in the same round may have replaced it
   * @param isUnstored true if no voter has stored any value that `change` returned, and none will
   */
  readonly done: (
    failure: ProposalFailure | undefined,
    receipt: Receipt,
    held?: RegisterValue,
    isUnstored?: boolean,
  ) => void;
}

/** A queued proposal. The alarm wakes it at its deadline. */
export interface Waiting extends Sleeper {
  readonly job: Proposal;
  held: RegisterValue | undefined;
}

/**
 * The most changes in one round. A register can remember two rounds of this size, so a change whose answer is lost can be
 * retried.
 */
const maxInRound = 31;

export class Round {
  /**
   * The changes that the round makes, one after the other. If the deadline of a change passes first, the change is removed, unless it is
   * the last one.
   */
  readonly batch: Waiting[];
  /** Changes for the next round. */
  readonly queued: Waiting[];
  /** The newest plan among the changes of the round. */
  readonly plan: RequestPlan;
  readonly startedAt: number;
  /**
   * The receipt of the last request to the voters. A voter that has not answered this request may have accepted it, whatever it answered
   * before.
   */
  receipt: () => Receipt = () => emptyReceipt(this.plan);
  /** When the voters were last asked, in monotonic milliseconds. */
  askedAt: number | undefined;
  /** True from a voter's refusal of the ballot until the next attempt. */
  isOutbid = false;
  /** The highest promise that made a voter refuse this round, or an earlier round of the key while this one ran. */
  refusedBelow: Ballot | undefined;
  /** The ballot and the value that the voters are asked to accept. */
  offered: LastRound | undefined;
  /** True if the first attempt prepares only at this member. See own-promises.ts. */
  preparesHere = false;
  /** This member's stored value. Undefined unless the round begins with a prepare at a majority, and this member is an owner. */
  ownCopy: OwnCopy | undefined;
  /** True if a voter refused the round because it was planned before the last change of the keyspace. */
  isFenced = false;
  readonly accepts: SentAccepts = new SentAccepts();
  /** Ends the round. Call it when the deadline of its last change has passed. */
  expire: () => void = () => undefined;

  /** @param waiting at least one change */
  constructor(waiting: readonly Waiting[], startedAt: number) {
    this.batch = waiting.slice(0, maxInRound);
    this.queued = waiting.slice(maxInRound);
    const plans = this.batch.map(({ job }) => job.request.plan);
    this.plan = plans.reduce((latest, plan) => (plan.epoch > latest.epoch ? plan : latest));
    this.startedAt = startedAt;
  }

  /** True if a voter has refused the last request because its disk is full. */
  get hasMetFullDisk(): boolean {
    return this.receipt().replicas.some(({ reason }) => reason === 'DISK_FULL');
  }

  /** True if the next request may leave out the spare voters. @param proposed undefined for a prepare */
  isForMajority(proposed: RegisterValue | undefined): boolean {
    // Only the first prepare may leave them out. A later attempt must ask all voters, to learn the highest promise.
    if (proposed === undefined) return this.askedAt === undefined && this.batch.every(({ job }) => job.forMajority);
    return pendingIntentIn(proposed) !== undefined && this.batch.every(({ job }) => job.forMajority === 'hold');
  }

  change(current: RegisterValue | undefined): Change<RegisterValue, undefined> {
    let value = current;
    for (const waiting of this.batch) {
      value = waiting.job.change(value, this.accepts.areAllRefused && waiting.job.isReplanned !== true);
      waiting.held = value;
    }
    return { next: value === current ? undefined : value, result: undefined };
  }
}

/** The receipt of a request that was sent to no replica. */
export function emptyReceipt(plan: RequestPlan): Receipt {
  return new RequestLedger(plan, 0).receipt({ mode: 'strict', got: reachableServers(plan) });
}
