/**
 * Replays the commit log into a memtable when a store is opened.
 *
 * A crash may leave a torn group at the end of the last segment. It was never reported as durable, so it is truncated.
 * Any other flaw is corruption:
 *
 * - a broken frame followed by a valid one, if each group was synced before the next was written
 * - a broken frame in an older segment, which was synced before the next segment began
 * - a missing segment
 * - a gap in the sequences
 */

import { CorruptionError, StorageError } from '../base/errors.ts';
import type { RecoveredSegments, Segment } from '../commit-log/commit-log.ts';
import { KeptSegments } from '../commit-log/kept-segments.ts';
import { createSegmentFile, originOf } from '../commit-log/segment-file.ts';
import { type Frame, readSegment, type SegmentEnd } from '../commit-log/segment-reader.ts';
import { FILE_HEADER_BYTES } from '../io/file-header.ts';
import { KEPT_DIRECTORY, MANIFEST_FILE, segmentFileName } from '../io/file-names.ts';
import { withFile } from '../io/with-file.ts';
import { identityOf } from '../manifest/openings.ts';
import type { Memtable } from '../memtable/memtable.ts';
import type { ResolvedOptions } from '../options/options.ts';
import type { FileSystem, StorageFile } from '../ports/file-system.ts';
import type { ManifestState } from '../ports/manifest.ts';
import type { FoundFiles } from './find-files.ts';
import type { RecoveryReport, RecoveryStop } from './recovery-report.ts';
import { setAside, setFilesAside } from './set-aside.ts';
import { UnsyncedTail } from './unsynced-tail.ts';

export interface ReplayedLog {
  /** The segments with which the `CommitLog` continues. */
  readonly recovered: RecoveredSegments;
  readonly lastSequence: number;
  readonly report: Omit<RecoveryReport, 'orphansRemoved'>;
}

/** Replays the segments that the manifest still needs. With `readOnly` it changes no file. */
export async function replayLog(
  fileSystem: FileSystem,
  found: FoundFiles,
  state: ManifestState,
  { recovery, readOnly }: Pick<ResolvedOptions, 'recovery' | 'readOnly'>,
  memtable: Memtable,
): Promise<ReplayedLog> {
  const { segments, foreign = Infinity, orphans } = found;
  if (foreign !== Infinity && recovery !== 'point-in-time') throw newerThanManifest(foreign);
  const replay = new LogReplay(fileSystem, found, state, readOnly, memtable);
  const needed = segments.filter((number) => number >= state.oldestSegment);
  try {
    await replay.run(needed.filter((number) => number < foreign));
    if (foreign !== Infinity) throw newerThanManifest(foreign);
    replay.checkEnd();
  } catch (error) {
    if (!(error instanceof CorruptionError) || recovery !== 'point-in-time') throw error;
    if (!readOnly) await endKeptLogs(fileSystem);
    await replay.stopAt(error, needed, orphans);
  }
  return replay.outcome();
}

/**
 * Stops keeping log segments for backups. Call it before any segment is set aside: new segments reuse those numbers, and would look as
 * if they were already kept. If it fails, the next open finds the same damage and tries again.
 */
async function endKeptLogs(fileSystem: FileSystem): Promise<void> {
  const kept = new KeptSegments(fileSystem);
  await kept.endAll();
  if (kept.isEmpty) return;
  throw new StorageError('IO_ERROR', `the kept log segments in ${KEPT_DIRECTORY} cannot be removed`);
}

/** Once this share of a segment is replayed, its total number of entries is estimated. */
const RESERVING_SHARE = 0.25;
/** The memtable is preallocated for the estimated number of entries times this factor, in case the estimate is slightly low. */
const RESERVING_MARGIN = 1.02;

class LogReplay {
  readonly #fileSystem: FileSystem;
  readonly #found: FoundFiles;
  readonly #position: ManifestState;
  readonly #readOnly: boolean;
  readonly #memtable: Memtable;
  readonly #segments: Segment[] = [];
  #lastSequence = 0;
  #clean = true;
  #framesReplayed = 0;
  #entriesReplayed = 0;
  #framesSkipped = 0;
  #bytesTruncated = 0;
  /** The identity of the opening that left the previous segment unsealed. 0 if that segment was sealed or has no identity. */
  #unsealedBy = 0;
  #stoppedAt: RecoveryStop | undefined;
  #lostFiles: readonly string[] = [];

  constructor(fileSystem: FileSystem, found: FoundFiles, state: ManifestState, readOnly: boolean, memtable: Memtable) {
    this.#fileSystem = fileSystem;
    this.#found = found;
    this.#position = state;
    this.#readOnly = readOnly;
    this.#memtable = memtable;
  }

  async run(numbers: readonly number[]): Promise<void> {
    const { oldestSegment, flushedSequence } = this.#position;
    if (numbers.length === 0 && flushedSequence > 0) throw missing(oldestSegment);
    for (const [i, number] of numbers.entries()) {
      if (number !== oldestSegment + i) throw missing(oldestSegment + i);
      await this.#replaySegment(number, i === numbers.length - 1);
    }
  }

  /**
   * Throws if segments are missing at the end of the log. The manifest records the first segment of the last opening,
   * and, after a clean close, of the next one.
   */
  checkEnd(): void {
    const known = this.#position.openings?.at(-1)?.firstSegment ?? 0;
    if (this.#nextSegment() < known) throw missing(this.#nextSegment());
  }

  /**
   * Ends the log before the damage: keeps what was replayed, and sets the rest aside. Orphans are set aside first. They may
   * hold entries that the log lacks, and once the log is cut, they look like files of an unfinished flush.
   */
  async stopAt(damage: CorruptionError, numbers: readonly number[], orphans: readonly string[]): Promise<void> {
    const later = numbers.filter((number) => number >= this.#nextSegment());
    const damaged = later.find((number) => segmentFileName(number) === damage.file);
    const keptBytes = damaged === undefined || damage.offset <= FILE_HEADER_BYTES ? 0 : damage.offset;
    if (!this.#readOnly) {
      const lostOrphans = await setFilesAside(this.#fileSystem, orphans);
      this.#lostFiles = [...lostOrphans, ...(await setAside(this.#fileSystem, later, damaged, keptBytes))];
    }
    if (damaged !== undefined && keptBytes > 0) this.#keep(damaged, keptBytes);
    if (this.#segments.length === 0 && !this.#readOnly) {
      const identity = identityOf(this.#position.openings ?? [], this.#nextSegment());
      const origin = { syncsEachGroup: true, identity };
      const file = await createSegmentFile(this.#fileSystem, this.#nextSegment(), origin);
      await file.close();
      this.#keep(this.#nextSegment(), FILE_HEADER_BYTES);
    }
    this.#clean = false;
    this.#stoppedAt = { file: damage.file, offset: damage.offset, what: damage.what };
  }

  outcome(): ReplayedLog {
    const lastSequence = Math.max(this.#lastSequence, this.#position.flushedSequence);
    return {
      recovered: { segments: this.#segments, nextSegment: this.#nextSegment() },
      lastSequence,
      report: {
        cleanShutdown: this.#clean,
        segments: this.#segments.length,
        framesReplayed: this.#framesReplayed,
        entriesReplayed: this.#entriesReplayed,
        framesSkipped: this.#framesSkipped,
        bytesTruncated: this.#bytesTruncated,
        stoppedAt: this.#stoppedAt,
        lostFiles: this.#lostFiles,
      },
    };
  }

  async #replaySegment(number: number, newest: boolean): Promise<void> {
    const mode = this.#readOnly ? 'read' : 'modify';
    const end = await withFile(this.#fileSystem, segmentFileName(number), mode, async (file) => {
      const reserve = this.#reservation(await file.size());
      const header = await file.read(0, FILE_HEADER_BYTES);
      const { identity, syncsEachGroup } = originOf(header);
      const tail = new UnsyncedTail(header, syncsEachGroup);
      const found = await readSegment(file, number, (frame) => {
        this.#assertNext(frame, file.path);
        // An opening seals a segment before it begins the next. So if the same opening left the previous one unsealed, that file is an
        // old copy.
        if (identity !== 0 && identity === this.#unsealedBy) throw newerThanCopy(number);
        this.#replayFrame(frame, file.path);
        tail.add(frame);
        reserve(frame);
      });
      this.#unsealedBy = isSealed(found) ? 0 : identity;
      if (found.kind === 'broken') this.#refuseDamage(found, number, newest);
      else if (!newest && !found.sealed && found.bytes < (await file.size())) {
        // A segment's trailing zeros are truncated before the next segment is created, so zeros in an older segment mean corruption.
        throw new CorruptionError(file.path, found.bytes, 'it ends in zeros, and later segments follow');
      }
      if (!this.#readOnly && (newest || !isSealed(found))) await truncateAndSync(file, found, tail);
      return found;
    });
    await this.#finishSegment(number, end, newest);
  }

  /**
   * Returns a function to call for each frame of a segment. As soon as it can estimate the total number of entries, it
   * preallocates the memtable for them. A quarter of the segment is replayed by then, so the memtable takes at most
   * about four times the room that it needs at that moment.
   */
  #reservation(bytes: number): (frame: Frame) => void {
    const before = this.#entriesReplayed;
    let reserved = false;
    return ({ position }) => {
      if (reserved || position < bytes * RESERVING_SHARE) return;
      reserved = true;
      const entries = (this.#entriesReplayed - before) * (bytes / position);
      this.#memtable.reserve(before + Math.ceil(entries * RESERVING_MARGIN));
    };
  }

  async #finishSegment(number: number, end: SegmentEnd, newest: boolean): Promise<void> {
    if (newest) this.#clean = end.kind === 'complete' && end.sealed;
    if (end.kind === 'complete') return this.#keep(number, end.bytes);
    this.#bytesTruncated += end.bytes - end.position;
    if (end.position > 0) return this.#keep(number, end.position);
    if (this.#readOnly) return;
    // Remove the segment: its header is incomplete, so it never held an entry.
    await this.#fileSystem.remove(segmentFileName(number));
    await this.#fileSystem.syncDirectory('');
  }

  #assertNext(frame: Frame, file: string): void {
    const { firstSequence } = frame.header;
    const known = Math.max(this.#lastSequence, this.#position.flushedSequence);
    if (firstSequence > known + 1) {
      const what = `sequence ${known + 1} was expected, got ${firstSequence}: groups before it are missing`;
      throw new CorruptionError(file, frame.position, what);
    }
    if (firstSequence <= this.#lastSequence) {
      const what = `sequence ${firstSequence} comes again after ${this.#lastSequence}`;
      throw new CorruptionError(file, frame.position, what);
    }
  }

  #replayFrame(frame: Frame, file: string): void {
    const { flushedSequence } = this.#position;
    const lastSequence = frame.header.firstSequence + frame.header.entries - 1;
    if (frame.header.kind === 'seal') {
      this.#lastSequence = lastSequence;
    } else if (lastSequence <= flushedSequence) {
      this.#lastSequence = lastSequence;
      this.#framesSkipped++;
    } else {
      this.#putBack(frame, file, lastSequence);
    }
  }

  #putBack(frame: Frame, file: string, lastSequence: number): void {
    const place = { file, offset: frame.position };
    if (frame.header.firstSequence <= this.#position.flushedSequence) {
      throw new CorruptionError(file, frame.position, 'only a part of this group of writes was flushed to a run');
    }
    this.#memtable.adopt(frame.bytes, frame.start, frame.end, place);
    if (this.#memtable.lastSequence !== lastSequence) {
      const got = this.#memtable.lastSequence - frame.header.firstSequence + 1;
      throw new CorruptionError(file, frame.position, `${frame.header.entries} entries expected, got ${got}`);
    }
    this.#lastSequence = lastSequence;
    this.#entriesReplayed += frame.header.entries;
    this.#framesReplayed++;
  }

  #refuseDamage(end: SegmentEnd & { kind: 'broken' }, number: number, newest: boolean): void {
    const file = segmentFileName(number);
    if (!newest) {
      const what = `${end.what}, and later segments follow`;
      throw new CorruptionError(file, end.position, what);
    }
    if (this.#found.strange.includes(number)) {
      throw new CorruptionError(
        file,
        0,
        `${end.what}; if the file does not belong to the store, move it to another directory`,
      );
    }
    if (end.laterFrame !== undefined) {
      const what = `${end.what}, and a valid frame follows at byte ${end.laterFrame}`;
      throw new CorruptionError(file, end.position, what);
    }
    if (end.position === 0 && number === this.#position.oldestSegment && this.#position.flushedSequence > 0) {
      throw new CorruptionError(file, 0, `${end.what}, in a segment that the manifest records as written`);
    }
  }

  #keep(number: number, bytes: number): void {
    this.#segments.push({ number, bytes });
  }

  #nextSegment(): number {
    return this.#position.oldestSegment + this.#segments.length;
  }
}

/** Truncates a torn tail or the trailing zeros, and makes the rest durable. */
async function truncateAndSync(file: StorageFile, end: SegmentEnd, tail: UnsyncedTail): Promise<void> {
  if (end.kind === 'broken' && end.position === 0) return;
  const bytes = end.kind === 'broken' ? end.position : end.bytes;
  if (bytes < (await file.size())) await file.truncate(bytes);
  await tail.writeAgain(file);
}

function isSealed(end: SegmentEnd): boolean {
  return end.kind === 'complete' && end.sealed;
}

function missing(number: number): CorruptionError {
  return new CorruptionError(segmentFileName(number), 0, 'the segment is missing');
}

/** Returns the error for a log that is newer than the manifest: the manifest was replaced by an older copy, or was lost and recreated. */
function newerThanManifest(segment: number): CorruptionError {
  return foreign(segment, `it was written by an opening of the store that ${MANIFEST_FILE} does not know`);
}

/** Returns the error for a segment that was written after the manifest and the previous segment were copied from the open store. */
function newerThanCopy(segment: number): CorruptionError {
  return foreign(segment, `it was written after ${segmentFileName(segment - 1)} was copied`);
}

function foreign(segment: number, what: string): CorruptionError {
  const file = segmentFileName(segment);
  const restored = 'If a backup was copied over a newer store, empty the directory and copy the backup again';
  const orElse = "with `recovery: 'point-in-time'` the store opens as of the manifest, and sets the newer files aside";
  return new CorruptionError(file, 0, what, {
    message: `${file} does not belong to this store: ${what}. ${restored}; ${orElse}`,
  });
}
