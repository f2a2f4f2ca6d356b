/**
 * The newest entries, in memory: the bytes of their log in an arena, a hash table over the keys for lookups, and an
 * order for scans. Every version stays until the memtable goes, so that a reader sees the state as of any sequence.
 */

import type { Place } from '../base/byte-reader.ts';
import { copyBytes } from '../base/bytes.ts';
import { RangeTombstones } from '../entries/range-tombstones.ts';
import type { VersionedEntry } from '../entries/versioned-entry.ts';
import { EntryArena } from './entry-arena.ts';
import { EntryWalk } from './entry-walk.ts';
import { KeyTable } from './key-table.ts';
import { KIND_PACKED_PUT, KIND_PUT, KIND_RANGE, KIND_TOMBSTONE } from './log-entry.ts';
import { OrderedEntries } from './ordered-entries.ts';
import type { SlabPool } from './slab-pool.ts';

/** Of a lookup: the memtable knows nothing of the key. */
export const UNKNOWN = -1;
/** Of a lookup: a range tombstone is the newest that the memtable knows of the key. */
export const RANGE_DELETED = -2;

/** What an entry costs in memory beside its bytes. */
const ENTRY_OVERHEAD_BYTES = 40;
/** So many entries tell how many of all are dead. */
const SAMPLED_ENTRIES = 256;

export class Memtable {
  /** The segments of the log that hold its entries, ascending. */
  readonly segments: number[] = [];
  /** The entries, by the numbers that lookups return. Their bytes are valid until the memtable is released. */
  readonly entries: EntryArena;
  readonly #table: KeyTable;
  readonly #order: OrderedEntries;
  #ranges: RangeTombstones = new RangeTombstones();
  #rangeCount = 0;
  #firstSequence: number;
  #bytes = 0;
  #deletions = 0;
  #earliestDeadline = Infinity;

  /** `firstSequence`: what its first entry will get. */
  constructor(pool: SlabPool, firstSequence: number) {
    this.entries = new EntryArena(pool);
    this.#table = new KeyTable(this.entries);
    this.#order = new OrderedEntries(this.entries);
    this.#firstSequence = firstSequence;
  }

  /** Memory held by what was written, in bytes. */
  get bytes(): number {
    return this.#bytes + this.#ranges.bytes;
  }

  /** Entries, all versions, tombstones and range tombstones included. */
  get size(): number {
    return this.entries.count;
  }

  /** Tombstones, range tombstones, and what else was noted as such. */
  get deletions(): number {
    return this.#deletions;
  }

  /** Milliseconds since 1970; `Infinity`: no entry has a deadline. */
  get earliestDeadline(): number {
    return this.#earliestDeadline;
  }

  /** The entry written last replaces something larger, as a tombstone does. */
  noteDeletion(): void {
    this.#deletions++;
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

  /** Adds a put (with a value, packed or not) or a tombstone (without); returns its sequence. Copies all it is given. */
  add(kind: number, key: Uint8Array, hash: number, meta: Uint8Array, deadline: number, value?: Uint8Array): number {
    const entry = this.entries.append(kind, key, meta, deadline, value);
    this.#bytes += ENTRY_OVERHEAD_BYTES + key.length + meta.length + (value === undefined ? 0 : value.length);
    if (this.#table.add(entry, hash)) this.#order.add(entry);
    if (kind === KIND_TOMBSTONE) this.#deletions++;
    if (deadline !== 0 && deadline < this.#earliestDeadline) this.#earliestDeadline = deadline;
    return this.#firstSequence + entry;
  }

  /** Adds a range tombstone; returns its sequence. `to` undefined: no end. */
  addRange(from: Uint8Array, to: Uint8Array | undefined): number {
    const entry = this.entries.append(KIND_RANGE, from, new Uint8Array(0), 0, to);
    this.#bytes += ENTRY_OVERHEAD_BYTES + from.length + (to === undefined ? 0 : to.length);
    this.#noteRange(entry);
    return this.#firstSequence + entry;
  }

  /** Takes over log bytes in which whole entries lie from `start` to `end`. Throws on malformed ones. */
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

  /** About what share of the entries a flush leaves out or writes without a value, from 0 to 1. */
  deadShare(now: number): number {
    const step = Math.max(1, this.size / SAMPLED_ENTRIES);
    let sampled = 0;
    let dead = 0;
    for (let at = 0; at < this.size; at += step, sampled++) if (this.#isDead(Math.floor(at), now)) dead++;
    return sampled === 0 ? 0 : dead / sampled;
  }

  /** Makes room for so many entries, so that it need not be made step by step. */
  reserve(entries: number): void {
    this.#table.reserve(entries);
  }

  /** The entry that is the newest of its key with a sequence not above `upTo`, or one of the two constants. */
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

  /** Steps from key to key; each is told by the number of its first version, for {@link Memtable.newestOf}. */
  walk(reverse: boolean): EntryWalk {
    return new EntryWalk(this.#order, reverse);
  }

  /** Of the key whose first version is `first`: as {@link Memtable.find}. */
  newestOf(first: number, upTo: number): number {
    const entry = this.#table.newestOf(first, upTo - this.#firstSequence);
    if (this.#rangeCount === 0 || entry === UNKNOWN) return entry;
    return this.#ranges.newestCovering(this.entries.key(first), upTo) > this.#firstSequence + entry
      ? RANGE_DELETED
      : entry;
  }

  /** Whether all versions as of `upTo` of the key whose first one is `first` are older than a sequence. */
  isOlder(first: number, upTo: number, sequence: number): boolean {
    return this.#table.newestOf(first, upTo - this.#firstSequence) + this.#firstSequence < sequence;
  }

  /** The ranges deleted as of `upTo` in which older sources have nothing to say: newest sequence of each. */
  get ranges(): RangeTombstones {
    return this.#ranges;
  }

  /** The first of the entries from one sequence to another that puts a key of this range; `high` undefined: no end. */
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

  /** The newest entry of each key in byte order, tombstones included, without what a range deleted later. */
  *inOrder(): IterableIterator<VersionedEntry> {
    for (const first of this.#order.all()) {
      const entry = this.newestOf(first, Infinity);
      if (entry >= 0) yield this.entries.entry(entry);
    }
  }

  /** Forgets the entries behind a sequence, if there are any. */
  truncate(lastSequence: number): void {
    if (lastSequence >= this.lastSequence) return;
    const count = Math.max(0, lastSequence + 1 - this.#firstSequence);
    let ranges = false;
    for (let entry = this.entries.count - 1; entry >= count; entry--) {
      if (this.entries.kind(entry) === KIND_RANGE) ranges = true;
      else if (this.#table.removeLast(entry)) this.#order.remove(entry);
    }
    this.entries.truncate(count);
    if (ranges) this.#rebuildRanges();
  }

  /** Only while it is empty. */
  rebase(firstSequence: number): void {
    this.#firstSequence = firstSequence;
  }

  /** Gives the memory back. Nothing may be read any more. */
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
