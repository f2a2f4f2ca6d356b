/** Reads one stretch of one partition from as many of its owners as must answer. */
import { compareKeys, fanOut } from '@kv/anti-entropy';
import { primary, QuorumRead, type QuorumReadEffect, type ReplicaPlan } from '@kv/quorum';
import { features, type ReplicaScan, type ReplicaScanReply, type TopologyKeyspace, type TreeCompare } from '@kv/wire';
import { type KeyspaceKind, kindOf } from '../../base/keyspace-kind.ts';
import type { Range } from '../../base/range.ts';
import { isDeletion, isExpired } from '../../base/record.ts';
import type { Handshake } from '../../cluster/calls/handshake.ts';
import type { PeerFailure } from '../../cluster/calls/peer-requests.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import { type RangeRecords, recordsIn } from '../../replica/ranges/range-records.ts';
import type { Watermarks } from '../../replica/ranges/watermarks.ts';
import { isWithin } from '../../replica/scan/scan-range.ts';
import type { RangeTrees } from '../../replica/trees/range-trees.ts';
import type { ReadDriverDependencies } from '../request/dependencies.ts';
import { ReadDriver } from '../request/read-driver.ts';
import type { Answer, ReplicaCall, RequestContext } from '../request/request-driver.ts';
import { compareSets, mergeAgreed, mergeAnswers, type MergedAnswers } from './merge-answers.ts';
import type { ScanFailure } from './scan-request.ts';

export type PartitionScanResult = ({ readonly outcome: 'scanned' } & MergedAnswers) | ScanFailure;

interface PartitionScanDependencies extends ReadDriverDependencies {
  readonly handshake: Handshake;
  readonly sameCopies: SameCopies;
}

type Effect = QuorumReadEffect<never>;

export class PartitionScan extends ReadDriver<Effect, PartitionScanResult, PartitionScanDependencies, ReplicaPlan> {
  protected machine!: OwnerAnswers;
  readonly #message: ReplicaScan;
  readonly #records: RangeRecords;
  readonly #kind: KeyspaceKind;
  /** Whether owners may leave out what is dead. */
  #isSparse = false;
  /** What the other owners are asked first; `undefined`: for their entries. */
  #tree: TreeCompare | undefined;
  /** Owners that hold the same as this member, which has not told yet what that is. */
  #alike: string[] = [];
  #hasOwn = false;

  /** @param message to the nearest owner; the others are only asked for versions */
  constructor(
    dependencies: PartitionScanDependencies,
    requestContext: RequestContext<ReplicaPlan>,
    keyspace: TopologyKeyspace,
    message: ReplicaScan,
    done: (result: PartitionScanResult) => void,
  ) {
    super(dependencies, requestContext, done);
    this.#message = message;
    this.#records = recordsIn(keyspace);
    this.#kind = kindOf(keyspace);
  }

  protected begin(now: number): readonly Effect[] {
    const { self, sameCopies } = this.dependencies;
    const { plan } = this;
    const range = { partition: this.#message.partition, keyspaceId: this.requestContext.keyspaceId };
    this.machine = new OwnerAnswers(plan, now);
    const asked = plan.replicas.slice(0, plan.needed);
    this.#isSparse = this.#message.deadBy !== undefined && (this.#kind === 'plain' || asked.every(this.#leavesOut));
    // A member of version 0.1.0 compares registers too, but cannot read them, and so does not count.
    const isCompared = plan.replicas[0] === self && plan.needed > 1 && !this.#records.areRegisters;
    this.#tree = isCompared ? sameCopies.question(range) : undefined;
    this.#alike = [];
    this.#hasOwn = false;
    return this.machine.start();
  }

  protected execute(effect: Effect): void {
    if (effect.type === 'fetch') return this.#ask(effect.from, effect.want);
    const { outcome, receipt } = effect.result;
    if (outcome !== 'absent') return this.done({ outcome, receipt });
    this.done({ outcome: 'scanned', ...this.#merged(this.machine.answers) });
  }

  #merged(answers: readonly ReplicaScanReply[]): MergedAnswers {
    const { deadBy = 0 } = this.#message;
    const { compare } = this.#records;
    if (this.#kind === 'strong') return this.#isSparse ? mergeAgreed(answers, compare) : mergeAnswers(answers, compare);
    const isDead = (meta: Uint8Array): boolean => isDeletion(meta) || isExpired({ meta }, deadBy);
    const isLeftOut = this.#isSparse ? isDead : undefined;
    if (this.#kind === 'plain') return mergeAnswers(answers, compare, isLeftOut);
    const merged = mergeAnswers(answers, (a, b) => compareSets(a, b, isDead), isLeftOut);
    return isLeftOut ? { ...merged, entries: merged.entries.filter(({ meta }) => !isDead(meta)) } : merged;
  }

  #ask(owner: string, want: ReplicaScan['want']): void {
    const { replicas, needed } = this.plan;
    if (replicas.indexOf(owner) >= needed) {
      // Somebody is slow or has failed. It may be this member: then what the others were compared with is not to be had.
      this.#tree = undefined;
      for (const alike of this.#alike.splice(0)) this.#askForEntries(alike, 'version');
    }
    // A member of version 0.1.0 does not tell by its tree that it has lost something.
    const isCompared = owner !== this.dependencies.self && this.#knows(owner, features.sparseScans);
    if (isCompared && this.#tree !== undefined) this.ask(owner, this.#tree);
    else this.#askForEntries(owner, want);
  }

  #askForEntries(owner: string, want: ReplicaScan['want']): void {
    const { deadBy, want: most, ...message } = this.#message;
    const isSparse = deadBy !== undefined && this.#isSparse && this.#leavesOut(owner);
    this.ask(owner, { ...message, want: want === 'value' ? most : want, ...(isSparse && { deadBy }) });
  }

  /** Whether the owner can leave out what is dead. */
  readonly #leavesOut = (owner: string): boolean =>
    this.#knows(owner, this.#kind === 'plain' ? features.sparseScans : features.allSparseScans);

  #knows(owner: string, feature: number): boolean {
    return this.dependencies.handshake.knowsFeature(owner, feature, false);
  }

  protected heard({ to }: ReplicaCall, answer: Answer, now: number): readonly Effect[] {
    if (answer.type === 'tree-compare-reply') return this.#compared(to, answer.differing.length === 0, now);
    const isSound = answer.type === 'replica-scan-reply' && isAnswerTo(this.#message, answer, this.#records);
    if (!isSound) return this.machine.fail(to, 'unreachable', 'MALFORMED', now);
    const effects = this.machine.receive(to, answer, now);
    if (to !== this.dependencies.self) return effects;
    this.#hasOwn = true;
    return [...effects, ...this.#alike.splice(0).flatMap((owner) => this.machine.receive(owner, undefined, now))];
  }

  /** That an owner holds the same says something only beside what this member holds. */
  #compared(owner: string, isSame: boolean, now: number): readonly Effect[] {
    this.dependencies.sameCopies.told(isSame);
    if (isSame && this.#hasOwn) return this.machine.receive(owner, undefined, now);
    if (isSame && this.#tree !== undefined) this.#alike.push(owner);
    else this.#askForEntries(owner, 'version');
    return [];
  }

  protected lost({ to, message }: ReplicaCall, failure: PeerFailure, reason: string, now: number): readonly Effect[] {
    if (message.type === 'tree-compare' && failure === 'refused') return this.#compared(to, false, now);
    return this.machine.fail(to, failure, reason, now);
  }
}

/** All nodes of level 1: together they count the whole range. */
const nodes = Array.from({ length: fanOut }, (_, node) => node);

/** How many stretches at most are read without a comparison of trees after owners differed. */
const longestPause = 64;

/**
 * Owners of a range mostly have the same records. If the hash tree of an owner equals that of this member, the owner need not read and send
 * its records.
 */
export class SameCopies {
  readonly #parts: {
    readonly topology: () => PlacedTopology;
    readonly trees: RangeTrees;
    readonly watermarks: Watermarks;
  };
  /** Owners differ while much is written. Then it takes longer to ask for their trees first, so this is tried less and less often. */
  #pause = 0;
  /** How many of the next stretches are read without a comparison of trees; 0 or less: none. */
  #left = 0;

  constructor(parts: {
    readonly topology: () => PlacedTopology;
    readonly trees: RangeTrees;
    readonly watermarks: Watermarks;
  }) {
    this.#parts = parts;
  }

  /**
   * The question to the other owners; `undefined`: they have to send their records. This member must begin to read the range in the same
   * call, so that it reads all that its tree counts.
   */
  question(range: Range): TreeCompare | undefined {
    const { topology, trees, watermarks } = this.#parts;
    // While copies move, a member that gave up the range still answers comparisons, although it is no owner any more.
    const isMoving = (topology().state.elastic?.moving ?? []).length > 0;
    const counted = trees.of(range);
    this.#left -= 1;
    if (this.#left >= 0 || isMoving || counted?.complete !== true) return undefined;
    const whole = { level: 1, nodes, hashes: counted.tree.hashesOf(1, nodes) };
    return { type: 'tree-compare', partition: range.partition, ...whole, watermark: watermarks.of(range).watermark };
  }

  told(isSame: boolean): void {
    this.#pause = isSame ? 0 : Math.min(longestPause, 2 * this.#pause + 1);
    this.#left = this.#pause;
  }
}

/**
 * Collects the answers of R owners. The nearest is asked for values, the others for versions. An owner that stands in for one that failed or
 * is slow is asked for values too, so one of the R answers always has them.
 */
export class OwnerAnswers extends QuorumRead<never, never> {
  readonly answers: ReplicaScanReply[] = [];

  /**
   * The last of the R answers ends the read as `absent`, because a scan repairs nothing. The scan takes the records from `answers`.
   * @param answer `undefined`: the owner has the same records as this member
   */
  receive(name: string, answer: ReplicaScanReply | undefined, now: number): Effect[] {
    const owner = this.ownerThat(name);
    if (owner?.isAsked !== true) return [];
    owner.state = 'told';
    this.ledger.answered(primary(name), { answer: 'held' }, now);
    if (answer !== undefined) this.answers.push(answer);
    return this.advance();
  }

  /** An answer that has come stays. */
  override fail(name: string, ...why: ['refused' | 'unreachable', string, number]): Effect[] {
    return this.ownerThat(name)?.state === 'told' ? [] : super.fail(name, ...why);
  }

  protected override missing(): [] {
    return [];
  }

  protected override isFound(): boolean {
    return true;
  }
}

/** Ascending keys that were asked for, with metas that this member understands. */
function isAnswerTo(asked: ReplicaScan, reply: ReplicaScanReply, records: RangeRecords): boolean {
  const isTold = reply.entries.length > 0 || !reply.truncated;
  if (!isTold || (reply.registers === true) !== records.areRegisters) return false;
  let before = asked.after;
  for (const { key, meta } of reply.entries) {
    if (before !== undefined && compareKeys(key, before) <= 0) return false;
    if (!isWithin(key, asked) || !records.isMeta(meta)) return false;
    before = key;
  }
  return true;
}
