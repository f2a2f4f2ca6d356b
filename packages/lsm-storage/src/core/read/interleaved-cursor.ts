/**
 * Merges several key ranges of a version, and orders their keys while ignoring a prefix of fixed length (the head). So a store whose
 * keys begin with a shard number can be read in the order of the remaining bytes. It behaves like a {@link MergeCursor}.
 *
 * A short scan takes no key from most ranges. So a range gets its own cursor only once its nearest key is the next of all.
 */

import { compareBytes } from '../base/bytes.ts';
import { checkArray, checkBytes, checkedNumber } from '../base/check-arguments.ts';
import type { BoundedRange, CursorStart, FoundEntry } from '../entries/versioned-entry.ts';
import type { DiskReader } from '../io/read-queue.ts';
import type { StoreVersion } from '../store/store-version.ts';
import { MergeCursor } from './merge-cursor.ts';
import { NearestKeys } from './nearest-keys.ts';
import { isRunBeyond } from './scan-range.ts';

export interface Interleaving {
  /** The ranges to merge. They must not overlap, and all keys of one range must have the same head. Do not change them later. */
  readonly ranges: readonly BoundedRange[];
  /** The length of the head of each key, which the order ignores. */
  readonly headBytes: number;
}

/** The number of ranges that load blocks at the same time. More would only fill the read queue, and make it drop other reads. */
const LOADS_AT_ONCE = 32;

interface Lane {
  readonly range: BoundedRange;
  /** The position of `range` among all ranges. */
  readonly index: number;
  cursor: MergeCursor | undefined;
  /** The key of `entry`. Before the cursor is opened, it is a key that no entry of the range precedes. */
  key: Uint8Array;
  /** The next entry of the range. It stays valid, because the range's cursor does not advance until this entry has been returned. */
  entry: FoundEntry | undefined;
}

type OpenLane = Lane & { cursor: MergeCursor };

export class InterleavedCursor {
  readonly #nearest: NearestKeys;
  readonly #upTo: number;
  readonly #headBytes: number;
  readonly #reverse: boolean;
  /** The lanes (one for each range) whose `key` is known. The last lane has the next key. */
  readonly #ready: Lane[] = [];
  /** The lanes that must advance first: those that were just opened, and the lane whose entry was returned last. */
  readonly #pending: OpenLane[] = [];

  constructor(
    version: StoreVersion,
    upTo: number,
    { ranges, headBytes }: Interleaving,
    reverse: boolean,
    reader: DiskReader,
  ) {
    this.#nearest = new NearestKeys(version, ranges, reverse, reader);
    this.#upTo = upTo;
    this.#headBytes = headBytes;
    this.#reverse = reverse;
    for (let index = 0; index < ranges.length; index++) {
      const key = this.#nearest.keys[index] ?? 'none';
      if (key === 'none') continue;
      const range = ranges[index] as BoundedRange;
      const lane = { range, index, cursor: undefined, key: key === 'unknown' ? range.gte : key, entry: undefined };
      if (key === 'unknown') this.#open(lane);
      else this.#insert(lane);
    }
  }

  /** Also moves the lanes as far as they get without data. So it ends the validity of the last entry, as `next` does. */
  get needsData(): boolean {
    for (;;) {
      if (this.#pending.some(({ cursor }) => cursor.needsData)) return true;
      for (let lane = this.#pending.pop(); lane !== undefined; lane = this.#pending.pop()) this.#advance(lane);
      const nearest = this.#ready.at(-1);
      if (nearest === undefined || nearest.cursor !== undefined) return false;
      this.#ready.pop();
      this.#open(nearest);
    }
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

  /** Call it only after `needsData` was false. */
  next(): FoundEntry | undefined {
    const nearest = this.#ready.pop();
    if (nearest !== undefined) this.#pending.push(nearest as OpenLane);
    return nearest?.entry;
  }

  #open(lane: Lane): void {
    const [{ range }, reverse] = [lane, this.#reverse];
    // Cache the first block of each range: most ranges yield few entries, so these blocks are nearly all that this cursor reads.
    const start: CursorStart = { key: reverse ? range.lt : range.gte, inclusive: !reverse, reverse, caches: true };
    const isBeyond = (key: Uint8Array): boolean => this.#isBeyond(range, key);
    const sources = this.#nearest.sourcesOf(lane.index);
    lane.cursor = new MergeCursor(sources, start, this.#upTo, (run) => isRunBeyond(run, isBeyond, reverse));
    this.#pending.push(lane as OpenLane);
  }

  #advance(lane: OpenLane): void {
    lane.entry = lane.cursor.next();
    if (lane.entry === undefined || this.#isBeyond(lane.range, lane.entry.key)) return;
    lane.key = lane.entry.key;
    this.#insert(lane);
  }

  #isBeyond({ gte, lt }: BoundedRange, key: Uint8Array): boolean {
    return this.#reverse ? compareBytes(key, gte) < 0 : compareBytes(key, lt) >= 0;
  }

  #insert(lane: Lane): void {
    const [ready, direction] = [this.#ready, this.#reverse ? -1 : 1];
    let [low, high] = [0, ready.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareFrom(this.#headBytes, (ready[middle] as Lane).key, lane.key) * direction > 0) low = middle + 1;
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
