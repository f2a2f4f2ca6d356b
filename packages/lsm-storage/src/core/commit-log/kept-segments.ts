/**
 * Archives segments as hard links in `kept/<name>`, one directory for each consumer. A segment is linked before the log
 * removes it, so an archive has no gaps.
 *
 * A directory is valid only while it has the marker {@link KEPT_FILE}. The marker is created last and removed first, so
 * a crash never leaves a partial archive that looks complete.
 */

import { isName } from '../base/check-arguments.ts';
import { isDiskFull, isShortage, StorageError } from '../base/errors.ts';
import { KEPT_DIRECTORY, KEPT_FILE, segmentFileName, segmentNumbers } from '../io/file-names.ts';
import { sizeOf } from '../io/with-file.ts';
import type { FileSystem } from '../ports/file-system.ts';
import type { Segment } from './commit-log.ts';

/** The size limit for one name. An archive that is never fetched must not fill the disk. */
const MAX_BYTES = 1024 * 1024 * 1024;

interface Archive {
  /** The kept segments, oldest first. */
  readonly segments: readonly Segment[];
  /** The number of the newest segment ever kept. */
  readonly newest: number;
}

export class KeptSegments {
  readonly #fileSystem: FileSystem;
  readonly #maxBytes: number;
  /** The archives by name, loaded on first use. */
  #kept: Map<string, Archive> | undefined;
  /** Serialises changes. Never rejects. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(fileSystem: FileSystem, maxBytes: number = MAX_BYTES) {
    this.#fileSystem = fileSystem;
    this.#maxBytes = maxBytes;
  }

  /** True if the list of archives is loaded and empty. */
  get isEmpty(): boolean {
    return this.#kept?.size === 0;
  }

  /** Keeps every segment that the store removes from now on. Does nothing if the name is already registered. */
  begin(name: string): Promise<void> {
    return this.#next(async (kept) => {
      const fileSystem = this.#fileSystem;
      if (!kept.has(name)) {
        await fileSystem.createDirectory(KEPT_DIRECTORY);
        await fileSystem.syncDirectory('');
        if (await fileSystem.exists(pathOf(name))) await this.#clear(name);
        await fileSystem.createDirectory(pathOf(name));
        await fileSystem.syncDirectory(KEPT_DIRECTORY);
        // Register the archive now: its marker file may exist even if this call fails, and a marked directory must get every segment.
        kept.set(name, { segments: [], newest: 0 });
      }
      const whole = `${pathOf(name)}/${KEPT_FILE}`;
      if (!(await fileSystem.exists(whole))) await (await fileSystem.open(whole, 'create')).close();
      await fileSystem.syncDirectory(pathOf(name));
    });
  }

  /** Hard-links the `sealed` segments into the archive `name`, and returns all its segments. Throws `NOT_FOUND` without that archive. */
  of(name: string, sealed: () => readonly Segment[]): Promise<readonly Segment[]> {
    return this.#next(async (kept) => {
      for (const { number } of sealed()) await this.#keep(kept, name, number);
      const archive = kept.get(name);
      if (archive !== undefined) return archive.segments;
      throw new StorageError('NOT_FOUND', `the log is not kept for ${name}, or was deleted to free disk space`);
    });
  }

  /** Links a segment into every archive, then removes it from the log. */
  archiveAndRemove(number: number): Promise<void> {
    return this.#next(async (kept) => {
      for (const name of [...kept.keys()]) await this.#keep(kept, name, number);
      await this.#fileSystem.remove(segmentFileName(number));
    });
  }

  /** Removes segments from an archive after its consumer has copied them. */
  drop(name: string, files: readonly string[]): Promise<void> {
    return this.#next(async (kept) => {
      const archive = kept.get(name);
      for (const segment of archive?.segments ?? []) {
        if (!files.includes(segmentFileName(segment.number))) continue;
        await unlessMissing(this.#fileSystem.remove(`${pathOf(name)}/${segmentFileName(segment.number)}`));
        const { segments, newest } = kept.get(name) as Archive;
        kept.set(name, { segments: segments.filter((each) => each !== segment), newest });
      }
    });
  }

  /** Removes an archive. */
  end(name: string): Promise<void> {
    return this.#next((kept) => this.#end(kept, name));
  }

  /** Removes as many archives as possible. Returns true if that freed space. Never fails. */
  endAll(): Promise<boolean> {
    return this.#next(async (kept) => {
      let madeRoom = false;
      for (const [name, { segments }] of [...kept]) {
        try {
          await this.#end(kept, name);
          madeRoom ||= segments.length > 0;
        } catch {
          // Continue with the other archives.
        }
      }
      return madeRoom;
    }).catch(() => false);
  }

  #next<T>(work: (kept: Map<string, Archive>) => Promise<T>): Promise<T> {
    const outcome = this.#last.then(async () => work((this.#kept ??= await this.#read())));
    this.#last = outcome.catch(() => undefined);
    return outcome;
  }

  /**
   * Links a segment into an archive. A failure or the size limit deletes the whole archive, because the store must not
   * stall and an archive must have no gap.
   */
  async #keep(kept: Map<string, Archive>, name: string, number: number): Promise<void> {
    const archive = kept.get(name);
    if (archive === undefined || number <= archive.newest) return;
    try {
      const path = `${pathOf(name)}/${segmentFileName(number)}`;
      // Remove any file that an earlier, failed attempt left under this name, because the link would fail on it.
      await unlessMissing(this.#fileSystem.remove(path));
      await this.#fileSystem.link(segmentFileName(number), path);
      await this.#fileSystem.syncDirectory(pathOf(name));
      const segments = [...archive.segments, { number, bytes: await sizeOf(this.#fileSystem, path) }];
      if (segments.reduce((sum, { bytes }) => sum + bytes, 0) <= this.#maxBytes) {
        kept.set(name, { segments, newest: number });
        return;
      }
    } catch (error) {
      // If file descriptors ran out, rethrow and keep the archive: the segment stays in the log and is linked later.
      if (isShortage(error) && !isDiskFull(error)) throw error;
    }
    await this.#end(kept, name);
  }

  /** Ends an archive. If that fails, the archive may still look valid, so it keeps receiving segments until its marker file is gone. */
  async #end(kept: Map<string, Archive>, name: string): Promise<void> {
    if (!kept.has(name)) return;
    // Missing files are ignored: if another program has deleted the directory, the archive is already gone.
    await unlessMissing(this.#fileSystem.remove(`${pathOf(name)}/${KEPT_FILE}`));
    await unlessMissing(this.#fileSystem.syncDirectory(pathOf(name)));
    kept.delete(name);
    await unlessMissing(this.#clear(name));
  }

  /** Removes the files of an archive. If the directory has foreign files, they and the directory stay. */
  async #clear(name: string): Promise<void> {
    const files = await this.#fileSystem.list(pathOf(name));
    const own = [...segmentNumbers(files).map(segmentFileName), ...files.filter((file) => file === KEPT_FILE)];
    for (const file of own) await this.#fileSystem.remove(`${pathOf(name)}/${file}`);
    if (own.length === files.length) await this.#fileSystem.removeDirectory(pathOf(name));
  }

  /** Loads the archives from disk, and removes the remains of those whose removal a crash interrupted. */
  async #read(): Promise<Map<string, Archive>> {
    const kept = new Map<string, Archive>();
    if (!(await this.#fileSystem.exists(KEPT_DIRECTORY))) return kept;
    const inLog = new Set(await this.#fileSystem.list(''));
    for (const name of (await this.#namesIn(KEPT_DIRECTORY)).filter(isName)) {
      const files = await this.#namesIn(pathOf(name));
      if (!files.includes(KEPT_FILE)) {
        if (files.length === segmentNumbers(files).length) await this.#clear(name).catch(() => undefined);
        continue;
      }
      const numbers = segmentNumbers(files);
      // Count only the segments that are gone from the log. The others are linked again, because on a file system without hard links a
      // crash may have left a partial copy.
      const lastGone = numbers.findLastIndex((number) => !inLog.has(segmentFileName(number)));
      const segments: Segment[] = [];
      for (const number of numbers.slice(0, lastGone + 1)) {
        segments.push({ number, bytes: await sizeOf(this.#fileSystem, `${pathOf(name)}/${segmentFileName(number)}`) });
      }
      kept.set(name, { segments, newest: segments.at(-1)?.number ?? 0 });
    }
    return kept;
  }

  /**
   * Lists a directory; a foreign file gives an empty list. Other errors must propagate: the archives are then unknown,
   * and a segment removed meanwhile would be missing from them.
   */
  async #namesIn(directory: string): Promise<readonly string[]> {
    return (await unlessMissing(this.#fileSystem.list(directory))) ?? [];
  }
}

function pathOf(name: string): string {
  return `${KEPT_DIRECTORY}/${name}`;
}

/** Ignores `NOT_FOUND`, for files that are optional or may have been removed from outside. */
async function unlessMissing<T>(work: Promise<T>): Promise<T | undefined> {
  try {
    return await work;
  } catch (error) {
    if (!(error instanceof StorageError) || error.code !== 'NOT_FOUND') throw error;
    return undefined;
  }
}
