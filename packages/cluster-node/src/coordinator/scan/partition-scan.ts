/** Reads one stretch of one partition from R of its owners. */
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
  readonly treeShortcut: TreeShortcut;
}

type Effect = QuorumReadEffect<never>;

export class PartitionScan extends ReadDriver<Effect, PartitionScanResult, PartitionScanDependencies, ReplicaPlan> {
  protected machine!: OwnerAnswers;
  readonly #message: ReplicaScan;
  readonly #records: RangeRecords;
  readonly #kind: KeyspaceKind;
  /** True if owners may leave out deleted and expired records. */
  #isSparse = false;
  /** The hash tree comparison that the other owners get first. If undefined, they are asked for their entries. */
  #tree: TreeCompare | undefined;
  /** Owners whose tree equals this member's. They count once this member's own answer has arrived. */
  #equalOwners: string[] = [];
  #hasOwn = false;

  /** @param message the request to the nearest owner. The others are asked only for versions */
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
    const { self, treeShortcut } = this.dependencies;
    const { plan } = this;
    const range = { partition: this.#message.partition, keyspaceId: this.requestContext.keyspaceId };
    this.machine = new OwnerAnswers(plan, now);
    const asked = plan.replicas.slice(0, plan.needed);
    this.#isSparse = this.#message.deadBy !== undefined && (this.#kind === 'plain' || asked.every(this.#leavesOut));
    // A member of version 0.1.0 compares registers too, but cannot read them, and so does not count.
    const isCompared = plan.replicas[0] === self && plan.needed > 1 && !this.#records.areRegisters;
    this.#tree = isCompared ? treeShortcut.question(range) : undefined;
    this.#equalOwners = [];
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
      // This is an extra request, so an owner is slow or has failed. If that is this member, equal trees are of no use.
      this.#tree = undefined;
      for (const alike of this.#equalOwners.splice(0)) this.#askForEntries(alike, 'version');
    }
    // The tree of a member of version 0.1.0 does not reveal that it has lost records.
    const isCompared = owner !== this.dependencies.self && this.#supports(owner, features.sparseScans);
    if (isCompared && this.#tree !== undefined) this.ask(owner, this.#tree);
    else this.#askForEntries(owner, want);
  }

  #askForEntries(owner: string, want: ReplicaScan['want']): void {
    const { deadBy, want: maxWant, ...message } = this.#message;
    const isSparse = deadBy !== undefined && this.#isSparse && this.#leavesOut(owner);
    this.ask(owner, { ...message, want: want === 'value' ? maxWant : want, ...(isSparse && { deadBy }) });
  }

  /** True if the owner supports leaving out dead records. */
  readonly #leavesOut = (owner: string): boolean =>
    this.#supports(owner, this.#kind === 'plain' ? features.sparseScans : features.allSparseScans);

  #supports(owner: string, feature: number): boolean {
    return this.dependencies.handshake.knowsFeature(owner, feature, false);
  }

  protected onReply({ to }: ReplicaCall, answer: Answer, now: number): readonly Effect[] {
    if (answer.type === 'tree-compare-reply') return this.#compared(to, answer.differing.length === 0, now);
    const isValid = answer.type === 'replica-scan-reply' && isAnswerTo(this.#message, answer, this.#records);
    if (!isValid) return this.machine.fail(to, 'unreachable', 'MALFORMED', now);
    const effects = this.machine.receive(to, answer, now);
    if (to !== this.dependencies.self) return effects;
    this.#hasOwn = true;
    return [...effects, ...this.#equalOwners.splice(0).flatMap((owner) => this.machine.receive(owner, undefined, now))];
  }

  /** An equal tree counts as an answer only together with this member's own entries. */
  #compared(owner: string, isSame: boolean, now: number): readonly Effect[] {
    this.dependencies.treeShortcut.record(isSame);
    if (isSame && this.#hasOwn) return this.machine.receive(owner, undefined, now);
    if (isSame && this.#tree !== undefined) this.#equalOwners.push(owner);
    else this.#askForEntries(owner, 'version');
    return [];
  }

  protected onFailure(
    { to, message }: ReplicaCall,
    failure: PeerFailure,
    reason: string,
    now: number,
  ): readonly Effect[] {
    if (message.type === 'tree-compare' && failure === 'refused') return this.#compared(to, false, now);
    return this.machine.fail(to, failure, reason, now);
  }
}

/** All nodes of level 1. Together they cover the whole range. */
const nodes = Array.from({ length: fanOut }, (_, node) => node);

/** The maximum number of stretches that skip the tree comparison after owners differed. */
const maxBackoff = 64;

/**
 * The owners of a range usually have the same records. An owner whose hash tree equals this member's need not read and
 * send its records. This class decides when that comparison is worth trying.
 */
export class TreeShortcut {
  readonly #parts: {
    readonly topology: () => PlacedTopology;
    readonly trees: RangeTrees;
    readonly watermarks: Watermarks;
  };
  /**
   * Owners differ under heavy writes, and the comparison then only adds a round trip. So it backs off exponentially.
   */
  #backoff = 0;
  /** The number of stretches that still skip the comparison; none if 0 or less. */
  #left = 0;

  constructor(parts: {
    readonly topology: () => PlacedTopology;
    readonly trees: RangeTrees;
    readonly watermarks: Watermarks;
  }) {
    this.#parts = parts;
  }

  /**
   * Returns the comparison to send to the other owners, or undefined if they must send their records. This member must
   * start its own read of the range synchronously, so that it reads everything that its tree covers.
   */
  question(range: Range): TreeCompare | undefined {
    const { topology, trees, watermarks } = this.#parts;
    // During a rebalance, a member that gave up the range still answers comparisons, although it is no longer an owner.
    const isMoving = (topology().state.elastic?.moving ?? []).length > 0;
    const counted = trees.of(range);
    this.#left -= 1;
    if (this.#left >= 0 || isMoving || counted?.complete !== true) return undefined;
    const whole = { level: 1, nodes, hashes: counted.tree.hashesOf(1, nodes) };
    return { type: 'tree-compare', partition: range.partition, ...whole, watermark: watermarks.of(range).watermark };
  }

  record(isSame: boolean): void {
    this.#backoff = isSame ? 0 : Math.min(maxBackoff, 2 * this.#backoff + 1);
    this.#left = this.#backoff;
  }
}

/**
 * Collects the answers of R owners. The nearest is asked for values, the others for versions. An owner that replaces a
 * failed or slow one is asked for values too, so one of the R answers always has them.
 */
export class OwnerAnswers extends QuorumRead<never, never> {
  readonly answers: ReplicaScanReply[] = [];

  /**
   * The last of the R answers ends the read as `absent`, because a scan repairs nothing. The scan takes the records
   * from `answers`.
   * @param answer undefined if the owner has the same records as this member
   */
  receive(name: string, answer: ReplicaScanReply | undefined, now: number): Effect[] {
    const owner = this.ownerThat(name);
    if (owner?.isAsked !== true) return [];
    owner.state = 'told';
    this.ledger.answered(primary(name), { answer: 'held' }, now);
    if (answer !== undefined) this.answers.push(answer);
    return this.advance();
  }

  /** Ignores a failure of an owner that has already answered. */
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

/** True if the keys are ascending and within the requested bounds, and this member can decode their metas. */
function isAnswerTo(asked: ReplicaScan, reply: ReplicaScanReply, records: RangeRecords): boolean {
  const isProgress = reply.entries.length > 0 || !reply.truncated;
  if (!isProgress || (reply.registers === true) !== records.areRegisters) return false;
  let before = asked.after;
  for (const { key, meta } of reply.entries) {
    if (before !== undefined && compareKeys(key, before) <= 0) return false;
    if (!isWithin(key, asked) || !records.isMeta(meta)) return false;
    before = key;
  }
  return true;
}
