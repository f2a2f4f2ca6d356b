/**
 * Reads a whole store and compares it with what it says of itself: every block of every run and value file against its
 * checksum, the pages of the manifest against the runs they index, and every frame of the log that is not written any
 * more. Damage that nobody has read yet is found while there is still a replica or a checkpoint to replace it.
 */

import { CorruptionError, StorageError } from '../base/errors.ts';
import type { CommitLog, Segment } from '../commit-log/commit-log.ts';
import { readSegment } from '../commit-log/segment-reader.ts';
import { runFileName, segmentFileName, valueFileName } from '../io/file-names.ts';
import { type Pace, pacedReads, pacer } from '../io/pacer.ts';
import type { ReadsUnderWay } from '../io/reads-under-way.ts';
import { withFile } from '../io/with-file.ts';
import type { FileSystem } from '../ports/file-system.ts';
import type { StoragePorts } from '../ports/storage-ports.ts';
import type { StoreVersion } from '../store/store-version.ts';
import type { Store } from '../store/store.ts';

export interface VerifyOptions {
  /**
   * Default 64 MiB, which leaves most of a disk to others, and reads a terabyte in four and a half hours. 0: as fast as it
   * goes.
   */
  readonly bytesPerSecond?: number;
}

export interface VerifyReport {
  /** Files that were read, damaged ones included, and their bytes together. */
  readonly runs: number;
  readonly valueFiles: number;
  readonly segments: number;
  readonly bytes: number;
  /** The first damage of each damaged file. */
  readonly damage: readonly CorruptionError[];
}

/** What it takes to read through an open store. */
export interface VerifyDependencies extends Pick<StoragePorts, 'fileSystem' | 'clock'> {
  readonly store: Store;
  readonly log: CommitLog;
  readonly underWay: ReadsUnderWay;
  /** Another engine may be writing the store: what it needs no more, it removes. */
  readonly readOnly: boolean;
  /** Throws once the store is closed. */
  readonly assertOpen: () => void;
}

const BYTES_PER_SECOND = 64 * 1024 * 1024;

/**
 * Has `read` go through the store as it is now, whatever is written meanwhile. Its pace waits as the rate demands; when the
 * store is closed, it waits no longer and throws. Closing waits until `read` has ended.
 */
export function readAtPace<T>(
  { store, clock, underWay, assertOpen }: VerifyDependencies,
  { bytesPerSecond }: VerifyOptions,
  read: (version: StoreVersion, pace: Pace) => Promise<T>,
): Promise<T> {
  return underWay.during(async () => {
    const rate = bytesPerSecond ?? BYTES_PER_SECOND;
    if (!(rate >= 0)) throw new StorageError('INVALID_ARGUMENT', `bytesPerSecond must be at least 0, got ${rate}`);
    const pause = (milliseconds: number): Promise<void> => Promise.race([clock.pause(milliseconds), underWay.stopping]);
    const pace = pacer(rate, { now: () => clock.now(), pause });
    const version = store.current;
    version.retain();
    try {
      return await read(version, async (bytes) => {
        await pace(bytes);
        assertOpen();
      });
    } finally {
      version.release();
    }
  });
}

/** Goes on after damage. Reads file by file, in pieces between which other work has its turn. */
export function verifyStore(use: VerifyDependencies, options: VerifyOptions): Promise<VerifyReport> {
  const { fileSystem, log, readOnly, assertOpen } = use;
  const damage: CorruptionError[] = [];
  let bytes = 0;

  /** Notes the damage of a file. Returns false if the store has removed the file because nothing needed it any more. */
  const check = async (
    path: string,
    size: number,
    verify: () => Promise<void>,
    isGone: (error: unknown) => boolean = () => false,
  ): Promise<boolean> => {
    try {
      await verify();
    } catch (error) {
      if (isGone(error)) return false;
      assertOpen();
      damage.push(damageOf(error, path));
    }
    assertOpen();
    bytes += size;
    return true;
  };

  return readAtPace(use, options, async ({ runs, valueFiles }, pace) => {
    for (const run of runs) {
      await check(runFileName(run.description.number), run.description.bytes, () => run.verify(pace));
    }
    for (const file of valueFiles.values()) {
      await check(valueFileName(file.description.number), file.description.bytes, () => file.verify(pace));
    }
    let segments = 0;
    for (const segment of log.sealed) {
      // A segment goes once its entries are in a run.
      const isGone = (error: unknown): boolean => {
        if (readOnly) return error instanceof StorageError && error.code === 'NOT_FOUND';
        return !log.sealed.some(({ number }) => number === segment.number);
      };
      const verify = (): Promise<void> => verifySegment(fileSystem, segment, pace);
      if (await check(segmentFileName(segment.number), segment.bytes, verify, isGone)) segments++;
    }
    return { runs: runs.length, valueFiles: valueFiles.size, segments, bytes, damage };
  });
}

/** A file that cannot be read is as damaged as one that can be read and is wrong. */
function damageOf(error: unknown, path: string): CorruptionError {
  if (error instanceof CorruptionError) return error;
  if (!(error instanceof StorageError) || (error.code !== 'IO_ERROR' && error.code !== 'NOT_FOUND')) throw error;
  return new CorruptionError(path, 0, 'it cannot be read', { cause: error });
}

/** Behind the bytes that count there may be a torn tail that a read-only opening left where it is. */
function verifySegment(fileSystem: FileSystem, { number, bytes }: Segment, pace: Pace): Promise<void> {
  return withFile(fileSystem, segmentFileName(number), 'read', async (file) => {
    const end = await readSegment(pacedReads(file, pace), number, () => undefined);
    const intact = end.kind === 'complete' ? end.bytes : end.position;
    if (intact >= bytes) return;
    throw new CorruptionError(file.path, intact, end.kind === 'broken' ? end.what : 'the end of the segment is gone');
  });
}
