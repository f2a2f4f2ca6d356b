/**
 * Has deleted data leave the disk though nobody writes any more: flushes a memtable whose deletions free much, and looks
 * whether there is something to compact that could wait while there was more to do.
 */

import { bytesWithin } from '../compaction/range-deleted.ts';
import type { DiskReader } from '../io/read-queue.ts';
import type { Memtable } from '../memtable/memtable.ts';
import type { StorageClock } from '../ports/clock.ts';
import type { Store } from '../store/store.ts';
import type { Compactor } from './compactor.ts';
import type { Flusher } from './flusher.ts';
import type { Reserve } from './reserve.ts';

export interface ReclaimerDependencies {
  readonly store: Store;
  readonly clock: StorageClock;
  readonly reader: DiskReader;
  readonly flusher: Flusher;
  readonly compactor: Compactor;
  readonly reserve: Reserve;
  /** Sets the memtable that takes writes aside, to be flushed. */
  readonly setAside: () => void;
}

/** The reclaimer waits this long after the last deletion, so that one flush has many of them. */
const DELETIONS_MS = 1000;
/** While deletions go on, it waits so many times more: ten seconds in all. Then it frees their space. */
const MOST_DELAYS = 9;
/** After so long without a flush the store counts as idle: then it does the compactions that could wait. */
const IDLE_MS = 5000;
/** Timers take no more. */
const MOST_MS = 2 ** 31 - 1;

/** Deletions that free less do not call for a flush of their own. */
const LEAST_FREED_BYTES = 1024 * 1024;
/** Share of the store from which on they do, whatever the memtable holds beside them. */
const MUCH = 1 / 8;

export class Reclaimer {
  readonly #use: ReclaimerDependencies;
  /** How long it waits until the next look; `Infinity`: for a change. */
  #pause = Infinity;
  #stopped = false;
  /** The store changed since it was last looked at. */
  #changed = false;
  #restedAt = -1;
  /** The number of deletions in the memtable that takes writes, and when it last changed. */
  #deletions = 0;
  #deletedAt = -Infinity;
  /** How often the reclaimer has waited for further deletions. */
  #delays = 0;
  /** How many flushes there were when it was looked at last. */
  #flushes = 0;
  /** Settles when the runs have told what range deletions free in them. */
  #estimating: Promise<unknown> = Promise.resolve();

  constructor(dependencies: ReclaimerDependencies) {
    this.#use = dependencies;
  }

  /** Writes were acknowledged. */
  written(): void {
    const { deletions, earliestDeadline } = this.#use.store.current.active;
    if (deletions !== this.#deletions) this.#deletedAt = this.#use.clock.now();
    this.#deletions = deletions;
    if (deletions > 0) this.#comeBack(DELETIONS_MS);
    else if (earliestDeadline < Infinity) this.#comeBack(IDLE_MS);
  }

  /** Runs came or went. */
  changed(): void {
    this.#changed = true;
    this.#comeBack(this.#use.reserve.spent ? DELETIONS_MS : IDLE_MS);
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#estimating;
  }

  #comeBack(pause: number): void {
    if (pause >= this.#pause || this.#stopped) return;
    this.#pause = pause;
    void this.#use.clock.pause(pause, true).then(() => {
      // What was to come sooner has taken its place.
      if (this.#pause !== pause || this.#stopped) return;
      this.#pause = Infinity;
      this.#look(pause);
    });
  }

  #look(pause: number): void {
    const { store, clock, reserve, reader } = this.#use;
    const goesOn = clock.now() - this.#deletedAt < DELETIONS_MS && !reserve.spent;
    if (goesOn && this.#delays < MOST_DELAYS) {
      this.#delays++;
      return this.#comeBack(DELETIONS_MS);
    }
    this.#delays = 0;
    const version = store.current;
    const ranges = version.active.ranges.fragments();
    if (ranges.length === 0) return this.#reclaim(pause, 0);
    const estimates = version.heldDuring(Promise.all(version.runs.map((run) => bytesWithin(run, ranges, reader))));
    const reclaimed = estimates.then((bytes) => {
      if (!this.#stopped)
        this.#reclaim(
          pause,
          bytes.reduce((sum, each) => sum + each, 0),
        );
    });
    this.#estimating = Promise.all([this.#estimating, reclaimed]).then(() => undefined);
  }

  /** `rangeBytes`: what the range deletions of the memtable free in runs. */
  #reclaim(pause: number, rangeBytes: number): void {
    const { store, flusher, compactor, reserve, setAside } = this.#use;
    if (this.#freesMuch(store.current.active, rangeBytes)) setAside();
    const idle = reserve.spent || (pause >= IDLE_MS && flusher.counts.flushes === this.#flushes);
    this.#flushes = flusher.counts.flushes;
    compactor.keepUp(idle);
    if (!flusher.isRunning && compactor.running === undefined) void reserve.keepUp();
    // What was left to do while the store was busy is looked for once more; if there is nothing, only a change may bring some.
    if (reserve.spent) this.#comeBack(DELETIONS_MS);
    else if (this.#changed && !idle) this.#comeBack(IDLE_MS);
    else this.#rest();
  }

  /** Until something changes or expires. */
  #rest(): void {
    this.#changed = false;
    const now = this.#use.clock.now();
    const { earliestDeadline } = this.#use.store.current.active;
    // What expires one by one is looked at ever more seldom.
    const memtableAt = earliestDeadline > now ? earliestDeadline : 2 * now - earliestDeadline;
    const expiresIn = Math.min(this.#use.compactor.expiresAt, memtableAt) - now;
    // A clock that stands still would never reach it.
    if (expiresIn < Infinity && now > this.#restedAt) this.#comeBack(Math.min(MOST_MS, Math.max(IDLE_MS, expiresIn)));
    this.#restedAt = now;
  }

  /** Whether it is worth a flush by itself: by what leaves the log with it, and what its deletions free in runs. */
  #freesMuch(memtable: Memtable, rangeBytes: number): boolean {
    const now = this.#use.clock.now();
    if (memtable.deletions === 0 && memtable.earliestDeadline > now) return false;
    const { runs } = this.#use.store.current;
    let entries = 0;
    let stored = 0;
    let freed = memtable.deadShare(now) * memtable.bytes + rangeBytes;
    for (const { description } of runs) {
      entries += description.entries;
      stored += description.references.reduce((bytes, reference) => bytes + reference.bytes, description.bytes);
    }
    // Which of the keys are there is not looked up: an entry for each deletion is the most that it can free.
    if (entries > 0) freed += Math.min(1, memtable.deletions / entries) * stored;
    return freed >= LEAST_FREED_BYTES && freed >= Math.min(memtable.bytes, MUCH * (stored + memtable.bytes));
  }
}
