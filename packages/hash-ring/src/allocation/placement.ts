/**
 * A mutable owner table with everything that its cost depends on: each server's copies, owned partitions and slack, and
 * the moved copies. A trial changes a few owners. It is kept if the cost falls, or rises by less than the caller
 * allows, and is undone otherwise. A trial takes time only for the few lists that change, not for the whole ring.
 */
import type { SpreadRule } from '../ring/spread-rule.ts';
import { type Goals, movementCost, quotaExcess, serverCost, wantedSlack } from './goals.ts';
import { RecencyLists } from './recency-lists.ts';

export class Placement {
  readonly lists: RecencyLists;
  readonly servers: number;
  readonly partitions: number;
  readonly #goals: Goals;
  /** For each server: its copies, its owned partitions, and its slack (virtual nodes that it can give away without moving a copy). */
  readonly #copies: Int32Array;
  readonly #owned: Int32Array;
  readonly #slack: Int32Array;
  /** For each partition: 1 if its owner also holds a copy of the next partition. */
  readonly #slackAt: Int32Array;
  /** The number of copies moved to servers that neither joined nor gained weight, minus the copies that had to move. */
  #extra: number;

  /** The undo log of the trial: the number of changes, and for each one the array, the index and the previous value. */
  #changes = 0;
  readonly #arrays: Int32Array[] = [];
  readonly #entries: number[] = [];
  readonly #values: number[] = [];
  #extraBefore = 0;
  /** The servers whose cost the current trial changes, and their costs before the trial. */
  readonly #touched: number[] = [];
  readonly #costs: number[] = [];
  /** For each server: the number of the last trial that touched it. Unlike a flag, this needs no reset between trials. */
  readonly #mark: Int32Array;
  #trial = 0;
  /** Partitions whose lists have changed, so that {@link #slackAt} must be recomputed. */
  readonly #unsettled: number[] = [];

  /** Takes ownership of `owners`, in which a server must own a partition if and only if it takes part in `rule`. */
  constructor(owners: Int32Array, rule: SpreadRule, goals: Goals) {
    this.lists = new RecencyLists(owners, rule);
    this.servers = rule.rackOf.length;
    this.partitions = owners.length;
    this.#goals = goals;
    this.#copies = new Int32Array(this.servers);
    this.#owned = new Int32Array(this.servers);
    this.#slack = new Int32Array(this.servers);
    this.#mark = new Int32Array(this.servers);
    this.#slackAt = new Int32Array(this.partitions);
    this.#extra = -(goals.before?.forced ?? 0);
    this.#count();
  }

  get extraMoves(): number {
    return this.#extra;
  }

  /** Includes every partition whose owner or holders the last trial changed. */
  get lastAffected(): readonly number[] {
    return this.#unsettled;
  }

  /** The number of copies that have moved. Each call counts them again. */
  get moves(): number {
    let count = 0;
    for (let partition = 0; partition < this.partitions; partition++) {
      for (let place = 0; place < this.lists.length; place++) {
        const server = this.holder(partition, place);
        if (this.#goals.before?.held[partition * this.servers + server] !== 1) count++;
      }
    }
    return count;
  }

  owner(partition: number): number {
    return this.lists.owners[partition] ?? 0;
  }

  /** Returns the server at index `place` of the partition's holder list, which is ordered as in `RecencyLists`. */
  holder(partition: number, place: number): number {
    return this.lists.holders[partition * this.lists.length + place] ?? 0;
  }

  owned(server: number): number {
    return this.#owned[server] ?? 0;
  }

  hasSlack(server: number): boolean {
    return (this.#slack[server] ?? 0) >= wantedSlack * this.owned(server) - 1;
  }

  /** Returns the distance of the server's copy count from its ideal, as a multiple of its tolerance. */
  #deviation(server: number): number {
    const distance = Math.abs((this.#copies[server] ?? 0) - (this.#goals.ideals[server] ?? 0));
    return distance / (this.#goals.tolerances[server] ?? 1);
  }

  /** True if every server's copies are within this many tolerances of its ideal. */
  isBalanced(tolerances: number): boolean {
    for (let server = 0; server < this.servers; server++) if (this.#deviation(server) > tolerances) return false;
    return true;
  }

  /** True if this copy has moved to a server that neither joined nor gained weight. */
  isUnwanted(partition: number, server: number): boolean {
    const before = this.#goals.before;
    return before !== undefined && before.gains[server] !== 1 && before.held[partition * this.servers + server] !== 1;
  }

  /** How much the server's distance from its quota would grow if it owned `more` additional partitions. */
  quotaChange(server: number, more: number): number {
    const { quotas } = this.#goals;
    return quotaExcess(quotas, server, this.owned(server) + more) - quotaExcess(quotas, server, this.owned(server));
  }

  /** True if the server may give up a partition: it owns more than one, or its quota is 0. */
  canGive(server: number): boolean {
    return this.owned(server) > 1 || this.#goals.quotas.max[server] === 0;
  }

  quotasMissed(): number {
    let missed = 0;
    for (let server = 0; server < this.servers; server++) {
      missed += quotaExcess(this.#goals.quotas, server, this.owned(server));
    }
    return missed;
  }

  /**
   * Gives each partition to its server, in order. Keeps the changes, and returns true, if the cost rises by at most
   * `allowed`.
   */
  try(changes: readonly (readonly [partition: number, server: number])[], allowed: number): boolean {
    this.#begin();
    for (const [partition, server] of changes) this.#give(partition, server);
    this.#settleSlack();
    const isKept = this.#costChange() <= allowed;
    if (!isKept) this.#takeBack();
    return isKept;
  }

  #count(): void {
    for (let partition = 0; partition < this.partitions; partition++) {
      this.#add(this.#owned, this.owner(partition), 1);
      for (let place = 0; place < this.lists.length; place++) {
        this.#addCopy(partition, this.holder(partition, place), 1);
      }
      this.#unsettled.push(partition);
    }
    this.#settleSlack();
  }

  #begin(): void {
    this.#trial++;
    this.#changes = 0;
    this.#extraBefore = this.#extra;
    this.#touched.length = 0;
    this.#costs.length = 0;
    this.#unsettled.length = 0;
  }

  #give(partition: number, server: number): void {
    const owner = this.owner(partition);
    if (owner === server) return;
    this.#add(this.#owned, owner, -1);
    this.#add(this.#owned, server, 1);
    // The partition no longer counts as slack of its old owner.
    this.#setSlack(partition, 0);
    this.#unsettled.push(partition);
    this.#set(this.lists.owners, partition, server);
    let at = partition;
    for (let step = 0; step < 2 * this.partitions && this.#renew(at); step++) {
      at = at === 0 ? this.partitions - 1 : at - 1;
      this.#unsettled.push(at);
    }
  }

  /**
   * Recomputes the partition's holder list from that of the next partition. Returns false if the list is unchanged, in which
   * case the lists of earlier partitions are unchanged too.
   */
  #renew(partition: number): boolean {
    const { length, holders, computed } = this.lists;
    this.lists.compute(partition);
    const base = partition * length;
    let first = 0;
    while (first < length && holders[base + first] === computed[first]) first++;
    if (first === length) return false;
    for (let i = first; i < length; i++) {
      const left = holders[base + i] ?? 0;
      if (!includes(computed, first, length, left)) this.#addCopy(partition, left, -1);
      const entered = computed[i] ?? 0;
      if (!includes(holders, base + first, base + length, entered)) this.#addCopy(partition, entered, 1);
    }
    for (let i = first; i < length; i++) this.#set(holders, base + i, computed[i] ?? 0);
    return true;
  }

  #addCopy(partition: number, server: number, change: number): void {
    this.#add(this.#copies, server, change);
    if (this.isUnwanted(partition, server)) this.#extra += change;
  }

  #settleSlack(): void {
    for (const partition of this.#unsettled) {
      const next = partition + 1 === this.partitions ? 0 : partition + 1;
      this.#setSlack(partition, this.lists.has(next, this.owner(partition)) ? 1 : 0);
    }
  }

  #setSlack(partition: number, slack: 0 | 1): void {
    const change = slack - (this.#slackAt[partition] ?? 0);
    if (change === 0) return;
    this.#set(this.#slackAt, partition, slack);
    this.#add(this.#slack, this.owner(partition), change);
  }

  #add(tally: Int32Array, server: number, change: number): void {
    if (this.#mark[server] !== this.#trial) {
      this.#mark[server] = this.#trial;
      this.#touched.push(server);
      this.#costs.push(this.#costOf(server));
    }
    this.#set(tally, server, (tally[server] ?? 0) + change);
  }

  #set(array: Int32Array, entry: number, value: number): void {
    const change = this.#changes++;
    this.#arrays[change] = array;
    this.#entries[change] = entry;
    this.#values[change] = array[entry] ?? 0;
    array[entry] = value;
  }

  #takeBack(): void {
    for (let change = this.#changes - 1; change >= 0; change--) {
      const array = this.#arrays[change];
      if (array !== undefined) array[this.#entries[change] ?? 0] = this.#values[change] ?? 0;
    }
    this.#extra = this.#extraBefore;
  }

  #costOf(server: number): number {
    return serverCost(this.#goals, server, this.#copies[server] ?? 0, this.owned(server), this.#slack[server] ?? 0);
  }

  #costChange(): number {
    let cost = movementCost(this.#goals, this.#extra) - movementCost(this.#goals, this.#extraBefore);
    this.#touched.forEach((server, i) => {
      cost += this.#costOf(server) - (this.#costs[i] ?? 0);
    });
    return cost;
  }
}

function includes(numbers: Int32Array, from: number, to: number, wanted: number): boolean {
  for (let i = from; i < to; i++) if (numbers[i] === wanted) return true;
  return false;
}
