/**
 * Group commit: writes collect in a group while the previous group is logged and synced. At most one group is in
 * flight, and all writers of a group share one promise.
 *
 * Entries enter the memtable as soon as they are written, so later calls of `decide` see them. Readers see them only
 * once their group is acknowledged.
 */

import { isDiskFull, isShortage, StorageError } from '../base/errors.ts';
import type { Memtable } from '../memtable/memtable.ts';
import type { LoggedGroup } from './commit-log.ts';
import { FRAME_HEADER_BYTES } from './frame.ts';

export interface GroupCommitTarget {
  /** See `StorageClock.nextTurn`. */
  readonly nextTurn?: (() => Promise<void>) | undefined;
  /** Returns the memtable for a new group, whose first entry gets `nextSequence`. */
  memtable(nextSequence: number): Memtable;
  /**
   * Resolves when the next group may be logged, or rejects to refuse it. `makesRoom` admits the group even on a full
   * disk.
   */
  admit(memtable: Memtable, makesRoom: boolean): Promise<void>;
  /** Logs a group, and makes it as durable as its acknowledgement promises. */
  append(group: ClosedGroup): Promise<void>;
  /** Tries to free space on a full disk, so that waiting deletions can be logged. Returns true if the writes should be retried. */
  findRoom(): Promise<boolean>;
  /** Makes the writes of an acknowledged group visible to readers. */
  publish(lastSequence: number): void;
  /** Discards the entries after this sequence, which were refused. */
  forget(lastSequence: number): void;
}

/** A group that is complete and ready to be logged: no further write can join it. */
export interface ClosedGroup extends LoggedGroup {
  readonly memtable: Memtable;
}

interface Group {
  readonly memtable: Memtable;
  readonly firstSequence: number;
  readonly acknowledged: Promise<void>;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
  /** The size of the memtable when the group began. */
  readonly memoryBefore: number;
  entries: number;
  bytes: number;
  /** True if any of its writes frees disk space. */
  makesRoom: boolean;
  /** The bytes of the group, set when the group is closed. */
  parts: readonly Uint8Array[] | undefined;
}

/** A group waits at most this many turns of the event loop for more writes. Under steady load it would otherwise never stop growing. */
const MAX_GATHER_TURNS = 4;

export class GroupCommit {
  readonly #target: GroupCommitTarget;
  readonly #groupBytes: number;
  /** The groups not yet acknowledged, oldest first; only the last one may be open. */
  readonly #queue: Group[] = [];
  #running: Promise<void> = Promise.resolve();
  #poison: StorageError | undefined;
  #lastSequence: number;
  #acknowledged: number;
  #groups = 0;
  #bytes = 0;

  /** `lastSequence` belongs to the newest existing entry. A group closes once it takes `groupBytes` of memory. */
  constructor(target: GroupCommitTarget, lastSequence: number, groupBytes: number) {
    this.#target = target;
    this.#groupBytes = groupBytes;
    this.#lastSequence = lastSequence;
    this.#acknowledged = lastSequence;
  }

  /** Entries written and not yet acknowledged. */
  get pendingEntries(): number {
    return this.#lastSequence - this.#acknowledged;
  }

  /** Sequence of the newest entry that is acknowledged. */
  get acknowledged(): number {
    return this.#acknowledged;
  }

  /** Groups acknowledged so far. */
  get groups(): number {
    return this.#groups;
  }

  /** The bytes in the acknowledged groups. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The `POISONED` error with which all writes are refused after a failure that cannot be retried. `undefined` before such a failure. */
  get poison(): StorageError | undefined {
    return this.#poison;
  }

  /** Returns the memtable to write to. Call {@link GroupCommit.wrote} after writing. */
  open(): Memtable {
    return (this.#openGroup() ?? this.#beginGroup()).memtable;
  }

  /**
   * Records entries that were added to the memtable from {@link GroupCommit.open}, and resolves when they are
   * acknowledged. `makesRoom` marks a write that will free disk space.
   */
  wrote(entries: number, bytes: number, makesRoom = false): Promise<void> {
    const group = this.#queue.at(-1) as Group;
    group.entries += entries;
    group.bytes += bytes;
    group.makesRoom ||= makesRoom;
    this.#lastSequence += entries;
    if (memoryOf(group) >= this.#groupBytes) close(group);
    return group.acknowledged;
  }

  /** Closes the open group, if there is one; returns the sequence that the next entry gets. */
  closeOpen(): number {
    const open = this.#openGroup();
    if (open !== undefined) close(open);
    return this.#lastSequence + 1;
  }

  /** Resolves when everything written before the call is acknowledged. */
  barrier(): Promise<void> {
    return this.#queue.at(-1)?.acknowledged ?? Promise.resolve();
  }

  /** Resolves when everything written was acknowledged or refused, and nothing is being appended. */
  async idle(): Promise<void> {
    do await this.#running;
    while (this.#queue.length > 0);
  }

  /** Refuses all unacknowledged and all future writes. */
  poisonWith(cause: unknown): void {
    if (this.#poison !== undefined) return;
    const message = `a write or sync failed (${messageOf(cause)}); the engine must be opened again before it can write`;
    this.#poison = new StorageError('POISONED', message, { cause });
    this.#refuse(this.#poison);
  }

  #openGroup(): Group | undefined {
    const newest = this.#queue.at(-1);
    return newest?.parts === undefined ? newest : undefined;
  }

  #beginGroup(): Group {
    const firstSequence = this.#lastSequence + 1;
    const memtable = this.#target.memtable(firstSequence);
    memtable.beginGroup(FRAME_HEADER_BYTES);
    const group = newGroup(memtable, firstSequence);
    this.#queue.push(group);
    if (this.#queue.length === 1) this.#running = this.#run();
    return group;
  }

  async #run(): Promise<void> {
    const { nextTurn } = this.#target;
    // Wait one microtask, so that a burst of calls forms one group.
    await Promise.resolve();
    for (let group = this.#queue[0]; group !== undefined; group = this.#queue[0]) {
      try {
        if (nextTurn !== undefined) await gather(group, nextTurn);
        await this.#target.admit(group.memtable, this.#makesRoom());
        if (this.#queue[0] !== group) continue;
        await this.#target.append(close(group));
      } catch (error) {
        if (!isShortage(error)) this.poisonWith(error);
        else if (isDiskFull(error) && this.#makesRoom() && (await this.#target.findRoom())) continue;
        else this.#refuse(error);
      }
      if (this.#queue[0] === group) this.#acknowledge(group);
    }
  }

  /** True if any queued group frees disk space. The groups ahead of that group must then be logged too. */
  #makesRoom(): boolean {
    return this.#queue.some((group) => group.makesRoom);
  }

  #acknowledge(group: Group): void {
    this.#acknowledged = group.firstSequence + group.entries - 1;
    this.#groups++;
    this.#bytes += group.bytes;
    this.#queue.shift();
    this.#target.publish(this.#acknowledged);
    group.resolve();
  }

  /** Refuses all queued groups, because the decisions of later groups depend on the writes of the first. */
  #refuse(error: StorageError): void {
    const refused = this.#queue.splice(0);
    for (const group of refused) close(group);
    this.#lastSequence = this.#acknowledged;
    this.#target.forget(this.#acknowledged);
    for (const group of refused) group.reject(error);
  }
}

function newGroup(memtable: Memtable, firstSequence: number): Group {
  let resolve = (): void => undefined;
  let reject = (_error: Error): void => undefined;
  const acknowledged = new Promise<void>((onResolve, onReject) => {
    resolve = onResolve;
    reject = onReject;
  });
  const memoryBefore = memtable.bytes;
  return {
    memtable,
    firstSequence,
    memoryBefore,
    acknowledged,
    resolve,
    reject,
    entries: 0,
    bytes: 0,
    makesRoom: false,
    parts: undefined,
  };
}

/** Waits until a turn of the event loop adds nothing to the group. A sync costs far more processor time than a turn. */
async function gather(group: Group, nextTurn: () => Promise<void>): Promise<void> {
  for (let turn = 0, seen = 0; turn < MAX_GATHER_TURNS && group.parts === undefined && group.entries > seen; turn++) {
    seen = group.entries;
    await nextTurn();
  }
}

/** The memory that a group added. Overlapping range tombstones can make it much larger than the group's bytes. */
function memoryOf({ memtable, memoryBefore }: Group): number {
  return memtable.bytes - memoryBefore;
}

function close(group: Group): ClosedGroup {
  const parts = (group.parts ??= group.memtable.entries.endGroup());
  return { memtable: group.memtable, parts, firstSequence: group.firstSequence, entries: group.entries };
}

function messageOf(cause: unknown): string {
  return cause instanceof Error ? cause.message : String(cause);
}
