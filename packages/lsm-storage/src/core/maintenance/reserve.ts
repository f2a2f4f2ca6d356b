/**
 * A ballast file that reserves disk space, so that a full disk still allows the work that frees space: deletions,
 * flushes, compactions and opening the store. Its size is a share of the store, up to what this work needs. Small
 * stores have none.
 *
 * From its release until it is refilled, other writes are refused, because they would use up the released space.
 */

import { equalBytes } from '../base/bytes.ts';
import { isDiskFull } from '../base/errors.ts';
import type { CommitLog } from '../commit-log/commit-log.ts';
import { KeptSegments } from '../commit-log/kept-segments.ts';
import { minWorkingBytesOf, storeBytesOf, type StoreFiles } from '../compaction/working-space.ts';
import { EARLIER_RESERVE_FILE, RESERVE_FILE } from '../io/file-names.ts';
import { sizeOf, withFile } from '../io/with-file.ts';
import type { ResolvedOptions } from '../options/options.ts';
import type { FileSystem, StorageFile } from '../ports/file-system.ts';

const MIB = 1024 * 1024;
/** Smaller stores have no reserve, because a deletion could not free much. */
const MIN_STORE_BYTES = 4 * MIB;
/** The minimum size of the reserve: enough for a new log segment and the pages of a manifest edit. */
const MIN_BYTES = MIB / 2;
/**
 * The reserve takes this larger share of the store's size until it can hold a memtable. Without room for a flush, the log
 * cannot shrink and no deletion frees space.
 */
const FIRST_SHARE = 1 / 4;
const SHARE = 1 / 16;
/** The reserve shrinks only when it is too large by this factor. */
const SLACK = 2;

export interface ReserveDependencies {
  readonly fileSystem: FileSystem;
  readonly store: StoreFiles;
  readonly log: Pick<CommitLog, 'bytes'>;
  readonly memtableBytes: number;
}

export class Reserve {
  readonly #use: ReserveDependencies;
  #bytes: number;
  /** The size to which the file must grow again before ordinary writes are accepted, or 0 if the reserve is not released. */
  #missing: number;
  /** Serialises changes of the file. Never rejects. */
  #last: Promise<unknown> = Promise.resolve();

  /** `isReleased` is true if the disk was so full that files had to be removed to open the store. */
  constructor(dependencies: ReserveDependencies, bytes: number, isReleased: boolean) {
    this.#use = dependencies;
    this.#bytes = bytes;
    this.#missing = isReleased ? this.#wanted() : 0;
  }

  /**
   * Opens a store. If the disk is full, removes the reserve and the kept logs, and tries again. A read-only open never
   * removes them.
   */
  static async opening<T extends Pick<ReserveDependencies, 'store' | 'log'>>(
    fileSystem: FileSystem,
    { memtableBytes, readOnly }: Pick<ResolvedOptions, 'memtableBytes' | 'readOnly'>,
    open: () => Promise<T>,
  ): Promise<{ readonly opened: T; readonly reserve: Reserve }> {
    // The rename may fail if an application has a directory of the earlier name. That directory is left alone.
    if (!readOnly) await renameEarlier(fileSystem).catch(() => undefined);
    const bytes = (await fileSystem.exists(RESERVE_FILE)) ? await sizeOf(fileSystem, RESERVE_FILE) : 0;
    try {
      const opened = await open();
      return { opened, reserve: new Reserve({ ...opened, fileSystem, memtableBytes }, bytes, false) };
    } catch (error) {
      if (readOnly || !isDiskFull(error)) throw error;
      const madeRoom = await new KeptSegments(fileSystem).endAll();
      if (bytes > 0) await fileSystem.remove(RESERVE_FILE);
      else if (!madeRoom) throw error;
      const opened = await open();
      return { opened, reserve: new Reserve({ ...opened, fileSystem, memtableBytes }, 0, true) };
    }
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** True from the release of the reserve until it is refilled. Meanwhile only writes that free space are accepted. */
  get isReleased(): boolean {
    return this.#missing > 0;
  }

  /** Removes the file to free its space. Returns false if there was none. */
  release(): Promise<boolean> {
    return this.#next(async () => {
      if (this.#bytes === 0) return false;
      this.#missing = Math.max(this.#missing, this.#bytes);
      this.#bytes = 0;
      await this.#use.fileSystem.remove(RESERVE_FILE);
      return true;
    });
  }

  /** Resizes the reserve to fit the store, as far as space allows. Never fails. */
  async keepUp(): Promise<void> {
    await this.#next(() => this.#resize()).catch(() => undefined);
  }

  /** Resolves when no change of the file is pending. */
  async idle(): Promise<void> {
    await this.#last;
  }

  #next<T>(work: () => Promise<T>): Promise<T> {
    const outcome = this.#last.then(work);
    this.#last = outcome.catch(() => undefined);
    return outcome;
  }

  #wanted(): number {
    const { store, log, memtableBytes } = this.#use;
    const bytes = storeBytesOf(store) + log.bytes;
    if (bytes < MIN_STORE_BYTES) return 0;
    const first = Math.min(bytes * FIRST_SHARE, memtableBytes);
    return Math.floor(Math.max(MIN_BYTES, first, Math.min(bytes * SHARE, minWorkingBytesOf(store, memtableBytes))));
  }

  async #resize(): Promise<void> {
    const wanted = this.#wanted();
    this.#missing = Math.min(this.#missing, wanted);
    if (this.#bytes > SLACK * wanted) await this.#shrink(wanted);
    else if (this.#bytes < wanted) await this.#grow(wanted);
    if (this.#bytes >= this.#missing) this.#missing = 0;
  }

  async #shrink(bytes: number): Promise<void> {
    if (bytes === 0) await this.#use.fileSystem.remove(RESERVE_FILE);
    else await this.#withFile((file) => file.truncate(bytes));
    this.#bytes = bytes;
  }

  /** Grows the file. Partial growth is kept after a failure, so that a disk that stays full is not filled and freed repeatedly. */
  async #grow(bytes: number): Promise<void> {
    await this.#withFile(async (file) => {
      while (this.#bytes < bytes) {
        const chunk = filling().subarray(0, bytes - this.#bytes);
        await file.write(this.#bytes, [chunk]);
        this.#bytes += chunk.length;
      }
    });
  }

  async #withFile(work: (file: StorageFile) => Promise<void>): Promise<void> {
    const { fileSystem } = this.#use;
    await withFile(fileSystem, RESERVE_FILE, (await fileSystem.exists(RESERVE_FILE)) ? 'modify' : 'create', work);
  }
}

/** Gives the reserve of an earlier version its new name. Its first bytes distinguish it from a file of an application. */
async function renameEarlier(fileSystem: FileSystem): Promise<void> {
  if (!(await fileSystem.exists(EARLIER_RESERVE_FILE))) return;
  const beginning = incompressible(64);
  const found = await withFile(fileSystem, EARLIER_RESERVE_FILE, 'read', (file) => file.read(0, beginning.length));
  if (equalBytes(found, beginning)) await fileSystem.rename(EARLIER_RESERVE_FILE, RESERVE_FILE);
}

let filled: Uint8Array | undefined;

/** Returns bytes that a compressing file system cannot shrink. */
function filling(): Uint8Array {
  return (filled ??= incompressible(MIB / 4));
}

function incompressible(bytes: number): Uint8Array {
  const words = new Uint32Array(bytes / Uint32Array.BYTES_PER_ELEMENT);
  let state = 1;
  // Marsaglia's xorshift.
  for (let i = 0; i < words.length; i++) {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    words[i] = state;
  }
  return new Uint8Array(words.buffer);
}
