/**
 * Gets back from the other owners what rotted on this member's disk. For each damaged file that somebody met:
 *
 * 1. The engine says which keys cannot be read any more. They are lost from then on ({@link Losses}): what this member said of
 *    them it has forgotten, so that it must not be asked, nor take writes that it cannot compare.
 * 2. They are cut out of the store, with everything older that they may have hidden; what was written since stays. So nothing that
 *    was replaced or deleted comes forth, and the damage is gone from the disk.
 * 3. Once nothing is under way any more that it may have answered before, its range is compared with each other owner. What any of
 *    them holds comes back by that, as by all anti-entropy.
 * 4. When all of them were, the loss is over.
 *
 * What was acknowledged by others too is whole again then; what only this member ever had, by W = 1, is gone. As long as another
 * owner is away the loss stays, and the others serve.
 *
 * An acceptor that forgot its promises must not be asked either; but more: a proposal from before the loss that it had accepted
 * may still reach another owner. So the range of a strong keyspace is sealed first, at all owners, up to a ballot that is not
 * below any which this member was ever offered.
 *
 * A range that moves is healed by the member that answers for it: the member that takes it over is told what the one before it had lost.
 * If its own copy is damaged before it answers for the range, it copies the range anew.
 */
import { type BatchOperation, CorruptionError, StorageError } from '@kv/lsm-storage/core';
import { majority, type Stamp } from '@kv/quorum';
import type { Uses } from '../../base/basics.ts';
import { nameOfRange, type Range } from '../../base/range.ts';
import type { PeerRequests } from '../../cluster/calls/peer-requests.ts';
import type { BallotCeiling } from '../../cluster/clocks/ballot-ceiling.ts';
import type { Membership } from '../../cluster/membership/membership.ts';
import type { Service } from '../../cluster/service.ts';
import { isVacant } from '../../cluster/topology/places.ts';
import { kindIn, ownersIn } from '../../cluster/topology/ranges.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import type { IncomingRanges } from '../../replica/ranges/incoming-ranges.ts';
import { type Losses, lostRecordsIn } from '../../replica/ranges/losses.ts';
import type { RangeOwnership } from '../../replica/ranges/range-ownership.ts';
import type { Watermarks } from '../../replica/ranges/watermarks.ts';
import type { RangeTrees } from '../../replica/trees/range-trees.ts';
import type { Repairer } from '../anti-entropy/repairer.ts';
import type { HintStore } from '../handoff/hint-store.ts';
import type { Rebalancer } from '../rebalance/rebalancer.ts';

export interface HealerParts
  extends Uses<'clock' | 'counters' | 'engine' | 'failures' | 'log' | 'options' | 'ready' | 'self'> {
  readonly ceiling: BallotCeiling;
  readonly hints: HintStore;
  readonly losses: Losses;
  readonly membership: Membership;
  readonly rebalancer: Rebalancer;
  /** The records that this member stores only for itself. They are written again before damaged data is removed. */
  readonly ownRecords: () => BatchOperation[];
  readonly peers: PeerRequests;
  readonly repairer: Repairer;
  readonly ownership: RangeOwnership;
  readonly incomingRanges: IncomingRanges;
  readonly topology: () => PlacedTopology;
  readonly trees: RangeTrees;
  readonly watermarks: Watermarks;
}

/** One range of which something is lost, and how far its healing has come. */
interface Healing {
  readonly range: Range;
  /** Monotonic milliseconds: from when on it may go on. */
  dueAt: number;
  readonly seal: Stamp;
  readonly sealed: Set<string>;
  readonly compared: Set<string>;
  /** Attempts in a row that did not succeed. */
  failures: number;
}

/** What did not succeed is tried again after so many milliseconds, and each further time after twice as many. */
const retryMs = 1000;
/** What another owner has lost as well may never come back: it must not keep both of them busy. */
const longestRetryMs = 16_000;
const retryCutMs = 10_000;
/** It is told that ranges do not come back when so many attempts in a row did not succeed: after a minute. */
const failuresTold = 8;
/** Codes of failures that may pass: other damage, a compaction that came first, an unreadable disk, no member to copy from. */
const passing: ReadonlySet<string> = new Set(['CORRUPTION', 'NOT_FOUND', 'IO_ERROR']);

export class Healer implements Service {
  readonly #parts: HealerParts;
  /** Files of which nothing can be got back: told once, and left as they are. */
  readonly #beyond = new Set<string>();
  readonly #healings = new Map<string, Healing>();
  /** Partitions whose hints are to be counted anew. */
  readonly #hints = new Set<number>();
  /** Members of whom it was told that a range does not come back by them: once each, until all have come back. */
  readonly #accused = new Set<string>();
  #cutting = false;
  #counting = false;
  #healing = false;
  #cutAt = 0;
  #lookAt = 0;

  constructor(parts: HealerParts) {
    this.#parts = parts;
  }

  tick(): void {
    this.#lookAtCompactions();
    void this.#cutNext();
    if (!this.#counting) void this.#countHints();
    if (!this.#cutting) void this.#healAll();
  }

  /** What only merging reads, only merging finds damaged. */
  #lookAtCompactions(): void {
    const { clock, engine, failures } = this.#parts;
    if (clock.monotonicMs() < this.#lookAt) return;
    this.#lookAt = clock.monotonicMs() + retryCutMs;
    const { compactionFailure } = engine.stats();
    if (compactionFailure instanceof CorruptionError) failures.readFailed(compactionFailure);
  }

  async #countHints(): Promise<void> {
    this.#counting = true;
    for (const partition of [...this.#hints]) {
      // Hints whose values are damaged can still be counted, but the cut is about to remove them.
      if (this.#cutting || !this.#parts.ready()) break;
      this.#hints.delete(partition);
      if (!(await this.#parts.hints.countAgain(partition))) this.#hints.add(partition);
    }
    this.#counting = false;
  }

  async #cutNext(): Promise<void> {
    const { clock, failures, ready } = this.#parts;
    const { damagedFiles: files } = failures;
    for (const file of this.#beyond) files.delete(file);
    const [file] = files;
    if (this.#cutting || file === undefined || clock.monotonicMs() < this.#cutAt) return;
    this.#cutting = true;
    files.delete(file);
    try {
      await this.#cut(file);
    } catch (error) {
      if (ready()) this.#notCut(file, error);
    }
    this.#cutting = false;
  }

  async #cut(file: string): Promise<void> {
    const { ceiling, engine, self, topology, losses, hints, log, counters, ready, trees, watermarks } = this.#parts;
    const loss = await engine.lossOf(file);
    if (loss.runs.length === 0 || !ready()) return;
    const lost = lostRecordsIn(loss.ranges, self, topology());
    const anew = await this.#parts.rebalancer.restartCopies(new Set(lost.records.map(({ range }) => range)));
    const records = lost.records.filter(({ range }) => !anew.has(range));
    const ranges = [...new Set(records.map(({ range }) => range))];
    // If this member is still taking one of these ranges over, no other copy exists, and somebody has accepted that loss. Without the cut
    // the range would never be served.
    const reason = this.#cannotHeal(ranges.filter((range) => !this.#parts.incomingRanges.isTaking(range)));
    if (reason !== undefined) return this.#leave(file, reason);
    for (const { partition } of lost.hints) this.#hints.add(partition);
    hints.lost(lost.hints, (range) => ownersIn(topology(), range));
    for (const range of ranges) this.#healings.delete(nameOfRange(range));
    await losses.add(records, lost.own ? this.#parts.ownRecords() : []);
    for (const range of ranges) {
      if (!this.#isStrong(range)) continue;
      // The seal must be durable before damaged promises are removed.
      const isDurable = await new Promise<boolean>((done) => watermarks.seal(range, ceiling.seal, done));
      if (!isDurable) throw new StorageError('IO_ERROR', 'the seal could not be stored');
    }
    try {
      await engine.cutOut(loss);
    } finally {
      // Also where it failed half-way: a tree that still counts what is gone would be found the same as the others', and the loss over.
      const recounts = ranges.map((range) => trees.rebuild(range));
      // Once more: a range that was taken over during the cut counted as whole. One that was given up or dropped is not lost.
      const kept = records.filter(({ range }) => trees.of(range) !== undefined);
      await Promise.all([...recounts, losses.add(kept, [])]);
    }
    // Ranges of which nothing is lost may begin or end in a damaged block.
    trees.retryUnreadable();
    counters.lossesCutOut += 1;
    log.warn('storage-cut-out', { file, ranges: ranges.length });
  }

  /** Why what was lost cannot come back; `undefined`: it can. */
  #cannotHeal(ranges: readonly Range[]): string | undefined {
    for (const range of ranges) {
      const others = this.#othersOf(range).length;
      if (others === 0 || this.#givesOnlyCopy(range)) return 'NO_OTHER_OWNER';
      if (this.#isStrong(range) && others < majority(others + 1)) return 'NO_MAJORITY_OF_OTHERS';
    }
    return undefined;
  }

  /**
   * The member that takes the range over is no other owner to heal from: it makes its copy equal to this one, so a cut would erase the
   * records there too. It cannot serve them instead, because the damaged part may hold newer writes or deletions.
   */
  #givesOnlyCopy(range: Range): boolean {
    const { self, topology } = this.#parts;
    const { owners = [], step } = topology().moveOf(range) ?? {};
    const isGiving = step?.from === self && step.phase === 'handing-over';
    return isGiving && owners.every((owner) => owner === step.to || isVacant(owner));
  }

  #notCut(file: string, error: unknown): void {
    const { clock, failures } = this.#parts;
    const code = error instanceof StorageError ? error.code : undefined;
    if (code === 'INVALID_ARGUMENT') this.#leave(file, 'NOT_REPLICATED');
    else if (failures.freeSpace.noteShortage(error) || (code !== undefined && passing.has(code))) {
      this.#cutAt = clock.monotonicMs() + retryCutMs;
      failures.damagedFiles.add(file);
      if (error instanceof CorruptionError) failures.readFailed(error);
    } else failures.writeFailed(error);
  }

  #leave(file: string, reason: string): void {
    this.#beyond.add(file);
    this.#parts.log.warn('storage-not-healed', { file, reason });
  }

  /** One range after the other: a file holds some of many, and what brings them back goes beside all other work. */
  async #healAll(): Promise<void> {
    const { losses, clock, ready, ownership } = this.#parts;
    for (const [name, { range }] of this.#healings) if (!ownership.answersFor(range)) this.#healings.delete(name);
    if (this.#healing) return;
    this.#healing = true;
    for (const range of losses.ranges) {
      // What is about to be cut out still counts: ranges would be found the same as the others'.
      if (this.#cutting || !ready()) break;
      const healing = ownership.answersFor(range) ? this.#healingOf(range) : undefined;
      if (healing !== undefined && clock.monotonicMs() >= healing.dueAt) await this.#heal(healing);
    }
    this.#healing = false;
  }

  #healingOf(range: Range): Healing {
    const { clock, ceiling } = this.#parts;
    const name = nameOfRange(range);
    const known = this.#healings.get(name);
    if (known !== undefined) return known;
    const dueAt = clock.monotonicMs() + (this.#isStrong(range) ? 0 : this.#parts.options.healAfterMs);
    const owners = { sealed: new Set<string>(), compared: new Set<string>() };
    const healing = { range, dueAt, seal: ceiling.seal, ...owners, failures: 0 };
    this.#healings.set(name, healing);
    return healing;
  }

  async #heal(healing: Healing): Promise<void> {
    const { repairer, topology } = this.#parts;
    const { range, sealed, compared } = healing;
    const kind = kindIn(topology(), range);
    if (kind === undefined) return;
    const isStrong = kind === 'strong';
    // Nothing comes back from a vacant place. In a strong keyspace it may have had what nobody else knows, so the loss stays.
    const others = this.#othersOf(range).filter((other) => isStrong || !isVacant(other));
    const seal = (other: string): Promise<boolean> => this.#sealAt(other, healing);
    if (isStrong && !(await this.#withEach(others, sealed, seal, healing))) return;
    if (!repairer.isCounted(range)) return;
    const compare = (other: string): Promise<boolean> => new Promise((done) => repairer.compare(range, other, done));
    if (await this.#withEach(others, compared, compare, healing)) await this.#lift(healing);
  }

  /** True: every owner has taken the step. Else those that are alive take it now, and the next call tells. */
  async #withEach(
    owners: readonly string[],
    taken: Set<string>,
    step: (owner: string) => Promise<boolean>,
    healing: Healing,
  ): Promise<boolean> {
    const { membership } = this.#parts;
    if (owners.every((owner) => taken.has(owner))) return true;
    let unwilling: string | undefined;
    for (const owner of owners) {
      if (taken.has(owner) || membership.stateOf(owner) !== 'alive') continue;
      if (await step(owner)) taken.add(owner);
      else unwilling = owner;
    }
    if (unwilling === undefined) healing.failures = 0;
    else this.#retry(healing, unwilling);
    return false;
  }

  async #sealAt(other: string, { range: { partition, keyspaceId }, seal }: Healing): Promise<boolean> {
    const message = { type: 'purge-seal', partition, upTo: seal } as const;
    const answer = await this.#parts.peers.call({ to: other, keyspaceId, message });
    return answer.type !== 'error' && answer.outcome === 'clear';
  }

  #retry(healing: Healing, unwilling: string): void {
    const { clock, log, losses } = this.#parts;
    healing.dueAt = clock.monotonicMs() + Math.min(longestRetryMs, retryMs * 2 ** healing.failures);
    healing.failures += 1;
    if (healing.failures !== failuresTold || this.#accused.has(unwilling)) return;
    // Often many ranges have the same cause.
    this.#accused.add(unwilling);
    log.warn('range-not-healed', { ...healing.range, member: unwilling, ranges: losses.ranges.length });
  }

  async #lift(healing: Healing): Promise<void> {
    const { losses, counters, log, failures } = this.#parts;
    const { range } = healing;
    const name = nameOfRange(range);
    // More was lost since.
    if (this.#healings.get(name) !== healing) return;
    try {
      await losses.lift(range);
    } catch (error) {
      healing.dueAt = this.#parts.clock.monotonicMs() + retryMs;
      failures.writeFailed(error);
      return;
    }
    failures.freeSpace.checkRecovery();
    this.#healings.delete(name);
    if (losses.ranges.length === 0) this.#accused.clear();
    counters.rangesHealed += 1;
    log.info('range-healed', { ...range });
  }

  #isStrong(range: Range): boolean {
    return kindIn(this.#parts.topology(), range) === 'strong';
  }

  /**
   * Without the member that fills a place: it answers only once it has heard this one, and has nothing that the others do not have. In a
   * strong keyspace they must be enough without it, for the member that had the place before may have known what they do not.
   */
  #othersOf(range: Range): readonly string[] {
    const { self, topology } = this.#parts;
    const others = ownersIn(topology(), range).filter((owner) => owner !== self);
    const { step } = topology().moveOf(range) ?? {};
    if (step?.kind !== 'fill') return others;
    const whole = others.filter((owner) => owner !== step.to);
    return this.#isStrong(range) && whole.length < majority(whole.length + 1) ? others : whole;
  }
}
