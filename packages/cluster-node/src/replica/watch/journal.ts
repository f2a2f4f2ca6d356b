/**
 * This member's journal of one keyspace: for each record that it stored, the key and the version, in the order of the commit log. An entry
 * is logged right before its record, so a durable record has a durable entry, and entries become readable in order. An expiry has an
 * entry too: see deadline-index.ts.
 *
 * Positions rise, and follow the clock so that old entries can be found without reading them, and so that one position can stand for
 * many journals.
 */
import { CorruptionError, type IteratorOptions, type KeyedEntry } from '@kv/lsm-storage/core';
import type { JournalEntry, JournalPosition, JournalReply, KeySignal, Segment } from '@kv/wire';
import {
  decodeJournalKey,
  encodeJournalKey,
  journalEntry,
  type JournalHeader,
  journalHeader,
  journalRange,
  maxPollItems,
} from '@kv/wire/internal';
import type { Uses } from '../../base/basics.ts';
import { isInSegment } from '../../base/segments.ts';
import { JournalTail } from './journal-tail.ts';
import { maxSignalBytes } from './key-signals.ts';

export interface JournalParts extends Uses<'clock' | 'engine' | 'failures' | 'options' | 'random'> {
  readonly clocks: { certainMs(): number; readonly certain: { readonly storedMs: number } };
}

/** The keys that a reader of a journal wants. */
export interface KeySelection {
  readonly prefix: Uint8Array;
  readonly segment?: Segment | undefined;
}

/** A read that has reached the end of the journal, and waits for an entry that it wants. */
interface Waiter {
  readonly selection: KeySelection;
  /** When the wait ends, in monotonic milliseconds. */
  readonly until: number;
  /** Called with the position up to which the journal has no wanted entry. */
  readonly wake: (skipped: number) => void;
}

export const positionsPerMs = 1024;
export const maxTrimPauseMs = 60_000;
/** The newest entries are kept in memory for this long after a read. */
const tailKeptMs = 10_000;
/** The memory limit of the newest entries: about 8,000 short keys. With a small cache, the limit is 1/32 of the cache. */
const maxTailBytes = 2 * 1024 * 1024;
export const everyKey: KeySelection = { prefix: new Uint8Array(0) };
export const gap: JournalReply = { type: 'journal-reply', entries: [] };

export class Journal {
  readonly keyspaceId: number;
  readonly since: number;
  readonly #parts: JournalParts;
  #id = 0;
  /** The entries up to this position are gone. */
  #trimmed = 0;
  /** The position up to which all entries are durable, or were refused. */
  #head = 0;
  /** No later entry gets this position or a lower one. */
  #last = 0;
  /** The entries after the head, in order. */
  readonly #pending: JournalEntry[] = [];
  #tail: JournalTail | undefined;
  /** Until when the newest entries are kept in memory, in monotonic milliseconds. */
  #tailUntil = 0;
  readonly #waiters = new Set<Waiter>();
  /** Resolves when the header in memory is durable. Undefined if it is not being written, or the write failed. */
  #stored: Promise<void> | undefined;
  #trimAt = 0;
  #isClosed = false;

  /** Creates a new journal. {@link load} continues a stored one. */
  constructor(parts: JournalParts, keyspaceId: number, since: number) {
    this.#parts = parts;
    this.keyspaceId = keyspaceId;
    this.since = since;
    this.#id = 1 + Math.floor(parts.random.next() * (2 ** 32 - 1));
  }

  /** All entries up to this position can be read. */
  get end(): number {
    return this.#head;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  get header(): JournalHeader {
    return { id: this.#id, trimmed: this.#trimmed };
  }

  /**
   * Notes that this node may have stored records before the journal began. A watcher whose initial listing lacked this node's
   * answer then finds a gap, because some of these records may be newer than that listing.
   */
  beginLate(): void {
    this.#trimmed = Math.max(this.#trimmed, 1);
    this.#head = this.#last = Math.max(this.#last, 1);
  }

  /**
   * Reads synchronously, so call it only while the member starts.
   * @param holdsRecords tells whether the member has records of the keyspace. Called only if no journal is stored
   * @returns false if the journal is damaged
   */
  load(holdsRecords: () => boolean): boolean {
    const { engine, failures } = this.#parts;
    let isIntact = true;
    try {
      const header = engine.getSync(encodeJournalKey(this.keyspaceId, 0));
      if (header !== undefined) ({ id: this.#id, trimmed: this.#trimmed } = journalHeader.decode(header));
      const [newest] = engine.scanMeta({ ...journalRange(this.keyspaceId), reverse: true });
      this.#last = Math.max(this.#trimmed, newest === undefined ? 0 : decodeJournalKey(newest.key));
      if (header !== undefined) this.#stored = Promise.resolve();
      else if (holdsRecords()) this.beginLate();
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      failures.readFailed(error);
      // The last position is unknown, so the journal gets a new id that matches no cursor.
      this.#id = 1 + ((this.#id + 1) % (2 ** 32 - 1));
      this.#trimmed = this.#nextPosition();
      isIntact = false;
    }
    this.#head = this.#last;
    return isIntact;
  }

  /** Returns the entry to log with a record. Call {@link written} when the record is durable. */
  append(signal: KeySignal): { readonly key: Uint8Array; readonly value: Uint8Array; readonly position: number } {
    const position = this.#nextPosition();
    this.#pending.push(entryAt(position, signal));
    return { key: encodeJournalKey(this.keyspaceId, position), value: journalEntry.encode(signal), position };
  }

  written(position: number): void {
    const pending = this.#pending;
    let count = 0;
    for (const entry of pending) {
      if (entry.position > position) break;
      count += 1;
      for (const waiter of this.#waiters) if (isSelected(entry.key, waiter.selection)) this.#wake(waiter);
      this.#head = entry.position;
      this.#tail?.add(entry);
    }
    pending.splice(0, count);
    this.#head = Math.max(this.#head, position);
  }

  /**
   * Advances the end of the journal to the stored time that has certainly passed. No later entry can get an earlier position,
   * even after a restart with the clocks set back.
   */
  advance(): void {
    const [oldest] = this.#pending;
    const stored = this.#parts.clocks.certain.storedMs * positionsPerMs;
    this.#head = Math.max(this.#head, Math.min(stored, oldest?.position ?? stored) - 1);
    this.#last = Math.max(this.#last, this.#head);
  }

  /** Forgets an entry whose record was refused. */
  refused(position: number): void {
    const index = this.#pending.findIndex((entry) => entry.position === position);
    if (index >= 0) this.#pending.splice(index, 1);
  }

  /**
   * Resolves when the header is durable. All earlier writes are then durable too, also those from before the journal began.
   * Fails with a StorageError.
   */
  store(): Promise<void> {
    return this.#stored ?? this.#trimTo(this.#trimmed);
  }

  /** Discards all entries, because some are damaged. Readers then learn of the gap. Fails with a StorageError. */
  lose(): Promise<void> {
    return this.#trimTo(this.#nextPosition());
  }

  /**
   * Returns the next entries of the selection, and waits until at least one exists. Fails with a StorageError.
   * @param after undefined asks only for the end of the journal
   */
  async read(after: JournalPosition | undefined, selection: KeySelection, waitMs: number): Promise<JournalReply> {
    const { clock, options } = this.#parts;
    const until = clock.monotonicMs() + waitMs;
    await this.store();
    if (after === undefined) return this.#reply([], this.#head);
    // The reader's position may be from an earlier incarnation, which had advanced further.
    if (after.position > this.#head) this.advance();
    if ((after.journal !== 0 && after.journal !== this.#id) || after.position > this.#head) return gap;
    const { cacheBytes = Number.POSITIVE_INFINITY } = options.storage;
    this.#tail ??= new JournalTail(this.#head, Math.min(maxTailBytes, cacheBytes / 32));
    this.#tailUntil = until + tailKeptMs;
    for (let { position } = after; ;) {
      if (position === this.#head) {
        if (this.#isClosed || clock.monotonicMs() >= until) return this.#reply([], position);
        position = await new Promise<number>((wake) => this.#waiters.add({ selection, until, wake }));
        continue;
      }
      if (position < this.#trimmed) return gap;
      const head = this.#head;
      const all =
        this.#tail?.after(position) ?? (await this.#take(this.#between(position, head), maxPollItems)).map(entryOf);
      const entries = all.filter(({ key }) => isSelected(key, selection));
      position = all.at(-1)?.position ?? head;
      // A long stretch without a match takes several polls, so that other work can run in between.
      if (entries.length > 0 || position < head) return this.#reply(entries, position);
    }
  }

  /** Ends waits that are over, and removes entries that are older than `keptMs`. */
  tick(keptMs: number): void {
    const { clock, clocks } = this.#parts;
    const now = clock.monotonicMs();
    for (const waiter of this.#waiters) if (waiter.until <= now) this.#wake(waiter);
    if (now > this.#tailUntil) this.#tail = undefined;
    // Without a stored header, the journal would seem to have begun late after a restart. A failure has already been
    // reported.
    if (this.#stored === undefined) this.store().catch(() => undefined);
    if (now < this.#trimAt) return;
    // Each trim leaves a range tombstone in the engine, so trims are rare.
    this.#trimAt = now + Math.min(maxTrimPauseMs, keptMs / 4);
    const cutoff = Math.min(this.#head, Math.floor(clocks.certainMs() - keptMs) * positionsPerMs);
    // A failure has already been reported, and the next trim tries again.
    if (cutoff > this.#trimmed) this.#trim(cutoff).catch(() => undefined);
  }

  /** Answers the waiting reads. The journal's records are erased by the write that stores the topology without this journal. */
  close(): void {
    for (const waiter of this.#waiters) this.#wake(waiter);
    this.#isClosed = true;
  }

  /**
   * Trims up to the newest entry before the cutoff, and not to the cutoff itself, so that a reader who has seen all removed
   * entries finds no gap.
   */
  async #trim(cutoff: number): Promise<void> {
    const [newest] = await this.#take({ ...this.#between(this.#trimmed, cutoff), reverse: true }, 1);
    if (newest !== undefined) await this.#trimTo(decodeJournalKey(newest.key));
  }

  #trimTo(position: number): Promise<void> {
    if (this.#isClosed) return Promise.resolve();
    const { engine, failures } = this.#parts;
    const trimmed = (this.#trimmed = Math.max(this.#trimmed, position));
    const { gte: from, lt: to } = this.#between(0, trimmed);
    const header = journalHeader.encode({ id: this.#id, trimmed });
    const stored = engine
      .batch([
        { type: 'put', key: encodeJournalKey(this.keyspaceId, 0), value: header, makesRoom: true },
        ...(trimmed === 0 ? [] : [{ type: 'delete-range', from, to } as const]),
      ])
      .then(() => this.written(trimmed));
    this.#stored = stored;
    stored.catch((error: unknown) => {
      if (this.#stored === stored) this.#stored = undefined;
      failures.writeFailed(error);
    });
    return stored;
  }

  async #take(options: IteratorOptions, count: number): Promise<KeyedEntry[]> {
    try {
      return await takeEntries(this.#parts, options, count);
    } catch (error) {
      if (error instanceof CorruptionError) await this.lose();
      throw error;
    }
  }

  /** The storage keys of the entries after one position, up to and including another. */
  #between(after: number, through: number): { readonly gte: Uint8Array; readonly lt: Uint8Array } {
    return { gte: encodeJournalKey(this.keyspaceId, after + 1), lt: encodeJournalKey(this.keyspaceId, through + 1) };
  }

  #nextPosition(): number {
    return (this.#last = Math.max(this.#last + 1, Math.floor(this.#parts.clocks.certainMs()) * positionsPerMs));
  }

  #wake(waiter: Waiter): void {
    this.#waiters.delete(waiter);
    waiter.wake(this.#head);
  }

  #reply(entries: readonly JournalEntry[], position: number): JournalReply {
    return { type: 'journal-reply', entries, through: { journal: this.#id, position } };
  }
}

/** Returns a gap after which a reader may continue at this position, or at the oldest entry if that is later. */
export function gapUpTo({ id, trimmed }: JournalHeader, position: number): JournalReply {
  return { ...gap, oldest: { journal: id, position: Math.max(trimmed, position) } };
}

/** Reads at most one reply's worth of stored entries. Fails with a StorageError. */
export async function takeEntries(
  { engine, failures }: Uses<'engine' | 'failures'>,
  options: IteratorOptions,
  count: number,
): Promise<KeyedEntry[]> {
  try {
    using iterator = engine.iterator(options);
    return await iterator.takeMany(count, maxSignalBytes);
  } catch (error) {
    failures.readFailed(error);
    throw error;
  }
}

export function entryOf({ key, value }: KeyedEntry): JournalEntry {
  return entryAt(decodeJournalKey(key), journalEntry.decode(value as Uint8Array));
}

/** The fields are listed by name: this runs for each write, and an object spread takes ten times as long. */
function entryAt(position: number, { key, version, isExact }: KeySignal): JournalEntry {
  return { position, key, version, isExact } as JournalEntry;
}

export function isSelected(key: Uint8Array, { prefix, segment }: KeySelection): boolean {
  for (let index = 0; index < prefix.length; index += 1) if (key[index] !== prefix[index]) return false;
  return isInSegment(key, segment);
}
