/**
 * Segments that stay for whoever asked for the log: under second names in `kept/<name>`, one directory for each who asked.
 * They are given before the first name goes, so that no segment is missing between two that are there.
 *
 * A directory counts while it has the file {@link KEPT_FILE}. That comes last and goes first: of a log that is given up,
 * nothing is taken for the whole, whenever a crash comes.
 */

import { isName } from '../base/check-arguments.ts';
import { isDiskFull, isShortage, StorageError } from '../base/errors.ts';
import { KEPT_DIRECTORY, KEPT_FILE, segmentFileName, segmentNumbers } from '../io/file-names.ts';
import { sizeOf } from '../io/with-file.ts';
import type { FileSystem } from '../ports/file-system.ts';
import type { Segment } from './commit-log.ts';

/** The most that is kept for one name: a log that nobody fetches must not fill the disk. */
const MOST_BYTES = 1024 * 1024 * 1024;

interface Keeping {
  /** Oldest first. */
  readonly segments: readonly Segment[];
  /** Number of the newest one that there ever was. */
  readonly newest: number;
}

export class KeptSegments {
  readonly #fileSystem: FileSystem;
  readonly #mostBytes: number;
  /** By name; `undefined` until it is needed. */
  #kept: Map<string, Keeping> | undefined;
  /** One change at a time. Never rejects. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(fileSystem: FileSystem, mostBytes: number = MOST_BYTES) {
    this.#fileSystem = fileSystem;
    this.#mostBytes = mostBytes;
  }

  /** Whether it is known that nothing is kept for anybody. */
  get isEmpty(): boolean {
    return this.#kept?.size === 0;
  }

  /** Keeps every segment that the store lets go of from now on. Changes nothing if the name has that already. */
  begin(name: string): Promise<void> {
    return this.#next(async (kept) => {
      const fileSystem = this.#fileSystem;
      if (!kept.has(name)) {
        await fileSystem.createDirectory(KEPT_DIRECTORY);
        await fileSystem.syncDirectory('');
        if (await fileSystem.exists(pathOf(name))) await this.#clear(name);
        await fileSystem.createDirectory(pathOf(name));
        await fileSystem.syncDirectory(KEPT_DIRECTORY);
        // From here on the directory may count, even if this fails: then it must have all segments too.
        kept.set(name, { segments: [], newest: 0 });
      }
      const whole = `${pathOf(name)}/${KEPT_FILE}`;
      if (!(await fileSystem.exists(whole))) await (await fileSystem.open(whole, 'create')).close();
      await fileSystem.syncDirectory(pathOf(name));
    });
  }

  /** Those that are kept for a name, with the `sealed` ones that the store still has. `NOT_FOUND`: none are. */
  of(name: string, sealed: () => readonly Segment[]): Promise<readonly Segment[]> {
    return this.#next(async (kept) => {
      for (const { number } of sealed()) await this.#keep(kept, name, number);
      const keeping = kept.get(name);
      if (keeping !== undefined) return keeping.segments;
      throw new StorageError('NOT_FOUND', `the log is not kept for ${name}, or was given up to make room`);
    });
  }

  /** Removes a segment that the store no longer needs, once all who asked for it have it. */
  letGo(number: number): Promise<void> {
    return this.#next(async (kept) => {
      for (const name of [...kept.keys()]) await this.#keep(kept, name, number);
      await this.#fileSystem.remove(segmentFileName(number));
    });
  }

  /** Lets segments go that are kept for a name: it has them elsewhere. */
  drop(name: string, files: readonly string[]): Promise<void> {
    return this.#next(async (kept) => {
      const keeping = kept.get(name);
      for (const segment of keeping?.segments ?? []) {
        if (!files.includes(segmentFileName(segment.number))) continue;
        await unlessMissing(this.#fileSystem.remove(`${pathOf(name)}/${segmentFileName(segment.number)}`));
        const { segments, newest } = kept.get(name) as Keeping;
        kept.set(name, { segments: segments.filter((each) => each !== segment), newest });
      }
    });
  }

  /** Keeps nothing for a name any more. */
  end(name: string): Promise<void> {
    return this.#next((kept) => this.#end(kept, name));
  }

  /** Keeps nothing for anybody any more, as far as it can be given up; returns whether that made room. Never fails. */
  endAll(): Promise<boolean> {
    return this.#next(async (kept) => {
      let madeRoom = false;
      for (const [name, { segments }] of [...kept]) {
        try {
          await this.#end(kept, name);
          madeRoom ||= segments.length > 0;
        } catch {
          // Those of other names may still go.
        }
      }
      return madeRoom;
    }).catch(() => false);
  }

  #next<T>(work: (kept: Map<string, Keeping>) => Promise<T>): Promise<T> {
    const outcome = this.#last.then(async () => work((this.#kept ??= await this.#read())));
    this.#last = outcome.catch(() => undefined);
    return outcome;
  }

  /** What cannot be kept, or is too much, ends the keeping: the store must not stop for it, and a gap would be worse. */
  async #keep(kept: Map<string, Keeping>, name: string, number: number): Promise<void> {
    const keeping = kept.get(name);
    if (keeping === undefined || number <= keeping.newest) return;
    try {
      const path = `${pathOf(name)}/${segmentFileName(number)}`;
      // An attempt that failed may have left it.
      await unlessMissing(this.#fileSystem.remove(path));
      await this.#fileSystem.link(segmentFileName(number), path);
      await this.#fileSystem.syncDirectory(pathOf(name));
      const segments = [...keeping.segments, { number, bytes: await sizeOf(this.#fileSystem, path) }];
      if (segments.reduce((sum, { bytes }) => sum + bytes, 0) <= this.#mostBytes) {
        kept.set(name, { segments, newest: number });
        return;
      }
    } catch (error) {
      // Without a descriptor the segment stays in the log, and is kept later.
      if (isShortage(error) && !isDiskFull(error)) throw error;
    }
    await this.#end(kept, name);
  }

  /** Where it fails, the directory may still count: until it does not, no segment goes without being kept. */
  async #end(kept: Map<string, Keeping>, name: string): Promise<void> {
    if (!kept.has(name)) return;
    // If somebody removed the directory, that ends it too.
    await unlessMissing(this.#fileSystem.remove(`${pathOf(name)}/${KEPT_FILE}`));
    await unlessMissing(this.#fileSystem.syncDirectory(pathOf(name)));
    kept.delete(name);
    await unlessMissing(this.#clear(name));
  }

  /** Files of others stay, and the directory with them. */
  async #clear(name: string): Promise<void> {
    const files = await this.#fileSystem.list(pathOf(name));
    const own = [...segmentNumbers(files).map(segmentFileName), ...files.filter((file) => file === KEPT_FILE)];
    for (const file of own) await this.#fileSystem.remove(`${pathOf(name)}/${file}`);
    if (own.length === files.length) await this.#fileSystem.removeDirectory(pathOf(name));
  }

  /** What there is on the disk; what a crash left of a log that was given up goes. */
  async #read(): Promise<Map<string, Keeping>> {
    const kept = new Map<string, Keeping>();
    if (!(await this.#fileSystem.exists(KEPT_DIRECTORY))) return kept;
    const inLog = await this.#fileSystem.list('');
    for (const name of (await this.#namesIn(KEPT_DIRECTORY)).filter(isName)) {
      const files = await this.#namesIn(pathOf(name));
      if (!files.includes(KEPT_FILE)) {
        if (files.length === segmentNumbers(files).length) await this.#clear(name).catch(() => undefined);
        continue;
      }
      const numbers = segmentNumbers(files);
      // Those behind it are kept anew from the log: where there are no links, a crash may have left a part of a copy.
      const lastGone = numbers.findLastIndex((number) => !inLog.includes(segmentFileName(number)));
      const segments: Segment[] = [];
      for (const number of numbers.slice(0, lastGone + 1)) {
        segments.push({ number, bytes: await sizeOf(this.#fileSystem, `${pathOf(name)}/${segmentFileName(number)}`) });
      }
      kept.set(name, { segments, newest: segments.at(-1)?.number ?? 0 });
    }
    return kept;
  }

  /**
   * None in what is no directory, as others may have put there. Where it fails, it is unknown what is kept, and segments that
   * went then would be missing from it.
   */
  async #namesIn(directory: string): Promise<readonly string[]> {
    return (await unlessMissing(this.#fileSystem.list(directory))) ?? [];
  }
}

function pathOf(name: string): string {
  return `${KEPT_DIRECTORY}/${name}`;
}

/** For work on what need not be there, or may have been removed by others. */
async function unlessMissing<T>(work: Promise<T>): Promise<T | undefined> {
  try {
    return await work;
  } catch (error) {
    if (!(error instanceof StorageError) || error.code !== 'NOT_FOUND') throw error;
    return undefined;
  }
}
