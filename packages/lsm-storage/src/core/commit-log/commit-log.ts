/**
 * Writes the commit log (the write-ahead log): appends groups to the newest segment, starts new segments, and removes
 * old ones.
 *
 * Each memtable has its own segment, which is removed after the flush. A reopened store never appends to an old
 * segment. The newest segment is never removed, even if all its entries are flushed, so a missing segment is always
 * detected.
 *
 * The newest segment is preallocated. If each group is synced and groups are small, the log writes zeros ahead of them:
 * a sync of overwritten bytes has no new blocks or length to persist, and takes half the time. For large groups the
 * data dominates, so the log only extends the file. Either way zeros follow the last frame, and sealing truncates them.
 * Node has no `fallocate`. It would help little, because the first write to a reserved block changes metadata too.
 */

import { isIoError, isShortage, StorageError } from '../base/errors.ts';
import { FILE_HEADER_BYTES } from '../io/file-header.ts';
import type { FileSystem, StorageFile } from '../ports/file-system.ts';
import { encodeSeal, finishGroup } from './frame.ts';
import { KeptSegments } from './kept-segments.ts';
import { createSegmentFile } from './segment-file.ts';

/** A segment that is complete on disk. */
export interface Segment {
  readonly number: number;
  readonly bytes: number;
}

/** The segments on disk, oldest first; `nextSegment` is higher than any of them. */
export interface RecoveredSegments {
  readonly segments: readonly Segment[];
  readonly nextSegment: number;
}

/** A group of writes as the memtable holds it. Its first part starts with room for the frame header. */
export interface LoggedGroup {
  readonly parts: readonly Uint8Array[];
  readonly firstSequence: number;
  readonly entries: number;
}

/** Identifies the writer of this log. Each time that the store is opened counts as a new writer. */
export interface LogWriter {
  /** The identity that this writer stores in its segment headers. */
  readonly identity: number;
  /** Resolves once the manifest has durably recorded this writer's identity. No segment may carry the identity before then. */
  recordOpening(): Promise<void>;
}

/** The default writer, for a log without a manifest: it has the identity 0 and records nothing. */
const NO_WRITER: LogWriter = { identity: 0, recordOpening: () => Promise.resolve() };

interface ActiveSegment {
  readonly number: number;
  readonly file: StorageFile;
  bytes: number;
  /** The length of the file. */
  extent: number;
  /** The offset up to which the file was preallocated by writing zeros. */
  written: number;
}

/** The newest segment is extended by at most this many bytes at a time, because recovery must scan all of that space for a torn write. */
const MAX_EXTENT_BYTES = 8 * 1024 * 1024;

/** Zeros are written up to the next multiple of this size. A larger size would pause the waiting writers noticeably. */
const ZEROS: Uint8Array = new Uint8Array(256 * 1024);
/** The first preallocation is small, because many segments get only a few groups, as when the store is soon closed or erased. */
const FIRST_ZEROS_BYTES = 16 * 1024;
/** Zeros are preallocated only if this many groups fit into them. For larger groups, writing zeros costs as much time as it saves. */
const MIN_GROUPS_AHEAD = 4;

export class CommitLog {
  /** The segments archived for backups. */
  readonly kept: KeptSegments;
  readonly #fileSystem: FileSystem;
  readonly #syncsEachGroup: boolean;
  /** The step by which the newest segment is extended. */
  readonly #extentBytes: number;
  readonly #aheadBytes: number;
  readonly #writer: LogWriter;
  readonly #older: Segment[];
  #nextSegment: number;
  #active: ActiveSegment | undefined;
  /** Bytes appended since the last sync began. */
  #unsyncedBytes = 0;
  #bytesAppended = 0;
  #zerosWritten = 0;
  /** Serialises the creation of segments. Never rejects. */
  #beginning: Promise<unknown> = Promise.resolve();
  /** Serialises the removal of segments. Never rejects. */
  #removing: Promise<unknown> = Promise.resolve();
  /** The most recent sync. */
  #syncing: Promise<void> = Promise.resolve();

  /** If `syncsEachGroup`, the caller syncs after every append. `memtableBytes` is the expected size of a segment. */
  constructor(
    fileSystem: FileSystem,
    syncsEachGroup: boolean,
    memtableBytes: number,
    recovered: RecoveredSegments,
    writer: LogWriter = NO_WRITER,
  ) {
    this.kept = new KeptSegments(fileSystem);
    this.#fileSystem = fileSystem;
    this.#writer = writer;
    this.#extentBytes = Math.min(memtableBytes, MAX_EXTENT_BYTES);
    this.#aheadBytes = Math.min(memtableBytes, ZEROS.length);
    this.#syncsEachGroup = syncsEachGroup;
    this.#older = [...recovered.segments];
    this.#nextSegment = recovered.nextSegment;
  }

  get segments(): number {
    return this.#older.length + (this.#active === undefined ? 0 : 1);
  }

  get bytes(): number {
    let bytes = this.#active?.bytes ?? 0;
    for (const segment of this.#older) bytes += segment.bytes;
    return bytes;
  }

  /** Bytes written since the store was opened, including preallocated zeros. */
  get bytesWritten(): number {
    return this.#bytesAppended + this.#zerosWritten;
  }

  /** Bytes of the groups that were appended since the store was opened. */
  get bytesAppended(): number {
    return this.#bytesAppended;
  }

  get unsyncedBytes(): number {
    return this.#unsyncedBytes;
  }

  /** The number of the next segment to be created. */
  get nextSegment(): number {
    return this.#nextSegment;
  }

  /** The segments that no longer change, oldest first. */
  get sealed(): readonly Segment[] {
    return [...this.#older];
  }

  /** The sealed segments and the newest one, with the bytes that it has so far. */
  get all(): readonly Segment[] {
    const active = this.#active;
    return active === undefined ? this.sealed : [...this.#older, { number: active.number, bytes: active.bytes }];
  }

  /** Seals the newest segment, creates the next one and returns its number. Its first entry will be `nextSequence`. */
  beginSegment(nextSequence: number): Promise<number> {
    const begun = this.#beginning.then(() => this.#begin(nextSequence));
    this.#beginning = begun.catch(() => undefined);
    return begun;
  }

  /**
   * Makes sure that a segment follows the segment `number`, which must take no more appends. Returns the number of the
   * newest segment.
   */
  ensureSegmentAfter(number: number, nextSequence: number): Promise<number> {
    const begun = this.#beginning.then(() => {
      return this.#nextSegment === number + 1 ? this.#begin(nextSequence) : this.#nextSegment - 1;
    });
    this.#beginning = begun.catch(() => undefined);
    return begun;
  }

  /**
   * Appends a group as one frame to the newest segment. Appends must not overlap. After a failed write it may be called
   * again: the frame goes to the same offset.
   */
  async append(group: LoggedGroup): Promise<void> {
    const active = this.#active;
    if (active === undefined) throw new Error('the commit log has no open segment');
    const { firstSequence, entries } = group;
    const place = { segment: active.number, position: active.bytes, firstSequence, entries };
    const bytes = finishGroup(group.parts, place);
    const end = active.bytes + bytes;
    await this.#makeRoom(active, end);
    const synced = this.#syncsEachGroup ? active.file.tryWriteAndSync?.(active.bytes, group.parts) : undefined;
    await (synced ?? active.file.write(active.bytes, group.parts));
    active.bytes = end;
    if (synced === undefined) this.#unsyncedBytes += bytes;
    this.#bytesAppended += bytes;
  }

  /** Makes everything appended durable. After a failure nothing may be appended any more. */
  async sync(): Promise<void> {
    if (this.#unsyncedBytes === 0 || this.#active === undefined) return;
    this.#unsyncedBytes = 0;
    this.#syncing = syncFile(this.#active.file);
    await this.#syncing;
  }

  /**
   * Removes the segments below `number`, and returns true if it removed any. Call it only once a manifest that no
   * longer needs them is durable. A failed removal is harmless: the next call and the next open retry it.
   */
  removeBelow(number: number): Promise<boolean> {
    const removed = this.#removing.then(() => this.#removeBelow(number));
    this.#removing = removed.catch(() => undefined);
    return removed;
  }

  /** Ends the newest segment cleanly. A broken frame before a seal is provably corruption, not a torn tail. */
  async seal(nextSequence: number): Promise<void> {
    const active = this.#active;
    if (active === undefined) return;
    // Syncs must not overlap, and the file must not be closed during one.
    await this.#syncing;
    const seal = encodeSeal(active.number, active.bytes, nextSequence);
    await active.file.write(active.bytes, [seal]);
    const bytes = active.bytes + seal.length;
    if (active.extent > bytes) await active.file.truncate(bytes);
    active.extent = bytes;
    await syncFile(active.file);
    this.#unsyncedBytes = 0;
  }

  async close(): Promise<void> {
    const active = this.#active;
    this.#active = undefined;
    await this.#syncing.catch(() => undefined);
    await active?.file.close();
  }

  async #removeBelow(number: number): Promise<boolean> {
    let removed = false;
    for (let oldest = this.#older[0]; oldest !== undefined && oldest.number < number; oldest = this.#older[0]) {
      try {
        await this.kept.archiveAndRemove(oldest.number);
      } catch (error) {
        if (isIoError(error) || isShortage(error)) break;
        throw error;
      }
      this.#older.shift();
      removed = true;
    }
    return removed;
  }

  async #begin(nextSequence: number): Promise<number> {
    await this.#writer.recordOpening();
    await this.#retireActive(nextSequence);
    const number = this.#nextSegment;
    const origin = { syncsEachGroup: this.#syncsEachGroup, identity: this.#writer.identity };
    const file = await createSegmentFile(this.#fileSystem, number, origin);
    this.#nextSegment = number + 1;
    this.#active = { number, file, bytes: FILE_HEADER_BYTES, extent: FILE_HEADER_BYTES, written: FILE_HEADER_BYTES };
    return number;
  }

  /**
   * Preallocates space for the next frame, which ends at `end`, and for some later ones. This comes before the write: a
   * group whose frame is complete must not be refused for lack of space for zeros.
   */
  async #makeRoom(active: ActiveSegment, end: number): Promise<void> {
    const small = (end - active.bytes) * MIN_GROUPS_AHEAD <= this.#aheadBytes;
    if (this.#syncsEachGroup && small) await this.#writeZeros(active, end);
    else await this.#lengthen(active, end);
  }

  async #writeZeros(active: ActiveSegment, end: number): Promise<void> {
    if (end <= active.written) return;
    const step = Math.min(this.#aheadBytes, end <= FIRST_ZEROS_BYTES ? FIRST_ZEROS_BYTES : Infinity);
    const written = Math.ceil(end / step) * step;
    if (written > end) await active.file.write(end, [ZEROS.subarray(0, written - end)]);
    this.#zerosWritten += written - end;
    active.written = written;
    active.extent = Math.max(active.extent, written);
  }

  async #lengthen(active: ActiveSegment, end: number): Promise<void> {
    if (end <= active.extent) return;
    const extent = Math.ceil(end / this.#extentBytes) * this.#extentBytes;
    await active.file.truncate(extent);
    active.extent = extent;
  }

  async #retireActive(nextSequence: number): Promise<void> {
    const active = this.#active;
    if (active === undefined) return;
    await this.seal(nextSequence);
    this.#active = undefined;
    this.#older.push({ number: active.number, bytes: active.bytes });
    // Wait again, because another sync may have begun since `seal` waited.
    await this.#syncing.catch(() => undefined);
    await active.file.close();
  }
}

/** Turns every sync failure into `IO_ERROR`. A failed sync leaves durability unknown, so it must not look like a retryable full disk. */
async function syncFile(file: StorageFile): Promise<void> {
  try {
    await file.sync();
  } catch (cause) {
    const why = cause instanceof Error ? cause.message : String(cause);
    throw new StorageError('IO_ERROR', `a sync of ${file.path} failed: ${why}`, { cause });
  }
}
