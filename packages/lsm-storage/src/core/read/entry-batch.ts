/**
 * The batch of entries that one step of an iterator returns. The step finds the entries first, then reads the uncached
 * values concurrently. Values that lie close together in a file share one read.
 */

import { copyBytes } from '../base/bytes.ts';
import { MAX_BLOCK_BYTES } from '../base/scratch.ts';
import { wholeBytes } from '../block-file/block.ts';
import type { KeyedEntry } from '../entries/entry.ts';
import { BytesPart, type FoundEntry, PackedValue, type ValuePointer } from '../entries/versioned-entry.ts';
import type { DiskReader } from '../io/read-queue.ts';
import type { StoreVersion } from '../store/store-version.ts';
import type { ValueFile } from '../value-file/value-file.ts';
import { readValue, valueFileOf } from './read-value.ts';

const READS_AT_ONCE = 32;
/** Overwritten values leave gaps between the live ones. Reading a gap of this size costs less than another read. */
const MAX_GAP_BYTES = 16 * 1024;

/** Values between `start` and `end` of a value file, and their entries. */
interface MissingValues {
  readonly file: ValueFile;
  start: number;
  end: number;
  readonly pointers: ValuePointer[];
  readonly entries: { value: Uint8Array | undefined }[];
}

export class EntryBatch {
  readonly entries: KeyedEntry[] = [];
  readonly #count: number;
  readonly #bytes: number;
  readonly #values: boolean;
  readonly #missing: MissingValues[] = [];
  /** The last planned read of each file. */
  #lastMissing: Map<ValueFile, MissingValues> | undefined;
  #taken = 0;
  #isLast = false;

  /** The batch is full at `count` entries, or at `bytes` of keys and values once it has at least one entry. */
  constructor(count: number, bytes: number, values: boolean) {
    this.#count = count;
    this.#bytes = bytes;
    this.#values = values;
  }

  get isFull(): boolean {
    const { length } = this.entries;
    return this.#isLast || length >= this.#count || (length > 0 && this.#taken >= this.#bytes);
  }

  /** True if all entries have their values, so that `readMissing` is not needed. */
  get isWhole(): boolean {
    return this.#missing.length === 0;
  }

  /** True if no entries follow this batch. */
  get isLast(): boolean {
    return this.#isLast;
  }

  end(): void {
    this.#isLast = true;
  }

  add(found: FoundEntry, dead: boolean, version: StoreVersion): void {
    const { key, value } = found;
    this.#taken += key.length;
    if (dead || value === undefined) {
      this.entries.push(ownedEntry(found, undefined));
    } else if (!this.#values) {
      this.entries.push(ownedEntry(found, NO_BYTES));
    } else if (value instanceof BytesPart || value instanceof Uint8Array || value instanceof PackedValue) {
      const owned = readValue(value, version, 'disk') as Uint8Array;
      this.#taken += owned.length;
      this.entries.push(ownedEntry(found, owned));
    } else this.#addSeparated(found, value, version);
  }

  /** Reads the values that were not cached. The caller must retain the store version, so that the value files stay open. */
  async readMissing(reader: DiskReader): Promise<void> {
    for (let start = 0; start < this.#missing.length; start += READS_AT_ONCE) {
      const reads = this.#missing.slice(start, start + READS_AT_ONCE).map(async ({ file, pointers, entries }) => {
        const values = await file.loadForScan(pointers, reader);
        entries.forEach((entry, i) => (entry.value = values[i]));
      });
      // Wait for all reads even if one fails, because the files may be closed afterwards.
      const outcomes = await Promise.allSettled(reads);
      for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
    }
  }

  #addSeparated(found: FoundEntry, pointer: ValuePointer, version: StoreVersion): void {
    this.#taken += pointer.rawLength;
    const file = valueFileOf(pointer, version);
    const entry = ownedEntry(found, file.peek(pointer));
    this.entries.push(entry);
    if (entry.value !== undefined) return;
    const { pointers, entries } = this.#readFor(file, pointer.position, pointer.position + wholeBytes(pointer));
    pointers.push(pointer);
    entries.push(entry);
  }

  /** Extends the file's last planned read to cover `start` to `end` if they are close to it. Otherwise plans a new read. */
  #readFor(file: ValueFile, start: number, end: number): MissingValues {
    const last = (this.#lastMissing ??= new Map<ValueFile, MissingValues>()).get(file);
    if (last !== undefined && Math.max(start - last.end, last.start - end) <= MAX_GAP_BYTES) {
      const both = { start: Math.min(start, last.start), end: Math.max(end, last.end) };
      if (both.end - both.start <= MAX_BLOCK_BYTES) return Object.assign(last, both);
    }
    const next = { file, start, end, pointers: [], entries: [] };
    this.#lastMissing.set(file, next);
    this.#missing.push(next);
    return next;
  }
}

/** Builds an entry that the caller owns. Copies the meta; the key and value must be copies already. */
export function ownedEntry(
  { key, meta, deadline }: FoundEntry,
  value: Uint8Array | undefined,
): KeyedEntry & { value: Uint8Array | undefined } {
  return { key, meta: meta.length === 0 ? NO_BYTES : copyBytes(meta), deadline, value };
}

const NO_BYTES: Uint8Array = new Uint8Array(0);
