/**
 * The parts of a member that the simulator replaces to plant bugs, which proves that its checkers find them. Production
 * always runs the defaults: no option, flag or message changes them.
 */
import type { Decide, StorageEngine } from '@kv/lsm-storage/core';
import {
  HybridLogicalClock,
  ReadOperation,
  RegisterOperation,
  RegisterRead,
  type ReplicaPlan,
  type Voters,
  WriteOperation,
  writeSibling,
} from '@kv/quorum';
import { ReplicaSpeed } from '@kv/quorum/internal';
import { compareMetas } from '@kv/wire/internal';
import type { Factory } from '../base/basics.ts';
import { Scheduler } from '../base/scheduler.ts';
import { Reach } from '../cluster/calls/reach.ts';
import { Responsiveness } from '../cluster/calls/responsiveness.ts';
import { ClockOffsets } from '../cluster/clocks/clock-offsets.ts';
import { readIncarnations } from '../cluster/membership/incarnations.ts';
import { votersOf } from '../cluster/topology/voters.ts';
import { applyStep } from '../coordinator/atomic/apply-step.ts';
import { readPastIntent } from '../coordinator/atomic/protocol.ts';
import { failureBesideBrokenLink, needsOwner } from '../coordinator/eventual/absent-keys.ts';
import { type MakeSharedGets, SharedGets } from '../coordinator/request/shared-gets.ts';
import { applyInOrder } from '../coordinator/strong/apply-in-order.ts';
import { lastRoundsBytes } from '../coordinator/strong/last-rounds.ts';
import { changeOnce } from '../coordinator/strong/register-change.ts';
import { AcceptorStore } from '../replica/acceptor-store.ts';
import { mergeWithFloors } from '../replica/context-floor.ts';
import { DeadlineIndexes } from '../replica/watch/deadline-indexes.ts';
import { Journals } from '../replica/watch/journals.ts';
import { Losses } from '../replica/ranges/losses.ts';
import { RangeOwnership } from '../replica/ranges/range-ownership.ts';
import { Watermarks } from '../replica/ranges/watermarks.ts';
import type { SiblingStrategies } from '../replica/sibling-decisions.ts';
import { RangeTree } from '../replica/trees/range-tree.ts';
import { CaughtUp } from '../services/anti-entropy/caught-up.ts';
import { isNewerVersion } from '../services/anti-entropy/exchange-driver.ts';
import { DataCentres } from '../services/data-centres/data-centres.ts';
import { PassSteps } from '../services/erasure/pass-steps.ts';
import { StoredErasure } from '../services/erasure/stored-erasure.ts';
import { mergeRecord } from '../services/hand-back/merge-record.ts';
import { HintStore } from '../services/handoff/hint-store.ts';
import { type HealingRules, healingRules } from '../services/lost-members/rules.ts';
import { ContextTrimmer } from '../services/purge/context-trimmer.ts';
import { PurgeRound } from '../services/purge/purge-round.ts';
import { changeMembersInSteps } from '../services/rebalance/member-change.ts';
import { RangeReceiver } from '../services/rebalance/range-receiver.ts';
import { Watches } from '../services/watch/service.ts';
import { WorkQueue } from './clients/work-queue.ts';

export class Strategies {
  /** The storage engine as the member's parts see it. */
  readonly engine = (opened: StorageEngine): StorageEngine => opened;
  /** Decides which of two records of a key a replica keeps. */
  readonly decide: Decide = (current, incoming) =>
    current === undefined || compareMetas(incoming, current) > 0 ? 'replace' : 'keep';
  readonly siblings: SiblingStrategies = {
    // A client's context of 66 entries takes 2 kB. A context exceeds this limit only if its actors are too recent to be
    // trimmed.
    maxEntries: 48,
    merge: (a, b) => mergeWithFloors(a, b),
    write: (set, write) => writeSibling(set, write),
  };
  readonly readOperation = <Value>(plan: ReplicaPlan, startedAt: number): ReadOperation<Value> =>
    new ReadOperation(plan, startedAt);
  readonly needsOwner: typeof needsOwner = needsOwner;
  readonly failureBesideBrokenLink: typeof failureBesideBrokenLink = failureBesideBrokenLink;
  readonly sharedGets: MakeSharedGets = (parts, reader) => new SharedGets(parts, reader);
  readonly writeOperation: Factory<typeof WriteOperation> = (plan, version, startedAt) =>
    new WriteOperation(plan, version, startedAt);
  /** The rule by which gets choose their replicas, and hedge. */
  readonly replicaSpeed = (otherKind?: ReplicaSpeed): ReplicaSpeed => new ReplicaSpeed(otherKind);
  readonly purgeRound: Factory<typeof PurgeRound> = (...given) => new PurgeRound(...given);
  readonly contextTrimmer: Factory<typeof ContextTrimmer> = (...given) => new ContextTrimmer(...given);
  readonly watermarks: Factory<typeof Watermarks> = (...given) => new Watermarks(...given);
  readonly losses: Factory<typeof Losses> = (...given) => new Losses(...given);
  readonly recallLives: typeof readIncarnations = readIncarnations;
  readonly hintStore: Factory<typeof HintStore> = (...given) => new HintStore(...given);
  readonly clock: Factory<typeof HybridLogicalClock> = (...given) => new HybridLogicalClock(...given);
  readonly clockOffsets: Factory<typeof ClockOffsets> = (...given) => new ClockOffsets(...given);
  readonly rangeTree: Factory<typeof RangeTree> = (...given) => new RangeTree(...given);
  /** True if anti-entropy must copy the first version over the second. Both are encoded as in hash trees. */
  readonly isNewer: typeof isNewerVersion = isNewerVersion;
  readonly acceptorStore: Factory<typeof AcceptorStore> = (...given) => new AcceptorStore(...given);
  /** The memory for the last round of each key. */
  readonly lastRoundsBytes: number = lastRoundsBytes;
  readonly registerOperation = <Value, Result>(
    ...given: ConstructorParameters<typeof RegisterOperation<Value, Result>>
  ): RegisterOperation<Value, Result> => new RegisterOperation(...given);
  readonly registerRead = <Value>(voters: Voters): RegisterRead<Value> =>
    new RegisterRead(voters, { majorityFirst: true });
  readonly changeOnce: typeof changeOnce = changeOnce;
  readonly applyInOrder: typeof applyInOrder = applyInOrder;
  readonly applyStep: typeof applyStep = applyStep;
  readonly readPastIntent: typeof readPastIntent = readPastIntent;
  readonly ownership: Factory<typeof RangeOwnership> = (...given) => new RangeOwnership(...given);
  readonly rangeReceiver: Factory<typeof RangeReceiver> = (...given) => new RangeReceiver(...given);
  readonly journals: Factory<typeof Journals> = (...given) => new Journals(...given);
  readonly deadlines: Factory<typeof DeadlineIndexes> = (...given) => new DeadlineIndexes(...given);
  readonly watches: Factory<typeof Watches> = (...given) => new Watches(...given);
  readonly votersOf: typeof votersOf = votersOf;
  readonly changeMembers: typeof changeMembersInSteps = changeMembersInSteps;
  readonly healing: HealingRules = healingRules;
  readonly mergeRecord: typeof mergeRecord = mergeRecord;
  readonly scheduler: Factory<typeof Scheduler> = (...given) => new Scheduler(...given);
  readonly workQueue: Factory<typeof WorkQueue> = (...given) => new WorkQueue(...given);
  readonly responsiveness: Factory<typeof Responsiveness> = (...given) => new Responsiveness(...given);
  readonly reach: Factory<typeof Reach> = (...given) => new Reach(...given);
  readonly caughtUp: Factory<typeof CaughtUp> = (...given) => new CaughtUp(...given);
  readonly dataCentres: Factory<typeof DataCentres> = (...given) => new DataCentres(...given);
  readonly erasureSteps: Factory<typeof PassSteps> = (...given) => new PassSteps(...given);
  readonly storedErasure: Factory<typeof StoredErasure> = (...given) => new StoredErasure(...given);
}

export const defaultStrategies: Strategies = new Strategies();
