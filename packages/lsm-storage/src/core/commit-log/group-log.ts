/** Appends groups to the log, with a new segment for each memtable, and syncs as the option `durability` requires. */

import { isShortage } from '../base/errors.ts';
import type { Memtable } from '../memtable/memtable.ts';
import type { ResolvedOptions } from '../options/options.ts';
import { monotonicMsOf, type StorageClock } from '../ports/clock.ts';
import type { CommitLog } from './commit-log.ts';
import type { ClosedGroup, GroupCommit } from './group-commit.ts';

export interface GroupLogDependencies {
  readonly log: CommitLog;
  readonly clock: StorageClock;
  readonly commits: () => GroupCommit;
}

/** With durability `none`, a background sync starts once this many bytes are unsynced. */
const SYNC_AHEAD_BYTES = 8 * 1024 * 1024;

export class GroupLog {
  /** Counters that the engine's statistics report under the same names. */
  readonly counts: { syncs: number; syncMs: number } = { syncs: 0, syncMs: 0 };
  readonly #use: GroupLogDependencies;
  readonly #options: ResolvedOptions;
  /** The memtable that the newest segment belongs to. */
  #logged: Memtable | undefined;
  #syncing: Promise<void> | undefined;
  /** The sequence after the last group of the newest segment, or `undefined` if it has no group yet. */
  #nextSequence: number | undefined;
  /** The most recent append. */
  #appending: Promise<void> = Promise.resolve();
  /** The pending call of `endSegment`. Appends wait for it, so that no group is written to the segment that is being sealed. */
  #ending: Promise<void> | undefined;

  constructor(dependencies: GroupLogDependencies, options: ResolvedOptions) {
    this.#use = dependencies;
    this.#options = options;
  }

  /** Resolves when the group may be acknowledged. */
  append(group: ClosedGroup): Promise<void> {
    return (this.#appending = this.#append(group));
  }

  /** Switches to a new segment, so that all acknowledged writes are in segments that no longer change. */
  endSegment(): Promise<void> {
    return (this.#ending ??= this.#end().finally(() => (this.#ending = undefined)));
  }

  async #append(group: ClosedGroup): Promise<void> {
    const { log, clock } = this.#use;
    const { memtable, firstSequence } = group;
    if (this.#ending !== undefined) await this.#ending.catch(() => undefined);
    if (this.#logged !== memtable) {
      memtable.segments.push(await log.beginSegment(firstSequence));
      this.#logged = memtable;
    }
    // Start the timer before the append, because the append may include the sync.
    const begunAt = monotonicMsOf(clock);
    await log.append(group);
    this.#nextSequence = firstSequence + group.entries;
    if (this.#options.durability === 'group') await this.#sync(log.unsyncedBytes === 0 ? begunAt : undefined);
    else if (this.#options.durability === 'periodic') this.#syncing ??= this.#syncLater();
    else if (log.unsyncedBytes >= SYNC_AHEAD_BYTES) this.#syncing ??= this.#syncAhead();
  }

  async #end(): Promise<void> {
    await this.#appending.catch(() => undefined);
    const [memtable, nextSequence] = [this.#logged, this.#nextSequence];
    if (memtable === undefined || nextSequence === undefined) return;
    // Cleared first, so that the next group starts a new segment if this attempt fails.
    this.#logged = undefined;
    try {
      memtable.segments.push(await this.#use.log.beginSegment(nextSequence));
    } catch (error) {
      if (!isShortage(error)) this.#use.commits().poisonWith(error);
      throw error;
    }
    this.#logged = memtable;
    this.#nextSequence = undefined;
  }

  /**
   * A failed sync poisons the engine, because it is unknown what is durable. This holds for a full disk too: the kernel
   * may have dropped the pages that it could not write.
   */
  async #sync(begunAt: number = monotonicMsOf(this.#use.clock)): Promise<void> {
    const { log, clock } = this.#use;
    try {
      await log.sync();
      this.counts.syncs++;
      this.counts.syncMs += monotonicMsOf(clock) - begunAt;
    } catch (error) {
      this.#use.commits().poisonWith(error);
      throw error;
    }
  }

  /** Syncs in the background, so that the sync at the end of the segment has less to do. */
  async #syncAhead(): Promise<void> {
    await this.#sync().catch(() => undefined);
    this.#syncing = undefined;
  }

  async #syncLater(): Promise<void> {
    await this.#use.clock.pause(this.#options.syncEveryMs);
    this.#syncing = undefined;
    await this.#sync().catch(() => undefined);
  }
}
