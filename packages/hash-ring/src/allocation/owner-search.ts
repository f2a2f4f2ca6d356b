/**
 * The local search. It uses threshold accepting (Dueck and Scheuer 1990): simulated annealing without exponentials,
 * which could give different results on different machines. Each step draws one of six small changes. The change stays
 * if it is better, or worse by less than a threshold that falls to zero.
 */
import type { Before, Goals } from './goals.ts';
import type { Placement } from './placement.ts';
import type { RandomSequence } from './random-sequence.ts';

type Changes = readonly (readonly [partition: number, server: number])[];

/**
 * The percentage of draws of each kind. The rest swap two partitions anywhere on the ring. A join mostly looks for
 * positions for the new server, and a leave for servers to inherit partitions.
 */
const joinMix = { relocate: 45, handOver: 15, swapNear: 15, swapChanged: 5, reassign: 10 };
const leaveMix: typeof joinMix = { relocate: 10, handOver: 35, swapNear: 20, swapChanged: 20, reassign: 10 };

/** The number of trials in one search for a ring of 256 partitions. Larger rings get more trials. */
const trials = 60_000;
const minTrials = 20_000;
/** The search gives up after this many random draws per planned trial, because almost no draw yields a usable change any more. */
const drawsPerTrial = 20;
/** The search may stop early once every server is within this fraction of its tolerance. */
const closeEnough = 0.6;
const firstThreshold = 0.4;
/** The threshold of later searches is lower, so that they do not undo the result of the first search. */
const laterThreshold = 0.1;
/** A change is not tried if its penalty for missed quotas exceeds this value. */
const quotaBarrier = 1.5;

export class OwnerSearch {
  readonly #placement: Placement;
  readonly #goals: Goals;
  readonly #before: Before;
  readonly #random: RandomSequence;
  readonly #mix: typeof joinMix;
  /** Sorted lists, updated by `#survey`: the partitions whose owner has changed, and those with a copy that moved needlessly. */
  readonly #changed: number[] = [];
  readonly #unwanted: number[] = [];
  #hasExtraMoves = false;

  constructor(placement: Placement, goals: Goals, before: Before, random: RandomSequence) {
    this.#placement = placement;
    this.#goals = goals;
    this.#before = before;
    this.#random = random;
    this.#mix = before.gains.includes(1) ? joinMix : leaveMix;
  }

  /** Runs the search, and yields regularly so that the caller need not block (see `allocateInSteps`). */
  *run(): Generator<void, void, void> {
    const placement = this.#placement;
    const max = trials * Math.min(4, Math.max(1, placement.partitions / 256));
    const threshold = this.#isFirst() ? firstThreshold : laterThreshold;
    let draws = 0;
    const unsurveyed = new Set<number>();
    this.#survey(placement.lists.owners.keys());
    for (let trial = 0; trial < max;) {
      if (draws++ % 128 === 0) {
        this.#goals.quotaWeight = 0.5 + (5 * trial) / max;
        this.#survey(unsurveyed);
        unsurveyed.clear();
        if (this.#changed.length === 0 || this.#isDone(trial)) return;
        yield;
      }
      if (draws > drawsPerTrial * max) return;
      const changes = this.#draw();
      if (changes === undefined) continue;
      const phase = trial++ / (0.85 * max);
      const isKept = placement.try(changes, phase < 1 ? threshold * (1 - phase) * this.#random.next() : 0);
      if (isKept) for (const partition of placement.lastAffected) unsurveyed.add(partition);
    }
  }

  #survey(partitions: Iterable<number>): void {
    const placement = this.#placement;
    for (const partition of partitions) {
      let isUnwanted = false;
      for (let place = 0; place < placement.lists.length; place++) {
        isUnwanted ||= placement.isUnwanted(partition, placement.holder(partition, place));
      }
      setListed(this.#changed, partition, placement.owner(partition) !== this.#before.owners[partition]);
      setListed(this.#unwanted, partition, isUnwanted);
    }
    this.#hasExtraMoves = placement.extraMoves > 0;
  }

  #isDone(trial: number): boolean {
    const placement = this.#placement;
    if (placement.quotasMissed() > 0) return false;
    if (!this.#isFirst()) return placement.isBalanced(1);
    if (placement.extraMoves > this.#before.budget) return false;
    for (let server = 0; trial < minTrials && server < placement.servers; server++) {
      if (!placement.hasSlack(server)) return false;
    }
    return placement.isBalanced(closeEnough);
  }

  /** True in the first search. Later searches only fix the remaining imbalance, and stop as soon as the ring is balanced. */
  #isFirst(): boolean {
    return this.#goals.movementWeight === 1;
  }

  #draw(): Changes | undefined {
    const mix = this.#mix;
    const partition = this.#pick();
    let kind = this.#random.below(100);
    if ((kind -= mix.relocate) < 0) return this.#relocate(partition);
    if ((kind -= mix.handOver) < 0) return this.#handOver();
    if ((kind -= mix.swapNear) < 0) return this.#swapNear(partition);
    if ((kind -= mix.swapChanged) < 0) return this.#swap(partition, this.#oneOf(this.#changed));
    if ((kind -= mix.reassign) < 0) return this.#reassign(partition);
    return this.#swap(partition, this.#random.below(this.#placement.partitions));
  }

  /** Picks a changed partition, or one near a copy that moved needlessly. */
  #pick(): number {
    const hasUnwanted = this.#hasExtraMoves && this.#unwanted.length > 0;
    if (!hasUnwanted || this.#random.below(10) >= 4) return this.#oneOf(this.#changed);
    return this.#near(this.#oneOf(this.#unwanted), 0, this.#placement.lists.length + 2);
  }

  /** Gives the partition back to its previous owner. In exchange, the current owner takes a nearby or random partition. */
  #relocate(partition: number): Changes | undefined {
    const placement = this.#placement;
    const owner = placement.owner(partition);
    const returning = this.#before.owners[partition] ?? -1;
    const other = this.#random.below(4) === 0 ? this.#near(partition, -8, 8) : this.#random.below(placement.partitions);
    const sender = placement.owner(other);
    if (returning < 0 || returning === owner || sender === owner || other === partition) return undefined;
    if (returning !== sender && !this.#mayTrade(sender, returning)) return undefined;
    return [
      [partition, returning],
      [other, owner],
    ];
  }

  /**
   * Gives a random partition to a server that already holds a copy of it. That server may pass on another partition.
   */
  #handOver(): Changes | undefined {
    const placement = this.#placement;
    const partition = this.#random.below(placement.partitions);
    const owner = placement.owner(partition);
    const heir = this.#anyHolder(partition);
    if (heir === owner) return undefined;
    if (this.#random.below(3) > 0) return this.#mayTrade(owner, heir) ? [[partition, heir]] : undefined;
    const other = this.#nextOwnedBy(heir, this.#random.below(placement.partitions));
    if (other === partition) return undefined;
    const backToOwner = this.#random.below(2) === 0 && placement.lists.has(other, owner);
    const third = backToOwner ? owner : this.#anyHolder(other);
    if (third === heir || (third !== owner && !this.#mayTrade(owner, third))) return undefined;
    return [
      [partition, heir],
      [other, third],
    ];
  }

  #swapNear(partition: number): Changes | undefined {
    const one = this.#near(partition, -6, 6);
    return this.#swap(one, this.#near(one, 1, 7));
  }

  #swap(one: number, other: number): Changes | undefined {
    const [ofOne, ofOther] = [this.#placement.owner(one), this.#placement.owner(other)];
    if (ofOne === ofOther) return undefined;
    return [
      [one, ofOther],
      [other, ofOne],
    ];
  }

  /** Gives the partition to its previous owner, to a random server, or to a nearby owner. */
  #reassign(partition: number): Changes | undefined {
    const placement = this.#placement;
    const owner = placement.owner(partition);
    const candidates = [
      (): number => this.#before.owners[partition] ?? -1,
      (): number => this.#random.below(placement.servers),
      (): number => placement.owner(this.#near(partition, -6, 6)),
    ];
    const heir = candidates[this.#random.below(3)]?.() ?? -1;
    if (heir < 0 || heir === owner || !this.#mayTrade(owner, heir)) return undefined;
    return [[partition, heir]];
  }

  #mayTrade(sender: number, receiver: number): boolean {
    const placement = this.#placement;
    if (!placement.canGive(sender) || (this.#goals.quotas.max[receiver] ?? 0) === 0) return false;
    const missed = placement.quotaChange(sender, -1) + placement.quotaChange(receiver, 1);
    return missed * this.#goals.quotaWeight <= quotaBarrier;
  }

  #anyHolder(partition: number): number {
    return this.#placement.holder(partition, this.#random.below(this.#placement.lists.length));
  }

  #nextOwnedBy(server: number, from: number): number {
    const { owners } = this.#placement.lists;
    const later = owners.indexOf(server, from);
    const partition = later < 0 ? owners.indexOf(server) : later;
    // Skip one random number per partition passed, so that the same input gives the same ring in every release.
    this.#random.skip((partition - from + owners.length) % owners.length);
    return partition;
  }

  /** Returns a random partition `min` to `max` steps clockwise from this one. */
  #near(partition: number, min: number, max: number): number {
    const { partitions } = this.#placement;
    const distance = min + this.#random.below(max - min + 1);
    return (((partition + distance) % partitions) + partitions) % partitions;
  }

  #oneOf(numbers: readonly number[]): number {
    return numbers[this.#random.below(numbers.length)] ?? 0;
  }
}

/** Adds the number to an ascending list, or removes it. */
function setListed(list: number[], number: number, isListed: boolean): void {
  let [low, high] = [0, list.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((list[middle] ?? number) < number) low = middle + 1;
    else high = middle;
  }
  if (isListed && list[low] !== number) list.splice(low, 0, number);
  else if (!isListed && list[low] === number) list.splice(low, 1);
}
