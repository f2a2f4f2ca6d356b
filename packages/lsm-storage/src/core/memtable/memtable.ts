/**
 * Holds the newest entries in memory: their log bytes in an arena, a hash table for lookups, and a sorted index for
 * scans. Every version stays until the memtable is released, so a reader can see the state as of any sequence.
 */

import type { Place } from '../base/byte-reader.ts';
import { copyBytes } from '../base/bytes.ts';
import { RangeTombstones } from '../entries/range-tombstones.ts';
import type { BoundedRange, VersionedEntry } from '../entries/versioned-entry.ts';
import { BulkSearch } from './bulk-search.ts';
import { EntryArena } from './entry-arena.ts';
import { EntryWalk } from './entry-walk.ts';
import { KeyTable } from './key-table.ts';
import { KIND_PACKED_PUT, KIND_PUT, KIND_RANGE, KIND_TOMBSTONE } from './log-entry.ts';
import { OrderedEntries } from './ordered-entries.ts';
import type { SlabPool } from './slab-pool.ts';

/** Lookup result: the memtable has no entry for the key. */
export const UNKNOWN = -1;
/** Lookup result: a range tombstone is newer than any entry of the key. */
export const RANGE_DELETED = -2;

/** The memory overhead of an entry. */
const ENTRY_OVERHEAD_BYTES = 40;
/** The sample size for estimating the share of dead entries. */
const SAMPLED_ENTRIES = 256;

export class Memtable {
  /** The numbers of the log segments that hold this memtable's entries, ascending. */
  readonly segments: number[] = [];
  /** The entries, by the numbers that lookups return. Their bytes are valid until the memtable is released. */
  readonly entries: EntryArena;
  readonly #table: KeyTable;
  readonly #order: OrderedEntries;
  readonly #search: BulkSearch;
  #ranges: RangeTombstones = new RangeTombstones();
  #rangeCount = 0;
  #firstSequence: number;
  #bytes = 0;
  #deletions = 0;
  #recentKeyDeletions = 0;
  #isLastKeyNew = true;
  #earliestDeadline = Infinity;

  constructor(pool: SlabPool, firstSequence: number) {
    this.entries = new EntryArena(pool);
    this.#table = new KeyTable(this.entries);
    this.#order = new OrderedEntries(this.entries);
    this.#search = new BulkSearch(this.entries);
    this.#firstSequence = firstSequence;
  }

  /** The memory used by the entries, in bytes. */
  get bytes(): number {
    return this.#bytes + this.#ranges.bytes;
  }

  /** The number of entries, including old versions, tombstones and range tombstones. */
  get size(): number {
    return this.entries.count;
  }

  /** The number of tombstones, range tombstones and calls of `noteDeletion`. */
  get deletions(): number {
    return this.#deletions;
  }

  /** The number of range tombstones. */
  get rangeCount(): number {
    return this.#rangeCount;
  }

  /** The number of `deletions` whose key already had an entry in this memtable. Deletions replayed from the log do not count. */
  get recentKeyDeletions(): number {
    return this.#recentKeyDeletions;
  }

  /** The earliest deadline in milliseconds since 1970, or `Infinity` if no entry has a deadline. */
  get earliestDeadline(): number {
    return this.#earliestDeadline;
  }

  /** Counts the last entry as a deletion. Call it for a tombstone, or for a put that frees space by replacing a larger value. */
  noteDeletion(): void {
    this.#deletions++;
    if (!this.#isLastKeyNew) this.#recentKeyDeletions++;
  }

  get firstSequence(): number {
    return this.#firstSequence;
  }

  /** The sequence of the newest entry; one below `firstSequence` when there is none. */
  get lastSequence(): number {
    return this.#firstSequence + this.entries.count - 1;
  }

  beginGroup(headerBytes: number): void {
    this.entries.beginGroup(headerBytes);
    this.#bytes += headerBytes;
  }

  /** Adds a put, whose value may be packed, or a tombstone. Copies its arguments and returns the sequence. */
  add(kind: number, key: Uint8Array, hash: number, meta: Uint8Array, deadline: number, value?: Uint8Array): number {
    const entry = this.entries.append(kind, key, meta, deadline, value);
    this.#bytes += ENTRY_OVERHEAD_BYTES + key.length + meta.length + (value === undefined ? 0 : value.length);
    this.#isLastKeyNew = this.#table.add(entry, hash);
    if (this.#isLastKeyNew) this.#order.add(entry);
    if (kind === KIND_TOMBSTONE) this.noteDeletion();
    if (deadline !== 0 && deadline < this.#earliestDeadline) this.#earliestDeadline = deadline;
    return this.#firstSequence + entry;
  }

  /** Adds a range tombstone and returns its sequence. `to` is `undefined` for no end. */
  addRange(from: Uint8Array, to: Uint8Array | undefined): number {
    const entry = this.entries.append(KIND_RANGE, from, new Uint8Array(0), 0, to);
    this.#bytes += ENTRY_OVERHEAD_BYTES + from.length + (to === undefined ? 0 : to.length);
    this.#noteRange(entry);
    return this.#firstSequence + entry;
  }

  /** Takes ownership of log bytes with whole entries from `start` to `end`. Throws on a malformed entry. */
  adopt(slab: Uint8Array, start: number, end: number, place: Place): void {
    let entry = this.entries.count;
    this.entries.adopt(slab, start, end, place);
    this.#bytes += end - start + (this.entries.count - entry) * ENTRY_OVERHEAD_BYTES;
    for (; entry < this.entries.count; entry++) {
      if (this.entries.kind(entry) === KIND_RANGE) this.#noteRange(entry);
      else if (this.#table.add(entry, this.entries.keyHash(entry))) this.#order.add(entry);
      if (this.entries.kind(entry) === KIND_TOMBSTONE) this.#deletions++;
      const deadline = this.entries.deadline(entry);
      if (deadline !== 0 && deadline < this.#earliestDeadline) this.#earliestDeadline = deadline;
    }
  }

  /** Estimates the share of bytes, from 0 to 1, in entries that a flush drops or writes without a value. */
  deadShare(now: number): number {
    const sample = this.entries.sampleByBytes(SAMPLED_ENTRIES);
    return sample.length === 0 ? 0 : sample.filter((entry) => this.#isDead(entry, now)).length / sample.length;
  }

  /** True if the newest entry of the key deletes a value of this size, or replaces it with one of less than half. */
  shrinks(key: Uint8Array, hash: number, valueLength: number): boolean {
    const entry = this.find(key, hash, this.lastSequence);
    return entry >= 0 && (this.isTombstone(entry) || 2 * this.entries.valueLength(entry) < valueLength);
  }

  /** Preallocates room for this many entries. */
  reserve(entries: number): void {
    this.#table.reserve(entries);
  }

  /** Returns the newest entry of the key up to the sequence `upTo`, or `UNKNOWN`, or `RANGE_DELETED`. */
  find(key: Uint8Array, hash: number, upTo: number): number {
    const entry = this.#table.find(key, hash, upTo - this.#firstSequence);
    if (this.#rangeCount === 0) return entry;
    const covered = this.#ranges.newestCovering(key, upTo);
    if (covered === 0 || covered < this.#firstSequence + entry) return entry;
    return RANGE_DELETED;
  }

  isTombstone(entry: number): boolean {
    const kind = this.entries.kind(entry);
    return kind !== KIND_PUT && kind !== KIND_PACKED_PUT;
  }

  /** Iterates over the keys. It yields the number of each key's first version, for {@link Memtable.newestOf}. */
  walk(reverse: boolean): EntryWalk {
    return new EntryWalk(this.#order, reverse);
  }

  /** See {@link BulkSearch.nearestIn}. */
  nearestIn(ranges: readonly BoundedRange[], reverse: boolean): number[] {
    return this.#search.nearestIn(ranges, this.#order.allChunks(), reverse);
  }

  /** Like {@link Memtable.find}, for the key whose first version is `first`. */
  newestOf(first: number, upTo: number): number {
    const entry = this.#table.newestOf(first, upTo - this.#firstSequence);
    if (this.#rangeCount === 0 || entry === UNKNOWN) return entry;
    return this.#ranges.newestCovering(this.entries.key(first), upTo) > this.#firstSequence + entry
      ? RANGE_DELETED
      : entry;
  }

  /** True if, as of `upTo`, all versions of the key whose first version is `first` are older than `sequence`. */
  isOlder(first: number, upTo: number, sequence: number): boolean {
    return this.#table.newestOf(first, upTo - this.#firstSequence) + this.#firstSequence < sequence;
  }

  /** The range tombstones, which also hide the keys of older memtables and runs. */
  get ranges(): RangeTombstones {
    return this.#ranges;
  }

  /** Finds the first put of a key in [`low`, `high`) between two sequences. `high` is `undefined` for no end. */
  firstPut(
    low: Uint8Array,
    high: Uint8Array | undefined,
    from: number,
    upTo: number,
  ): { readonly key: Uint8Array; readonly sequence: number } | undefined {
    const last = Math.min(upTo, this.lastSequence) - this.#firstSequence;
    for (let entry = Math.max(0, from - this.#firstSequence); entry <= last; entry++) {
      if (this.isTombstone(entry) || this.entries.compareKey(entry, low) < 0) continue;
      if (high === undefined || this.entries.compareKey(entry, high) < 0) {
        return { key: this.entries.key(entry), sequence: this.#firstSequence + entry };
      }
    }
    return undefined;
  }

  /** Yields the newest entry of each key in order, including tombstones, unless a later range tombstone covers it. */
  *inOrder(): IterableIterator<VersionedEntry> {
    for (const first of this.#order.all()) {
      const entry = this.newestOf(first, Infinity);
      if (entry >= 0) yield this.entries.entry(entry);
    }
  }

  /** Discards the entries after a sequence. */
  truncate(lastSequence: number): void {
    if (lastSequence >= this.lastSequence) return;
    const count = Math.max(0, lastSequence + 1 - this.#firstSequence);
    let ranges = false;
    for (let entry = this.entries.count - 1; entry >= count; entry--) {
      if (this.entries.kind(entry) === KIND_RANGE) ranges = true;
      else if (this.#table.removeLast(entry)) this.#order.remove(entry);
    }
    this.entries.truncate(count);
    this.#search.truncate(count);
    if (ranges) this.#rebuildRanges();
  }

  /** Changes the first sequence of the memtable, which must be empty. */
  rebase(firstSequence: number): void {
    this.#firstSequence = firstSequence;
  }

  /** Returns the memory to the pool. Nothing may be read afterwards. */
  release(): void {
    this.entries.release();
  }

  #isDead(entry: number, now: number): boolean {
    if (this.isTombstone(entry) || this.#table.isReplaced(entry)) return true;
    const deadline = this.entries.deadline(entry);
    if (deadline !== 0 && deadline <= now) return true;
    return this.#ranges.newestCovering(this.entries.key(entry)) > this.#firstSequence + entry;
  }

  #noteRange(entry: number): void {
    const from = this.entries.key(entry);
    const to = this.entries.rangeEnd(entry);
    this.#ranges.add(from, to && copyBytes(to), this.#firstSequence + entry);
    this.#rangeCount++;
    this.#deletions++;
  }

  #rebuildRanges(): void {
    this.#ranges = new RangeTombstones();
    this.#rangeCount = 0;
    for (let entry = 0; entry < this.entries.count; entry++) {
      if (this.entries.kind(entry) === KIND_RANGE) this.#noteRange(entry);
    }
  }
}
