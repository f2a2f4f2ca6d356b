/**
 * Verifies the checksums of a store in short steps, so that a pass may take days. Between two steps it holds no file,
 * which would keep compactions from freeing space.
 *
 * A pass reads the log, and then the runs and value files from the highest number to the lowest. So it ends although
 * new files appear, and two numbers say how far it has come.
 */

import { checkedNumber } from '../base/check-arguments.ts';
import { CorruptionError, isDamage, StorageError } from '../base/errors.ts';
import type { BlockFile, BlockFileName } from '../block-file/block-file.ts';
import { BlockWalk } from '../block-file/block-walk.ts';
import type { Segment } from '../commit-log/commit-log.ts';
import { type ReadableFile, readSegment } from '../commit-log/segment-reader.ts';
import { FILE_HEADER_BYTES } from '../io/file-header.ts';
import { runNumbers, segmentFileName, valueFileNumbers } from '../io/file-names.ts';
import type { DiskReader } from '../io/read-queue.ts';
import { withFile } from '../io/with-file.ts';
import type { StorageFile } from '../ports/file-system.ts';
import type { StoragePorts } from '../ports/storage-ports.ts';
import { runFile } from '../sorted-run/run-footer.ts';
import { SortedRun } from '../sorted-run/sorted-run.ts';
import type { StoreFile } from '../store/live-files.ts';
import { valueFile } from '../value-file/value-file.ts';
import type { VerifyDependencies } from './verify.ts';

/** Where a pass continues. It stays valid when the store is opened again. */
export interface ScrubPosition {
  /** The number of a run or value file. If that file is gone, the pass continues with the next lower one. */
  readonly file: number;
  /** The offset of the next block; 0 at the start of the file. After a run's last block, each further offset stands for one index page. */
  readonly offset: number;
}

export interface ScrubStep {
  /** `undefined` if the pass is complete. */
  readonly next: ScrubPosition | undefined;
  /** The bytes that this step has read. */
  readonly bytes: number;
  /** The first damage of each damaged file. The pass skips the rest of such a file. */
  readonly damage: readonly CorruptionError[];
}

interface ScrubbedFile {
  readonly name: BlockFileName;
  readonly blocks: BlockFile;
  /** The number of index pages that the manifest holds for this file. 0 for a value file. */
  readonly pages: number;
}

/** The size of one step: a little less than a `BlockWalk` reads ahead, so that most steps need only one read. */
const STEP_BYTES = 480 * 1024;

export class Scrub {
  readonly #use: VerifyDependencies & Pick<StoragePorts, 'manifest'>;
  readonly #reader: DiskReader;

  constructor(use: VerifyDependencies & Pick<StoragePorts, 'manifest'>, reader: DiskReader) {
    this.#use = use;
    this.#reader = reader;
  }

  /** Verifies about half a megabyte, or the whole log, with reads of low priority. @param from default: a new pass */
  async step(from?: ScrubPosition): Promise<ScrubStep> {
    const { assertOpen, store, underWay } = this.#use;
    assertOpen();
    checkPosition(from);
    if (from === undefined) return underWay.during(() => this.#verifyLog());
    return underWay.during(() => store.current.heldDuring(this.#verifyPart(from)));
  }

  /** The size of the files that a pass has not read yet. @param from default: a new pass */
  bytesLeft(from?: ScrubPosition): number {
    const { log, store } = this.#use;
    checkPosition(from);
    if (from === undefined) return log.bytes + store.files.bytes;
    const file = store.files.get(from.file)?.description;
    return store.files.bytesBelow(from.file) + (file === undefined ? 0 : Math.max(0, file.bytes - from.offset));
  }

  /** True if the store still uses this file. @param path as `CorruptionError.file` names it */
  has(path: string): boolean {
    if (typeof path !== 'string') return false;
    const [number = 0] = [...runNumbers([path]), ...valueFileNumbers([path])];
    const live = this.#use.store.files.get(number);
    return this.isInLog(path) || (live !== undefined && scrubbedFileOf(live).name.path === path);
  }

  /** True if this file is a segment of the log. A flush can replace a damaged segment, because its entries are in memory too. */
  isInLog(path: string): boolean {
    return this.#use.log.all.some(({ number }) => segmentFileName(number) === path);
  }

  async #verifyLog(): Promise<ScrubStep> {
    const { log } = this.#use;
    const { bytes, all } = log;
    const damage: CorruptionError[] = [];
    for (const segment of all) {
      const path = segmentFileName(segment.number);
      const found = await tryTwice(path, () => this.#verifySegment(segment));
      // A flush may have removed the segment meanwhile, so report damage only if the segment is still in the log.
      if (found instanceof CorruptionError && this.isInLog(path)) damage.push(found);
    }
    return { next: this.#startBelow(Infinity), bytes, damage };
  }

  #verifySegment({ number, bytes }: Segment): Promise<void> {
    return withFile(this.#use.fileSystem, segmentFileName(number), 'read', async (file) => {
      const end = await readSegment(queuedPrefix(file, bytes, this.#reader), number, () => undefined);
      const intact = end.kind === 'complete' ? end.bytes : end.position;
      if (intact >= bytes) return;
      throw new CorruptionError(
        file.path,
        intact,
        end.kind === 'broken' ? end.what : 'the end of the log segment is missing',
      );
    });
  }

  /** Returns the start of the file with the highest number below this one. */
  #startBelow(number: number): ScrubPosition | undefined {
    const file = this.#use.store.files.numberBelow(number);
    return file === undefined ? undefined : { file, offset: 0 };
  }

  async #verifyPart(from: ScrubPosition): Promise<ScrubStep> {
    const live = this.#use.store.files.get(from.file);
    const nextFile = this.#startBelow(from.file);
    if (live === undefined) return { next: nextFile, bytes: 0, damage: [] };
    const file = scrubbedFileOf(live);
    const { name, blocks, pages } = file;
    const part = await tryTwice(name.path, () =>
      from.offset < blocks.end ? this.#verifyBlocks(file, from.offset) : this.#verifyPage(file, from.offset),
    );
    if (part instanceof CorruptionError) return { next: nextFile, bytes: 0, damage: [part] };
    const next = part.offset < blocks.end + pages ? { file: from.file, offset: part.offset } : nextFile;
    return { next, bytes: part.bytes, damage: [] };
  }

  async #verifyBlocks({ name, blocks }: ScrubbedFile, offset: number): Promise<Part> {
    if (offset === 0) {
      // Check that the file still exists, because an open file stays readable after somebody has deleted it.
      if (!(await this.#use.fileSystem.exists(name.path))) throw new CorruptionError(name.path, 0, 'it is missing');
      await blocks.checkEnds(name);
    }
    const walk = new BlockWalk(blocks, { start: Math.max(offset, FILE_HEADER_BYTES), reader: this.#reader });
    while (walk.position - offset < STEP_BYTES && (await walk.next()) !== undefined);
    return { offset: walk.position, bytes: walk.position - offset };
  }

  /** Verifies one index page. Damage is reported for the run and not for the manifest, because rewriting the run replaces the page. */
  async #verifyPage({ name, blocks }: ScrubbedFile, offset: number): Promise<Part> {
    const { manifest } = this.#use;
    const number = offset - blocks.end;
    try {
      const { index, filter } = await (manifest.loadPage?.(name.number, number) ?? manifest.page(name.number, number));
      return { offset: offset + 1, bytes: index.length + filter.length };
    } catch (cause) {
      if (!isDamage(cause)) throw cause;
      throw new CorruptionError(name.path, 0, `page ${number} of its index in the manifest cannot be read`, { cause });
    }
  }
}

/** A verified part of a file: the offset after it, and its size. */
interface Part {
  readonly offset: number;
  readonly bytes: number;
}

function scrubbedFileOf(live: StoreFile): ScrubbedFile {
  const { file: blocks } = live;
  if (live instanceof SortedRun) return { name: runFile(blocks.number), blocks, pages: live.pages };
  return { name: valueFile(blocks.number), blocks, pages: 0 };
}

/** Retries a failed read once, and returns a `CorruptionError` only if the retry fails too, because a read error may be transient. */
async function tryTwice<T>(path: string, read: () => Promise<T>): Promise<T | CorruptionError> {
  const attempt = (): Promise<T | CorruptionError> =>
    read().catch((error: unknown) => {
      if (error instanceof CorruptionError) return error;
      if (!(error instanceof StorageError) || (error.code !== 'IO_ERROR' && error.code !== 'NOT_FOUND')) throw error;
      return new CorruptionError(path, 0, 'it cannot be read', { cause: error });
    });
  const first = await attempt();
  return first instanceof CorruptionError ? attempt() : first;
}

/** The first `bytes` of a file, read through the queue. The log may append to the file meanwhile. */
function queuedPrefix(file: StorageFile, bytes: number, reader: DiskReader): ReadableFile {
  return {
    size: async () => Math.min(bytes, await file.size()),
    read: (position, length, memory) => reader.read(file, position, length, memory),
  };
}

function checkPosition(position: ScrubPosition | undefined): void {
  if (position === undefined) return;
  checkedNumber('the file of a position', position?.file);
  checkedNumber('the offset of a position', position.offset);
}
