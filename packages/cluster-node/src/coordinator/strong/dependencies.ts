/** The types that the coordinator of strong keyspaces shares with its reads, its queue and its forwarding. */
import type { Receipt, RegisterFailure, RegisterOperation, RegisterRead, Version, Voters } from '@kv/quorum';
import type { Intent, PendingIntent, RegisterValue } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import type { ChangeResult } from '../../base/requests.ts';
import type { Handshake } from '../../cluster/calls/handshake.ts';
import type { Reach } from '../../cluster/calls/reach.ts';
import type { Responsiveness } from '../../cluster/calls/responsiveness.ts';
import type { OwnerSignals } from '../../cluster/calls/usable-owners.ts';
import type { BallotCeiling } from '../../cluster/clocks/ballot-ceiling.ts';
import type { BallotSource } from '../../cluster/clocks/ballot-source.ts';
import type { MemberClocks } from '../../cluster/clocks/member-clocks.ts';
import type { StampSource } from '../../cluster/clocks/stamp-source.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import type { SoleOwner } from '../../replica/sole-owner.ts';
import type { ReadDriverDependencies } from '../request/dependencies.ts';
import type { RequestContext } from '../request/request-driver.ts';
import type { RequestPlan } from '../request/request-plan.ts';
import type { applyInOrder } from './apply-in-order.ts';
import type { PlannedChange } from './plan-change.ts';
import type { changeOnce } from './register-change.ts';

export interface StrongDependencies
  extends ReadDriverDependencies,
    Uses<'codec' | 'durations' | 'failures' | 'hlc' | 'log' | 'random' | 'ready' | 'timers' | 'traffic'> {
  readonly atomic: Intents;
  readonly ballots: BallotSource;
  readonly ceiling: BallotCeiling;
  readonly clocks: MemberClocks;
  readonly handshake: Handshake;
  readonly health: OwnerSignals['health'];
  readonly reach: Reach;
  readonly responsiveness: Responsiveness;
  readonly soleOwner: SoleOwner;
  readonly stamps: StampSource;
  readonly strategies: {
    readonly applyInOrder: typeof applyInOrder;
    readonly changeOnce: typeof changeOnce;
    readonly lastRoundsBytes: number;
    readonly registerOperation: <Value, Result>(
      ...given: ConstructorParameters<typeof RegisterOperation<Value, Result>>
    ) => RegisterOperation<Value, Result>;
    readonly registerRead: <Value>(voters: Voters) => RegisterRead<Value>;
  };
  readonly topology: () => PlacedTopology;
}

export interface StrongRequest extends RequestContext<RequestPlan> {
  /** The member that forwarded the request to this one, if one did. */
  readonly forwardedBy?: string | undefined;
}

export interface StampedChange {
  readonly request: StrongRequest;
  readonly change: PlannedChange;
  /** The timestamp of the change. All members identify the change by it. */
  readonly operation: Version;
  readonly done: (result: ChangeResult) => void;
}

/** Stops a change without calling its `done`. Returns false if `done` was called already. */
export type Withdraw = () => boolean;

/** `busy` means that the queue is full. */
export type ProposalFailure = RegisterFailure | 'busy';

export interface RegisterReading {
  /** Undefined if the read succeeded. */
  readonly failure: ProposalFailure | undefined;
  readonly receipt: Receipt;
  /** Undefined if the key never had a value. */
  readonly value?: RegisterValue | undefined;
}

/** The request with the lower operation gets the key first. The attempt breaks a tie. */
export type Priority = Pick<Intent, 'operation' | 'attempt'>;

/**
 * Runs a request again after it has waited for an intent.
 * @param failure present if the request must fail instead: the member that forwarded it seems dead, or its turn would come too late
 * @param tried called after the request's round. Its argument is true if the request must wait for an intent again
 */
export type Retry = (failure: 'deadline' | 'busy' | undefined, tried: (isBlocked: boolean) => void) => void;

/** Helps a request for a single key that has found the intent of an atomic change. See ../atomic. */
export interface Intents {
  /** Returns a committed state of the key, which may have expired. Rejects with a RequestError. */
  readPast(request: StrongRequest, found: RegisterReading, intent: PendingIntent): Promise<RegisterReading>;
  /**
   * Calls `retry` once: when the intent may be gone, and by the deadline of the request at the latest.
   */
  wait(request: StrongRequest, intent: Intent, priority: Priority, retry: Retry): void;
  /** Tells a member that its forwarded changes wait here, so that it does not take them over. */
  reassure(member: string | undefined): void;
}
