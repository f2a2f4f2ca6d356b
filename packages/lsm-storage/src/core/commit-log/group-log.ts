/** Hands groups to the log, each memtable's to a segment of its own, and makes them as durable as was asked for. */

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

/** Bytes that the operating system may gather before it is told to write them where nobody asked for it yet. */
const SYNC_AHEAD_BYTES = 8 * 1024 * 1024;

export class GroupLog {
  /** As the statistics have them, under the same names. */
  readonly counts: { syncs: number; syncMs: number } = { syncs: 0, syncMs: 0 };
  readonly #use: GroupLogDependencies;
  readonly #options: ResolvedOptions;
  /** The memtable that the newest segment was begun for. */
  #logged: Memtable | undefined;
  #syncing: Promise<void> | undefined;
  /** The sequence behind the last group of the newest segment; `undefined`: it has none yet. */
  #nextSequence: number | undefined;
  /** The append that was begun last. */
  #appending: Promise<void> = Promise.resolve();
  /** Set while the newest segment is being ended: nothing may be appended meanwhile. */
  #ending: Promise<void> | undefined;

  constructor(dependencies: GroupLogDependencies, options: ResolvedOptions) {
    this.#use = dependencies;
    this.#options = options;
  }

  /** Resolves when the group may be acknowledged. */
  append(group: ClosedGroup): Promise<void> {
    return (this.#appending = this.#append(group));
  }

  /** Has the next group go to another segment: all that was acknowledged is in segments that do not change, then. */
  endSegment(): Promise<void> {
    return (this.#ending ??= this.#end().finally(() => (this.#ending = undefined)));
  }

  async #append(group: ClosedGroup): Promise<void> {
    const { log } = this.#use;
    const { memtable, firstSequence } = group;
    if (this.#ending !== undefined) await this.#ending.catch(() => undefined);
    if (this.#logged !== memtable) {
      memtable.segments.push(await log.beginSegment(firstSequence));
      this.#logged = memtable;
    }
    await log.append(group);
    this.#nextSequence = firstSequence + group.entries;
    if (this.#options.durability === 'group') await this.#sync();
    else if (this.#options.durability === 'periodic') this.#syncing ??= this.#syncLater();
    else if (log.unsyncedBytes >= SYNC_AHEAD_BYTES) this.#syncing ??= this.#syncAhead();
  }

  async #end(): Promise<void> {
    await this.#appending.catch(() => undefined);
    const [memtable, nextSequence] = [this.#logged, this.#nextSequence];
    if (memtable === undefined || nextSequence === undefined) return;
    // If it fails, the next group begins a segment of its own.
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
   * If it fails, nothing may be written any more, since it is unknown what is durable. That holds for a full disk too: the
   * kernel may have dropped what it could not write.
   */
  async #sync(): Promise<void> {
    const { log, clock } = this.#use;
    const begunAt = monotonicMsOf(clock);
    try {
      await log.sync();
      this.counts.syncs++;
      this.counts.syncMs += monotonicMsOf(clock) - begunAt;
    } catch (error) {
      this.#use.commits().poisonWith(error);
      throw error;
    }
  }

  /** Without an end to wait for: the sync that ends the segment has the less to do. */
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
