/**
 * The parts of a member that the simulator replaces from outside to plant a bug, and so to prove that its checkers would
 * find one. Production always runs the defaults: no option, flag or message reaches this.
 */
import {
  HybridLogicalClock,
  mergeSiblings,
  ReadOperation,
  RegisterRead,
  type ReplicaPlan,
  type SiblingSet,
  type SiblingWrite,
  type Voters,
  WriteOperation,
  writeSibling,
} from '@kv/quorum';
import type { Decide, StorageEngine } from '@kv/lsm-storage/core';
import { compareMetas, type SiblingValue } from '@kv/wire';
import { ClockOffsets } from './clock/clock-offsets.ts';
import { isNewerVersion } from './repair/exchange-driver.ts';
import { RangeTree } from './repair/range-tree.ts';
import { changeOnce } from './coordinator/strong/register-change.ts';
import { Losses } from './healing/losses.ts';
import { HintStore } from './hints/hint-store.ts';
import { recallLives } from './membership/member-lives.ts';
import { Standing } from './moving/standing.ts';
import { Takeover } from './moving/takeover.ts';
import { PurgeRound } from './purge/purge-round.ts';
import { Watermarks } from './purge/watermarks.ts';
import { votersOf } from './topology/voters.ts';
import { AcceptorStore } from './replica/acceptor-store.ts';

/** What becomes of sets of siblings, at replicas and coordinators. */
export interface SiblingStrategies {
  readonly merge: (a: SiblingSet<SiblingValue>, b: SiblingSet<SiblingValue>) => SiblingSet<SiblingValue>;
  /** @throws SiblingError */
  readonly write: (set: SiblingSet<SiblingValue>, write: SiblingWrite<SiblingValue>) => SiblingSet<SiblingValue>;
}

/** A function that makes an object of the class, or of a derived class. */
type Make<Class> = Class extends new (...given: infer Given) => infer Made ? (...given: Given) => Made : never;

export class AllStrategies {
  /** The storage engine as the member's parts see it. */
  readonly engine = (opened: StorageEngine): StorageEngine => opened;
  /** Which of two records of a key a replica keeps. */
  readonly decide: Decide = (current, incoming) =>
    current === undefined || compareMetas(incoming, current) > 0 ? 'replace' : 'keep';
  readonly siblings: SiblingStrategies = {
    merge: (a, b) => mergeSiblings(a, b),
    write: (set, write) => writeSibling(set, write),
  };
  readonly readOperation = <Value>(plan: ReplicaPlan, startedAt: number): ReadOperation<Value> =>
    new ReadOperation(plan, startedAt);
  readonly writeOperation: Make<typeof WriteOperation> = (plan, version, startedAt) =>
    new WriteOperation(plan, version, startedAt);
  readonly purgeRound: Make<typeof PurgeRound> = (...given) => new PurgeRound(...given);
  readonly watermarks: Make<typeof Watermarks> = (...given) => new Watermarks(...given);
  readonly losses: Make<typeof Losses> = (...given) => new Losses(...given);
  readonly recallLives: typeof recallLives = recallLives;
  readonly hintStore: Make<typeof HintStore> = (...given) => new HintStore(...given);
  readonly clock: Make<typeof HybridLogicalClock> = (...given) => new HybridLogicalClock(...given);
  readonly clockOffsets: Make<typeof ClockOffsets> = (...given) => new ClockOffsets(...given);
  readonly rangeTree: Make<typeof RangeTree> = (...given) => new RangeTree(...given);
  /** Of two versions that an exchange found, as trees count them, whether the first is to go where the second is. */
  readonly isNewer: typeof isNewerVersion = isNewerVersion;
  readonly acceptorStore: Make<typeof AcceptorStore> = (...given) => new AcceptorStore(...given);
  readonly registerRead = <Value>(voters: Voters): RegisterRead<Value> => new RegisterRead(voters);
  readonly changeOnce: typeof changeOnce = changeOnce;
  readonly standing: Make<typeof Standing> = (...given) => new Standing(...given);
  readonly takeover: Make<typeof Takeover> = (...given) => new Takeover(...given);
  readonly votersOf: typeof votersOf = votersOf;
}

/** Strategies that are newer than release 0.1.0. Programs for this release do not give them. */
type Later = 'engine' | 'recallLives' | 'clockOffsets' | 'standing' | 'takeover' | 'votersOf';

export type Strategies = Omit<AllStrategies, Later> & Partial<Pick<AllStrategies, Later>>;

export const defaultStrategies: AllStrategies = new AllStrategies();
