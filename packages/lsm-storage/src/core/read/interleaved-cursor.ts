/**
 * Merges several key ranges of a version, and orders their keys while ignoring a prefix of fixed length (the head). So a store whose
 * keys begin with a shard number can be read in the order of the remaining bytes. It behaves like a {@link MergeCursor}.
 */

import { compareBytes } from '../base/bytes.ts';
import { checkArray, checkBytes, checkedNumber } from '../base/check-arguments.ts';
import type { CursorStart, FoundEntry } from '../entries/versioned-entry.ts';
import type { DiskReader } from '../io/read-queue.ts';
import type { StoreVersion } from '../store/store-version.ts';
import { MergeCursor } from './merge-cursor.ts';
import { isRunBeyond, type ScanBounds } from './scan-range.ts';

export interface Interleaving {
  /** The ranges to merge. They must not overlap, and all keys of one range must have the same head. Do not change them later. */
  readonly ranges: readonly { readonly gte: Uint8Array; readonly lt: Uint8Array }[];
  /** The length of the head of each key, which the order ignores. */
  readonly headBytes: number;
}

/** The number of ranges that load blocks at the same time. More would only fill the read queue, and make it drop other reads. */
const LOADS_AT_ONCE = 32;

interface Lane extends Pick<ScanBounds, 'isBeyond'> {
  readonly cursor: MergeCursor;
  /** The next entry of the range. It stays valid, because the range's cursor does not advance until this entry has been returned. */
  entry: FoundEntry | undefined;
}

export class InterleavedCursor {
  readonly #headBytes: number;
  readonly #direction: 1 | -1;
  /** The lanes (one for each range) whose next entry is known. The last lane has the next key to return. */
  readonly #ready: Lane[] = [];
  /** The lanes that must advance first: all lanes at the start, and later the lane whose entry was returned last. */
  readonly #pending: Lane[];

  constructor(version: StoreVersion, upTo: number, { ranges, headBytes }: Interleaving, reverse: boolean) {
    this.#headBytes = headBytes;
    this.#direction = reverse ? -1 : 1;
    this.#pending = ranges.map(({ gte, lt }) => {
      const isBeyond = (key: Uint8Array): boolean =>
        reverse ? compareBytes(key, gte) < 0 : compareBytes(key, lt) >= 0;
      // Cache the first block of each range: most ranges yield few entries, so these blocks are nearly all that this cursor reads.
      const start: CursorStart = { key: reverse ? lt : gte, inclusive: !reverse, reverse, caches: true };
      const cursor = new MergeCursor(version, start, upTo, (run) => isRunBeyond(run, isBeyond, reverse));
      return { cursor, isBeyond, entry: undefined };
    });
  }

  get needsData(): boolean {
    return this.#pending.some(({ cursor }) => cursor.needsData);
  }

  supplySync(): void {
    for (const { cursor } of this.#pending) cursor.supplySync();
  }

  /** Loads some of the needed blocks. Call it until `needsData` is false. */
  async supply(reader: DiskReader): Promise<void> {
    const lanes = this.#pending.filter(({ cursor }) => cursor.needsData).slice(0, LOADS_AT_ONCE);
    const outcomes = await Promise.allSettled(lanes.map(({ cursor }) => cursor.supply(reader)));
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
  }

  next(): FoundEntry | undefined {
    for (let lane = this.#pending.pop(); lane !== undefined; lane = this.#pending.pop()) {
      lane.entry = lane.cursor.next();
      if (lane.entry !== undefined && !lane.isBeyond(lane.entry.key)) this.#insert(lane, lane.entry.key);
    }
    const nearest = this.#ready.pop();
    if (nearest !== undefined) this.#pending.push(nearest);
    return nearest?.entry;
  }

  #insert(lane: Lane, key: Uint8Array): void {
    const ready = this.#ready;
    let [low, high] = [0, ready.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      const other = (ready[middle] as Lane).entry as FoundEntry;
      if (compareFrom(this.#headBytes, other.key, key) * this.#direction > 0) low = middle + 1;
      else high = middle;
    }
    ready.splice(low, 0, lane);
  }
}

function compareFrom(start: number, left: Uint8Array, right: Uint8Array): number {
  const shared = Math.min(left.length, right.length);
  for (let i = start; i < shared; i++) {
    const difference = (left[i] as number) - (right[i] as number);
    if (difference !== 0) return difference;
  }
  return left.length - right.length;
}

export function checkInterleaving(interleave: Interleaving): void {
  checkArray('interleave.ranges', interleave?.ranges);
  checkedNumber('interleave.headBytes', interleave.headBytes);
  for (const range of interleave.ranges) {
    checkBytes('key', range?.gte);
    checkBytes('key', range.lt);
  }
}
