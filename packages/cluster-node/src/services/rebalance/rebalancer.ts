/**
 * The part of a member in moves of copies. It takes ranges over, hands ranges over to other members, and reports how far it has come. If
 * this member leads, it also drives the moves of the whole cluster.
 */
import { StorageError } from '@kv/lsm-storage/core';
import type { MoveReport, MovesTold } from '@kv/wire';
import type { Factory, Uses } from '../../base/basics.ts';
import { numberOfRange, type Range } from '../../base/range.ts';
import { isLeaving, isVacant } from '../../cluster/topology/places.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import type { Deletions } from '../../replica/ranges/deletions.ts';
import { recordsIn } from '../../replica/ranges/range-records.ts';
import type { HintStore } from '../handoff/hint-store.ts';
import { MoveLeader, type MoveLeaderParts } from './move-leader.ts';
import type { RangeReceiver, RangeReceiverDependencies } from './range-receiver.ts';
import type { RangeSenderParts } from './range-sender.ts';
import { stalledAfterMs } from './stall.ts';

export interface RebalancerParts extends RangeSenderParts, MoveLeaderParts, RangeReceiverDependencies, Uses<'faults'> {
  readonly deletions: Deletions;
  readonly hints: HintStore;
  readonly strategies: { readonly rangeReceiver: Factory<typeof RangeReceiver> };
}

const tellEveryMs = 250;
/** What several takeovers have done within so many milliseconds is told together. */
const togetherMs = 10;

export class Rebalancer {
  readonly #parts: RebalancerParts;
  readonly #mover: MoveLeader;
  readonly #underWay = new Map<number, RangeReceiver>();
  #tellAt = 0;
  #isAboutToTell = false;

  constructor(parts: RebalancerParts) {
    this.#parts = parts;
    this.#mover = new MoveLeader(parts);
    this.follow(parts.store.current);
  }

  /** Begins what the topology has this member take over, and ends what it does not any more. */
  follow(topology: PlacedTopology): void {
    const { self, trees, deletions, losses, store, strategies } = this.#parts;
    const hasCopy = (range: Range): boolean => trees.of(range) !== undefined;
    deletions.retain(hasCopy);
    losses.follow(topology, hasCopy);
    const wanted = new Set<number>();
    for (const { partition, keyspaceId } of topology.state.elastic?.moving ?? []) {
      const range = { partition, keyspaceId };
      const keyspace = topology.keyspaceById(keyspaceId);
      const { owners = [], step } = topology.moveOf(range) ?? {};
      const stays = step?.kind === 'drop';
      const isOurs = stays ? owners.includes(self) : step?.to === self;
      if (step === undefined || keyspace === undefined || !isOurs) continue;
      const { from, since } = step;
      const number = numberOfRange(range);
      wanted.add(number);
      const known = this.#underWay.get(number);
      // The member that was to be relieved may be gone since.
      if (known?.job.since === since && known.job.from === from) continue;
      this.#end(number);
      const begun = { epoch: topology.epoch, places: owners.length };
      const job = { range, records: recordsIn(keyspace), from, since, stays, ...begun };
      this.#underWay.set(number, strategies.rangeReceiver(this.#parts, job));
    }
    for (const number of this.#underWay.keys()) if (!wanted.has(number)) this.#end(number);
    // Requests may already wait for ranges that this member owns from now on.
    this.#goOn();
    // Nothing is copied before the epoch is stored.
    if (this.#underWay.size > 0) void store.written.then(() => this.#goOn());
  }

  /**
   * Erases damaged copies of ranges that this member is still taking over, and copies these ranges from the beginning. Ranges that no other
   * member has stay as they are.
   * @returns the ranges that are copied anew
   * @throws StorageError NOT_FOUND if for one of the ranges no member with another copy answers. Then nothing is erased: if those members
   *   never come back, this copy is the last one.
   */
  async restartCopies(ranges: Iterable<Range>): Promise<ReadonlySet<Range>> {
    const { engine, self, stateOf, store, incomingRanges } = this.#parts;
    /** The epoch in which the step of each range began. */
    const begun = new Map<Range, number>();
    for (const range of ranges) {
      const { owners = [], step } = store.current.moveOf(range) ?? {};
      if (step === undefined || !incomingRanges.isTaking(range)) continue;
      const others = [step.from ?? self, ...owners].filter((member) => member !== self && !isVacant(member));
      if (others.length === 0) continue;
      if (!others.some((member) => stateOf(member) === 'alive')) {
        throw new StorageError('NOT_FOUND', 'no member with another copy of a damaged range answers');
      }
      begun.set(range, step.since);
    }
    if (begun.size === 0) return new Set<Range>();
    for (const range of begun.keys()) this.#end(numberOfRange(range));
    try {
      await engine.batch([...begun].flatMap(([range, since]) => incomingRanges.begin(range, since)));
    } finally {
      this.follow(store.current);
    }
    return new Set(begun.keys());
  }

  tick(): void {
    const { clock, self, store } = this.#parts;
    this.#goOn();
    const isDue = clock.monotonicMs() >= this.#tellAt;
    if (isDue && (this.#underWay.size > 0 || isLeaving(self, store.current.state))) this.#tell();
    this.#logStalls();
    this.#mover.tick();
  }

  /** Why this member's last attempt to take the range over failed, if it did. */
  failureOf(range: Range): string | undefined {
    return this.#underWay.get(numberOfRange(range))?.failure?.reason;
  }

  stop(): void {
    for (const { copy } of this.#underWay.values()) copy.stop();
  }

  #goOn(): void {
    const { ready, store, incomingRanges } = this.#parts;
    if (!ready()) return;
    for (const takeover of this.#underWay.values()) {
      const { range, epoch } = takeover.job;
      // The takeover that this one replaced may have taken the range: a copy made now would lie over what clients write.
      if (incomingRanges.isNoting(range)) continue;
      const phase = store.current.moveOf(range)?.step?.phase;
      if (phase !== undefined && store.hasStored(epoch)) takeover.tick(phase, this.#tellSoon);
    }
  }

  #logStalls(): void {
    const { clock, faults } = this.#parts;
    for (const { failure, job } of this.#underWay.values()) {
      if (failure === undefined || clock.monotonicMs() - failure.since < stalledAfterMs) continue;
      faults.report('move-stalled', { reason: failure.reason }, { ...job.range, ...(job.from && { from: job.from }) });
    }
  }

  #end(number: number): void {
    this.#underWay.get(number)?.copy.stop();
    this.#underWay.delete(number);
  }

  readonly #tellSoon = (): void => {
    const { ready, timers } = this.#parts;
    if (this.#isAboutToTell) return;
    this.#isAboutToTell = true;
    timers.set(togetherMs, () => {
      this.#isAboutToTell = false;
      if (ready()) this.#tell();
    });
  };

  #tell(): void {
    const { self, clock, peers, leader, hints } = this.#parts;
    this.#tellAt = clock.monotonicMs() + tellEveryMs;
    const reports = Array.from(this.#underWay.values(), ({ job, state = 'copying' }): MoveReport => {
      return { ...job.range, since: job.since, done: state === 'copying' ? 'nothing' : state, bytesLeft: 0 };
    });
    const hintsLeft = hints.ledger.totals().reduce((sum, { count }) => sum + count, 0);
    const message = { type: 'moves-told', reports, hintsLeft } as const;
    const driver = leader();
    if (driver === self) this.onProgress(self, message);
    else if (driver !== undefined) peers.send(driver, message);
  }

  /** Takes in another member's progress report, if this member leads the moves. */
  onProgress(from: string, message: MovesTold): void {
    this.#mover.hear(from, message);
    if (this.#parts.ready()) this.#mover.tick();
  }
}
