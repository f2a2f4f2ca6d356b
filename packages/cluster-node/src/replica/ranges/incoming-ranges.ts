/**
 * Keeps a small durable record for each range that this member is receiving or has received: the step that brings it,
 * and its progress. The write that stores a new epoch also erases the ranges that the member begins to receive, and
 * those that it has handed over for good.
 */
import type { BatchOperation, StorageEngine } from '@kv/lsm-storage/core';
import {
  copyRanges,
  decodeIncomingRangeKey,
  decodeIncomingRangeRecord,
  encodeIncomingRangeKey,
  encodeIncomingRangeRecord,
  type IncomingRangeRecord,
  incomingRangeRecords,
} from '@kv/wire';
import { deleteRanges, numberOfRange, type Range, rangeNumbered } from '../../base/range.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';

export class IncomingRanges {
  readonly #engine: StorageEngine;
  readonly #self: string;
  readonly #records = new Map<number, IncomingRangeRecord>();
  /** The ranges whose record is being written. */
  readonly #noting = new Set<number>();
  /** Callbacks that wait until the handover of a range is complete. */
  readonly #waiting = new Set<{ readonly number: number; readonly done: () => void }>();

  /** Loads the stored records. Construct it before the first write. */
  constructor(engine: StorageEngine, self: string) {
    this.#engine = engine;
    this.#self = self;
    for (const { key, value } of engine.scan(incomingRangeRecords)) {
      if (value !== undefined)
        this.#records.set(numberOfRange(decodeIncomingRangeKey(key)), decodeIncomingRangeRecord(value));
    }
  }

  /** Returns `undefined` if this member has had the range since the cluster was created, or does not have it. */
  of(range: Range): IncomingRangeRecord | undefined {
    return this.#records.size === 0 ? undefined : this.#records.get(numberOfRange(range));
  }

  /** True if this member is receiving the range, and may still lack some of its records. */
  isTaking(range: Range): boolean {
    const state = this.of(range)?.state;
    return state === 'copying' || state === 'copied';
  }

  /** True while a progress record is being written. The disk may then be ahead of {@link of}. */
  isNoting(range: Range): boolean {
    return this.#noting.has(numberOfRange(range));
  }

  /** Returns the operations to include in the write that stores the epoch `after`. */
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

  /**
   * Starts the copy afresh for the step of the epoch `since`. The returned operations record this, and erase the
   * present copy.
   */
  begin(range: Range, since: number): BatchOperation[] {
    const record: IncomingRangeRecord = { since, state: 'copying' };
    this.#records.set(numberOfRange(range), record);
    return [...deleteRanges(copyRanges(range.partition, range.keyspaceId)), putRecord(range, record)];
  }

  /**
   * Stores the progress of the step `record.since`. Resolves when it is durable, to false if the step has ended or
   * restarted.
   */
  async note(range: Range, record: IncomingRangeRecord): Promise<boolean> {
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

  /**
   * Calls `done` when the handover of the range is complete. @returns a function that cancels the wait, which may
   * outlast any request
   */
  whenTaken(range: Range, done: () => void): () => void {
    const waiting = { number: numberOfRange(range), done };
    this.#waiting.add(waiting);
    return () => void this.#waiting.delete(waiting);
  }

  /** See `Service.ownRecords`. */
  ownRecords(): BatchOperation[] {
    return Array.from(this.#records, ([number, record]) => putRecord(rangeNumbered(number), record));
  }

  /** @deprecated Use {@link ownRecords}. */
  restated(): BatchOperation[] {
    return this.ownRecords();
  }
}

function putRecord({ partition, keyspaceId }: Range, record: IncomingRangeRecord): BatchOperation {
  return {
    type: 'put',
    key: encodeIncomingRangeKey(partition, keyspaceId),
    value: encodeIncomingRangeRecord(record),
    makesRoom: true,
  };
}
