/**
 * A checkpoint is a directory of hard links to the files of a store, with its own manifest. It opens as a store frozen
 * at that moment. Runs and value files never change, so a checkpoint takes no space until the store removes them.
 *
 * The rename of its manifest commits a checkpoint; everything else is durable and checked by then. If a crash leaves an
 * unfinished checkpoint, the next open removes it, and so does a new checkpoint of the same name.
 */

import { checkCallback, checkName } from '../base/check-arguments.ts';
import { CorruptionError, StorageError } from '../base/errors.ts';
import { inBatches } from '../base/in-batches.ts';
import { sealedSegment } from '../commit-log/segment-file.ts';
import { OptionNames } from '../base/option-names.ts';
import {
  CHECKPOINTS_DIRECTORY,
  MANIFEST_FILE,
  NEW_MANIFEST_FILE,
  runFileName,
  runNumbers,
  segmentFileName,
  segmentNumbers,
  valueFileName,
  valueFileNumbers,
} from '../io/file-names.ts';
import { createFile } from '../io/with-file.ts';
import { nextOpening } from '../manifest/openings.ts';
import { bytesOf } from '../manifest/run-outline.ts';
import type { FileSystem } from '../ports/file-system.ts';
import type { Manifest, ManifestPosition } from '../ports/manifest.ts';
import type { VerifyOptions, VerifyReport } from '../repair/verify.ts';
import { SortedRun } from '../sorted-run/sorted-run.ts';
import type { StoreFile } from '../store/live-files.ts';
import type { StoreVersion } from '../store/store-version.ts';
import type { Store } from '../store/store.ts';
import { subdirectory } from './subdirectory.ts';

export interface CheckpointOptions {
  /** Default true: read back every block. If false, only check the header, size and footer of each file. */
  readonly verify?: boolean;
  /** The read rate of the check; see {@link VerifyOptions}. */
  readonly bytesPerSecond?: number;
  /**
   * Called once the contents of the checkpoint are fixed. No later write is included, however long the rest takes. Fixing the contents
   * waits only for earlier checkpoints, and never for the disk. The checkpoint may still fail afterwards.
   */
  readonly decided?: () => void;
}

const CHECKPOINT = new OptionNames<CheckpointOptions>('checkpoint', {
  verify: true,
  bytesPerSecond: true,
  decided: true,
});

export interface Checkpoint {
  /** The directory of the checkpoint, relative to the store's directory. */
  readonly path: string;
  /** The checkpoint contains all writes up to this sequence. */
  readonly sequence: number;
  readonly runs: number;
  readonly valueFiles: number;
  /** The size of the checkpoint's runs and value files. The store shares these files until it removes them. */
  readonly bytes: number;
}

/** A store that is open read-only. */
export interface OpenedForReading {
  verify(options: VerifyOptions): Promise<VerifyReport>;
  close(): Promise<void>;
}

export interface CheckpointsDependencies {
  readonly fileSystem: FileSystem;
  readonly manifest: Manifest;
  readonly store: Store;
  /** Resolves when the pending writes, which first have to read a stored version from disk, have entered the memtable. */
  readonly waitingWrites: () => Promise<unknown> | undefined;
  /** Flushes the writes that are in memtables now, and calls `work` before any later write is flushed. */
  readonly flushThen: <T>(work: () => Promise<T>) => Promise<T>;
  /** Opens a store read-only, and takes ownership of the manifest. */
  readonly openForReading: (fileSystem: FileSystem, manifest: Manifest) => Promise<OpenedForReading>;
}

/** A checkpoint that has its manifest, and still needs the links to its files. */
interface Begun {
  readonly sequence: number;
  readonly files: readonly StoreFile[];
  /** Retained, so that the files of this version stay on disk until they are linked. */
  readonly version: StoreVersion;
}

export class Checkpoints {
  readonly #use: CheckpointsDependencies;
  /** Serialises the creation of checkpoints. Never rejects. */
  #last: Promise<unknown> = Promise.resolve();
  #checked: OpenedForReading | undefined;
  #stopped = false;

  constructor(dependencies: CheckpointsDependencies) {
    this.#use = dependencies;
  }

  /**
   * Creates a checkpoint of all writes acknowledged before the call. Checkpoints are created one at a time, and a
   * failed one leaves nothing behind. Fails with `INVALID_ARGUMENT`, `ALREADY_EXISTS`, `CORRUPTION`, or the error of
   * the flush or the disk.
   */
  async make(name: string, options: CheckpointOptions = {}): Promise<Checkpoint> {
    checkName('checkpoint', name);
    CHECKPOINT.check(options);
    checkCallback('decided', options.decided);
    const making = this.#last.then(() => this.#make(name, options));
    this.#last = making.catch(() => undefined);
    return making;
  }

  /**
   * Removes the unfinished checkpoints that crashes left behind: their links would keep files on the disk that the
   * store has removed. Never fails.
   */
  async clearUnfinished(): Promise<void> {
    const { fileSystem } = this.#use;
    if (!(await fileSystem.exists(CHECKPOINTS_DIRECTORY).catch(() => false))) return;
    for (const name of await fileSystem.list(CHECKPOINTS_DIRECTORY).catch(() => [])) {
      const files = await fileSystem.list(pathOf(name)).catch(() => undefined);
      if (files !== undefined && isUnfinished(files)) await this.#clear(name).catch(() => undefined);
    }
  }

  /** Cancels the checkpoints in progress. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#checked?.close();
    await this.#last;
  }

  async #make(name: string, options: CheckpointOptions): Promise<Checkpoint> {
    const { fileSystem, store, waitingWrites, flushThen } = this.#use;
    if (options.decided === undefined) await waitingWrites();
    this.#assertNotStopped();
    const opened = store.recordOpening();
    // Prevent an unhandled rejection: `create` awaits this promise only after the flush, and reports its failure then.
    opened.catch(() => undefined);
    let hasBegun = false;
    const create = async (position: ManifestPosition): Promise<Begun> => {
      await opened;
      if (!isUnfinished((await this.#filesOf(name)) ?? [])) {
        throw new StorageError('ALREADY_EXISTS', `${pathOf(name)} exists already`);
      }
      hasBegun = true;
      await this.#clear(name);
      const home = await this.#makeDirectory(name);
      this.#assertNotStopped();
      return this.#begin(home, name, position);
    };
    // `flushThen` switches the memtable at once, so writes made while the checkpoint waits for the disk or a flush are not included.
    const filled = flushThen(() => store.frozen(create)).then((begun) => this.#link(name, begun));
    try {
      try {
        options.decided?.();
      } finally {
        await filled;
      }
      const home = subdirectory(fileSystem, pathOf(name));
      await this.#check(home, name, options);
      await home.rename(NEW_MANIFEST_FILE, MANIFEST_FILE);
      await home.syncDirectory('');
      return await filled;
    } catch (error) {
      if (hasBegun) await this.#clear(name).catch(() => undefined);
      throw withStorePath(error, name);
    }
  }

  async #makeDirectory(name: string): Promise<FileSystem> {
    const { fileSystem } = this.#use;
    await fileSystem.createDirectory(CHECKPOINTS_DIRECTORY);
    await fileSystem.syncDirectory('');
    await fileSystem.createDirectory(pathOf(name));
    await fileSystem.syncDirectory(CHECKPOINTS_DIRECTORY);
    return subdirectory(fileSystem, pathOf(name));
  }

  /**
   * Writes the log and the manifest. This step blocks flushes from finishing, so the slow per-file work is left to
   * `#link`.
   */
  async #begin(home: FileSystem, name: string, position: ManifestPosition): Promise<Begun> {
    const { manifest, store } = this.#use;
    const { flushedSequence, oldestSegment } = position;
    // The checkpoint gets its own identity, so that later segments of the store cannot be mistaken for its segments.
    const opening = nextOpening(store.openingsFrom(oldestSegment), oldestSegment, 0);
    const log = sealedSegment(oldestSegment, flushedSequence + 1, opening.identity);
    await createFile(home, segmentFileName(oldestSegment), log);
    await manifest.copyTo(`${pathOf(name)}/${NEW_MANIFEST_FILE}`, [opening]);
    store.current.retain();
    return { sequence: flushedSequence, files: store.files.all(), version: store.current };
  }

  async #link(name: string, { sequence, files, version }: Begun): Promise<Checkpoint> {
    const { fileSystem } = this.#use;
    const path = pathOf(name);
    try {
      await inBatches(files, async (file) => {
        this.#assertNotStopped();
        const fileName = (file instanceof SortedRun ? runFileName : valueFileName)(file.description.number);
        await fileSystem.link(fileName, `${path}/${fileName}`);
      });
    } finally {
      version.release();
    }
    await fileSystem.syncDirectory(path);
    const runs = files.filter((file) => file instanceof SortedRun).length;
    const bytes = bytesOf(files.map((file) => file.description));
    return { path, sequence, runs, valueFiles: files.length - runs, bytes };
  }

  /** Opens the new checkpoint as a reader would, and verifies all blocks if requested. */
  async #check(
    home: FileSystem,
    name: string,
    { verify = true, decided: _, ...rate }: CheckpointOptions,
  ): Promise<void> {
    const { manifest, openForReading } = this.#use;
    const opened = await openForReading(home, await manifest.openCopy(`${pathOf(name)}/${NEW_MANIFEST_FILE}`));
    this.#checked = opened;
    try {
      this.#assertNotStopped();
      const [damage] = verify ? (await opened.verify(rate)).damage : [];
      if (damage !== undefined) throw damage;
    } finally {
      this.#checked = undefined;
      await opened.close();
    }
  }

  /** Removes a checkpoint, and the directory of checkpoints if that is then empty. */
  async #clear(name: string): Promise<void> {
    const { fileSystem } = this.#use;
    const files = await this.#filesOf(name);
    await inBatches(files ?? [], (file) => fileSystem.remove(`${pathOf(name)}/${file}`));
    if (files !== undefined) await fileSystem.removeDirectory(pathOf(name));
    if (!(await fileSystem.exists(CHECKPOINTS_DIRECTORY))) return;
    if ((await fileSystem.list(CHECKPOINTS_DIRECTORY)).length > 0) return;
    await fileSystem.removeDirectory(CHECKPOINTS_DIRECTORY);
  }

  /** Lists the files of a checkpoint. Returns `undefined` if its directory does not exist. */
  async #filesOf(name: string): Promise<readonly string[] | undefined> {
    const { fileSystem } = this.#use;
    if (!(await fileSystem.exists(CHECKPOINTS_DIRECTORY))) return undefined;
    return (await fileSystem.exists(pathOf(name))) ? fileSystem.list(pathOf(name)) : undefined;
  }

  #assertNotStopped(): void {
    if (this.#stopped) throw new StorageError('CLOSED', 'the checkpoint was cancelled because the engine is closing');
  }
}

/** True if the directory holds only the files of an uncommitted checkpoint. Other files may be an application's. */
function isUnfinished(files: readonly string[]): boolean {
  const numbered = [runNumbers(files), valueFileNumbers(files), segmentNumbers(files)].flat();
  return numbered.length + files.filter((file) => file.startsWith(NEW_MANIFEST_FILE)).length === files.length;
}

/** Reports damage under the store's name of the file, because the checkpoint only links to it. */
function withStorePath(error: unknown, name: string): unknown {
  const prefix = `${pathOf(name)}/`;
  if (!(error instanceof CorruptionError) || !error.file.startsWith(prefix)) return error;
  return new CorruptionError(error.file.slice(prefix.length), error.offset, error.what, { cause: error });
}

function pathOf(name: string): string {
  return `${CHECKPOINTS_DIRECTORY}/${name}`;
}
