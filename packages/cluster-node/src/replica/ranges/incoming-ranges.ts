/**
 * Keeps a small record on the disk for each range that this member takes over or has taken over: by which step, and how far it has come.
 * When the member adopts an epoch, the same write erases the ranges that it begins to take over, and those that it gives up for good.
 */
import type { BatchOperation, StorageEngine } from '@kv/lsm-storage/core';
import {
  copyRanges,
  decodeTakingKey,
  decodeTakingRecord,
  encodeTakingKey,
  encodeTakingRecord,
  type TakingRecord,
  takingRecords,
} from '@kv/wire';
import { deleteRanges, numberOfRange, type Range, rangeNumbered } from '../../base/range.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';

export class IncomingRanges {
  readonly #engine: StorageEngine;
  readonly #self: string;
  readonly #records = new Map<number, TakingRecord>();
  /** Ranges of which a note is on its way to the disk. */
  readonly #noting = new Set<number>();
  /** Callbacks that wait until a range is taken. */
  readonly #waiting = new Set<{ readonly number: number; readonly done: () => void }>();

  /** Reads what is stored. To be made before the first write. */
  constructor(engine: StorageEngine, self: string) {
    this.#engine = engine;
    this.#self = self;
    for (const { key, value } of engine.scan(takingRecords)) {
      if (value !== undefined) this.#records.set(numberOfRange(decodeTakingKey(key)), decodeTakingRecord(value));
    }
  }

  /** `undefined`: it has had the range since the cluster began, or does not have it. */
  of(range: Range): TakingRecord | undefined {
    return this.#records.size === 0 ? undefined : this.#records.get(numberOfRange(range));
  }

  /** Whether this member takes the range over, and may still lack records of it. */
  isTaking(range: Range): boolean {
    const state = this.of(range)?.state;
    return state === 'copying' || state === 'copied';
  }

  /** Whether it may have come further than {@link of} says. */
  isNoting(range: Range): boolean {
    return this.#noting.has(numberOfRange(range));
  }

  /** The operations that belong into the write by which the member adopts the epoch `after`. */
  between(before: PlacedTopology, after: PlacedTopology): BatchOperation[] {
    const moving = [before, after].flatMap(({ state }) => state.elastic?.moving ?? []);
    const ranges = new Map(moving.map((move) => [numberOfRange(move), move]));
    return [...ranges].flatMap(([number, { partition, keyspaceId }]) => {
      const range = { partition, keyspaceId };
      const keyspace = after.keyspaceById(keyspaceId);
      if (keyspace === undefined) {
        // The keyspace was dropped. The same write erases all of it.
        this.#records.delete(number);
        return [];
      }
      const { step } = after.moveOf(range) ?? {};
      if (step?.to === this.#self) return this.of(range)?.since === step.since ? [] : this.begin(range, step.since);
      if (after.holds(this.#self, keyspace, partition)) return [];
      const hadCopy = this.#records.delete(number) || before.holds(this.#self, keyspace, partition);
      return hadCopy ? deleteRanges(copyRanges(partition, keyspaceId)) : [];
    });
  }

  /** The step of the epoch `since` copies the range from the beginning. The operations store this, and erase the present copy. */
  begin(range: Range, since: number): BatchOperation[] {
    const record: TakingRecord = { since, state: 'copying' };
    this.#records.set(numberOfRange(range), record);
    return [...deleteRanges(copyRanges(range.partition, range.keyspaceId)), putRecord(range, record)];
  }

  /** Records how far the step of the epoch `since` has come. Resolves when this is durable; to false if the step is over, or began anew. */
  async note(range: Range, record: TakingRecord): Promise<boolean> {
    const number = numberOfRange(range);
    const before = this.#records.get(number);
    if (before?.since !== record.since) return false;
    this.#noting.add(number);
    try {
      await this.#engine.batch([putRecord(range, record)]);
    } finally {
      this.#noting.delete(number);
    }
    if (this.#records.get(number) !== before) return false;
    this.#records.set(number, record);
    if (record.state !== 'taken') return true;
    for (const each of [...this.#waiting]) if (each.number === number && this.#waiting.delete(each)) each.done();
    return true;
  }

  /** Calls `done` as soon as the range is taken. @returns a function that cancels this: it may take longer than anybody waits */
  whenTaken(range: Range, done: () => void): () => void {
    const waiting = { number: numberOfRange(range), done };
    this.#waiting.add(waiting);
    return () => void this.#waiting.delete(waiting);
  }

  /** As they are, to be written anew: what is stored of them is about to go. */
  ownRecords(): BatchOperation[] {
    return Array.from(this.#records, ([number, record]) => putRecord(rangeNumbered(number), record));
  }

  /** @deprecated Use {@link ownRecords}. */
  restated(): BatchOperation[] {
    return this.ownRecords();
  }
}

function putRecord({ partition, keyspaceId }: Range, record: TakingRecord): BatchOperation {
  return {
    type: 'put',
    key: encodeTakingKey(partition, keyspaceId),
    value: encodeTakingRecord(record),
    makesRoom: true,
  };
}
