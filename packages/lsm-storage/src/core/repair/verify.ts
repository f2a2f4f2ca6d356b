/**
 * Scrubs a store: checks every block of every run and value file against its checksum, the index pages of the manifest
 * against their runs, and every frame of the sealed log segments. It finds latent damage while a replica or checkpoint
 * can still replace the data.
 */

import { checkCallback, checkedNumber } from '../base/check-arguments.ts';
import { OptionNames } from '../base/option-names.ts';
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
import { ValueFile } from '../value-file/value-file.ts';

export interface VerifyOptions {
  /**
   * The read rate. The default of 64 MiB leaves most of a disk's bandwidth free, and reads a terabyte in four and a half hours. 0 means no
   * limit.
   */
  readonly bytesPerSecond?: number;
  /** The names of runs and value files that `verify` does not read. */
  readonly skip?: ReadonlySet<string>;
  /**
   * Called before each read is checked, and between the blocks of a run. The work continues when the result resolves,
   * so a scheduler can let requests go first. Closing the store does not wait for it.
   */
  readonly beforeStep?: () => Promise<void>;
}

export interface VerifyReport {
  /** The numbers of files read, including damaged ones, and their total size. */
  readonly runs: number;
  readonly valueFiles: number;
  readonly segments: number;
  readonly bytes: number;
  /** The first damage of each damaged file. */
  readonly damage: readonly CorruptionError[];
}

/** The dependencies of a full read of an open store. */
export interface VerifyDependencies extends Pick<StoragePorts, 'fileSystem' | 'clock'> {
  readonly store: Store;
  readonly log: CommitLog;
  readonly underWay: ReadsUnderWay;
  /** If true, another engine may be writing the store and removing its obsolete files. */
  readonly readOnly: boolean;
  /** Throws once the store is closed. */
  readonly assertOpen: () => void;
}

const VERIFY = new OptionNames<VerifyOptions>('a verification', { bytesPerSecond: true, skip: true, beforeStep: true });

const BYTES_PER_SECOND = 64 * 1024 * 1024;

/**
 * Calls `read` at once with the current version, unaffected by later writes. Its `pace` applies the rate limit and `beforeStep`,
 * and throws at once when the store closes. Closing waits until `read` has ended.
 */
export function readAtPace<T>(
  { store, clock, underWay, assertOpen }: VerifyDependencies,
  options: VerifyOptions,
  read: (version: StoreVersion, pace: Pace) => Promise<T>,
): Promise<T> {
  return underWay.during(async () => {
    VERIFY.check(options);
    const rate = checkedNumber('bytesPerSecond', options.bytesPerSecond ?? BYTES_PER_SECOND);
    if (rate < 0) throw new StorageError('INVALID_ARGUMENT', `bytesPerSecond must be at least 0, got ${rate}`);
    const { beforeStep } = options;
    checkCallback('beforeStep', beforeStep);
    const pace = pacer(rate, { now: () => clock.now(), pause: (ms) => underWay.untilStopping(clock.pause(ms)) });
    const version = store.current;
    version.retain();
    try {
      return await read(version, async (bytes) => {
        await pace(bytes);
        if (beforeStep) await underWay.untilStopping(beforeStep());
        assertOpen();
      });
    } finally {
      version.release();
    }
  });
}

/** Reads file by file, yields to other work between reads, and continues after damage. */
export function verifyStore(use: VerifyDependencies, options: VerifyOptions): Promise<VerifyReport> {
  const { fileSystem, store, log, readOnly, assertOpen } = use;
  const damage: CorruptionError[] = [];
  let bytes = 0;

  /** Records the damage of a file. Returns false if the store has removed the file as obsolete. */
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

  return readAtPace(use, options, async (version, pace) => {
    const { skip } = options;
    const runs = version.runFiles().filter(({ description }) => !skip?.has(runFileName(description.number)));
    const valueFiles = store.files
      .all()
      .filter((file) => file instanceof ValueFile)
      .filter(({ description }) => !skip?.has(valueFileName(description.number)));
    for (const run of runs) {
      await check(runFileName(run.description.number), run.description.bytes, () => run.verify(pace));
    }
    for (const file of valueFiles) {
      await check(valueFileName(file.description.number), file.description.bytes, () => file.verify(pace));
    }
    let segments = 0;
    for (const segment of log.sealed) {
      // A missing segment is not damage if a flush has removed it meanwhile.
      const isGone = (error: unknown): boolean => {
        if (readOnly) return error instanceof StorageError && error.code === 'NOT_FOUND';
        return !log.sealed.some(({ number }) => number === segment.number);
      };
      const verify = (): Promise<void> => verifySegment(fileSystem, segment, pace);
      if (await check(segmentFileName(segment.number), segment.bytes, verify, isGone)) segments++;
    }
    return { runs: runs.length, valueFiles: valueFiles.length, segments, bytes, damage };
  });
}

/** Converts a failed read or a missing file into a `CorruptionError`. Rethrows other errors. */
function damageOf(error: unknown, path: string): CorruptionError {
  if (error instanceof CorruptionError) return error;
  if (!(error instanceof StorageError) || (error.code !== 'IO_ERROR' && error.code !== 'NOT_FOUND')) throw error;
  return new CorruptionError(path, 0, 'it cannot be read', { cause: error });
}

/** Verifies a segment. Damage after its first `bytes` is ignored, because a read-only open leaves a torn tail in place. */
function verifySegment(fileSystem: FileSystem, { number, bytes }: Segment, pace: Pace): Promise<void> {
  return withFile(fileSystem, segmentFileName(number), 'read', async (file) => {
    const end = await readSegment(pacedReads(file, pace), number, () => undefined);
    const intact = end.kind === 'complete' ? end.bytes : end.position;
    if (intact >= bytes) return;
    throw new CorruptionError(
      file.path,
      intact,
      end.kind === 'broken' ? end.what : 'the end of the log segment is missing',
    );
  });
}
