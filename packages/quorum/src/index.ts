/**
 * Versions, hybrid logical clocks, and the reads and writes of a replicated store as synchronous state machines.
 * @packageDocumentation
 */
export { QuorumError, type QuorumErrorCode, SiblingError, type SiblingErrorCode } from './base/errors.ts';
export {
  answersNeeded,
  checkedQuorum,
  type ConsistencyLevel,
  consistencyLevels,
  isConsistencyLevel,
  majority,
  type RequestedQuorum,
} from './base/levels.ts';
export { Tally, type TallyOutcome } from './base/tally.ts';
export {
  type HintAdmission,
  type HintGroup,
  HintLedger,
  type HintLimits,
  type HintTotals,
} from './hints/hint-ledger.ts';
export { HintWindow, type HintWindowOptions } from './hints/hint-window.ts';
export { HedgeBudget } from './latency/hedge-budget.ts';
export { LatencyTracker } from './latency/latency-tracker.ts';
export { QuorumRead, type QuorumReadEffect } from './operations/quorum-read.ts';
export {
  type Held,
  type HeldVersion,
  type ReadEffect,
  type ReadFailure,
  ReadOperation,
  type ReadResult,
} from './operations/read-operation.ts';
export {
  noRepairs,
  type Receipt,
  type Repairs,
  type ReplicaAnswer,
  type ReplicaAnswerKind,
} from './operations/receipt.ts';
export type { ReplicaPlan } from './operations/replica-plan.ts';
export {
  type WriteEffect,
  type WriteFailure,
  WriteOperation,
  type WriteOutcome,
  type WriteResult,
} from './operations/write-operation.ts';
export {
  accept,
  type Accepted,
  acceptIfCurrent,
  type AcceptorReply,
  type AcceptorState,
  type AcceptorStep,
  type Base,
  emptyAcceptor,
  prepare,
} from './register/acceptor.ts';
export { type Ballot, compareBallots, higherBallot } from './register/ballot.ts';
export {
  type MemoryLimits,
  noOperations,
  type OperationMemory,
  recall,
  type Recollection,
  remember,
  rememberLast,
} from './register/operation-memory.ts';
export {
  type Change,
  type RegisterEffect,
  type RegisterFailure,
  RegisterOperation,
  type RegisterOptions,
  type RegisterRequest,
  type RegisterResult,
} from './register/register-operation.ts';
export {
  RegisterRead,
  type RegisterReadEffect,
  type RegisterReadResult,
  type RegisterView,
} from './register/register-read.ts';
export { Voters } from './register/voters.ts';
export { believedContext, type Believer } from './siblings/believed-context.ts';
export {
  type FullSet,
  type KnownSet,
  type MergeSets,
  SiblingRead,
  type SiblingReadEffect,
  type SiblingReadResult,
} from './siblings/sibling-read.ts';
export {
  type Context,
  type Dot,
  isWithin,
  mergeSiblings,
  noSiblings,
  type RememberedWrite,
  type Sibling,
  type SiblingLimits,
  type SiblingSet,
  type SiblingWrite,
  visibleSiblings,
  writeSibling,
} from './siblings/sibling-set.ts';
export { defaultMaxAheadMs, HybridLogicalClock } from './versions/hybrid-logical-clock.ts';
export {
  compareStamps,
  isStamp,
  maxStampCounter,
  maxStampMs,
  nextStamp,
  type Stamp,
  zeroStamp,
} from './versions/stamp.ts';
export {
  compareVersions,
  formatVersion,
  isVersion,
  newerOf,
  parseVersion,
  sameVersion,
  type Version,
} from './versions/version.ts';
