/** Reads one file of a run (an SSTable). It is immutable, and has its index and filters in the manifest. */

import { compareBytes, copyBytes } from '../base/bytes.ts';
import { CorruptionError } from '../base/errors.ts';
import { andThen, type MaybePromise } from '../base/maybe-promise.ts';
import { BlockFile } from '../block-file/block-file.ts';
import type { BlockCache } from '../cache/block-cache.ts';
import { ALL_KEYS, coversKey, endsAfter } from '../entries/key-ranges.ts';
import { type CursorStart, detached, type FoundEntry, type KeyRange } from '../entries/versioned-entry.ts';
import { FILE_HEADER_BYTES, FRAGMENT_VERSION } from '../io/file-header.ts';
import { MANIFEST_FILE } from '../io/file-names.ts';
import type { Pace } from '../io/pacer.ts';
import type { DiskReader, ReadFrom } from '../io/read-queue.ts';
import { checksumOfDescription, checksumOfPage } from '../manifest/manifest-checksum.ts';
import { referencedBytes } from '../manifest/run-outline.ts';
import type { RunDescription, RunPage } from '../ports/manifest.ts';
import type { RunFooter, RunLoss } from '../ports/run-damage.ts';
import type { StoragePorts } from '../ports/storage-ports.ts';
import { examineRun } from './describe-run.ts';
import type { EntriesBlock } from './entries-block.ts';
import { bytesOfRange } from './range-bytes.ts';
import { readRanges, type StoredRanges } from './ranges-block.ts';
import { RunBlocks } from './run-blocks.ts';
import { RunCursor } from './run-cursor.ts';
import { runFile, runFooterOf } from './run-footer.ts';
import { findLoss } from './run-loss.ts';
import type { OpenPage } from './run-pages.ts';
import { RunScanner } from './run-scanner.ts';
import { type SampledKey, sampleKeys } from './sample-keys.ts';

/** After this many consecutive lookups found their key, the Bloom filter saves nothing, so it is skipped until a lookup misses. */
const PASSES_BEFORE_SKIPPING = 1024;

export interface RunDependencies extends Pick<StoragePorts, 'fileSystem' | 'manifest' | 'codec'> {
  readonly cache: BlockCache;
}

export class SortedRun {
  readonly description: RunDescription;
  /** The file's range tombstones, sorted and disjoint. They delete entries of older runs only. */
  readonly ranges: readonly KeyRange[];
  /** The key range that this file covers: all keys for a whole run, and a part of them for a fragment. */
  readonly window: KeyRange;
  readonly #use: RunDependencies;
  readonly #file: BlockFile;
  readonly #blocks: RunBlocks;
  /**
   * Counts the filter's positive answers since a lookup last found no key. If every lookup finds its key here, as in a store with one
   * run, the filter saves no read and only costs a CPU cache miss.
   */
  #passes = 0;

  private constructor(
    use: RunDependencies,
    description: RunDescription,
    { ranges, window }: StoredRanges,
    file: BlockFile,
    keys: readonly Uint8Array[] | undefined,
  ) {
    this.#use = use;
    this.description = description;
    this.ranges = ranges;
    this.window = window ?? ALL_KEYS;
    this.#file = file;
    this.#blocks = new RunBlocks(description, file, use.manifest, use.codec, use.cache, keys);
  }

  /**
   * Opens the file of a run and checks that it matches the description. Blocks and pages are checked as they are read.
   * The manifest must stay open. Pass `pages` for a run that is not in the manifest yet; it must be there before the
   * first lookup.
   */
  static async open(use: RunDependencies, description: RunDescription, pages?: readonly RunPage[]): Promise<SortedRun> {
    const file = await BlockFile.open(use.fileSystem, runFile(description.number), description);
    try {
      const keys = pages?.map(({ firstKey }) => firstKey) ?? (await use.manifest.loadPageKeys?.(description.number));
      return new SortedRun(use, description, await readRanges(file, use.codec), file, keys);
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /** The memory that this open file takes, without its pages and blocks in the cache. */
  get bytes(): number {
    return this.#blocks.bytes;
  }

  /**
   * Returns the entry with this key, even a tombstone, or `undefined`. Ignores range tombstones. A synchronous result
   * has the given key, and its meta and value point into the cache. A promise resolves to a copy.
   */
  find(key: Uint8Array, hash: number, from: 'disk'): FoundEntry | undefined;
  find(key: Uint8Array, hash: number, from: ReadFrom): MaybePromise<FoundEntry | undefined>;
  find(key: Uint8Array, hash: number, from: ReadFrom): MaybePromise<FoundEntry | undefined> {
    const number = this.#blocks.pageHolding(key);
    if (number < 0) return undefined;
    const page = this.#blocks.page(number, from);
    if (page instanceof Promise) return this.#findInLoadedPage(page, copyBytes(key), hash, from);
    return this.#findInPage(page, key, hash, from);
  }

  /** True if a range tombstone of this run deletes older entries of this key. */
  deletedByRange(key: Uint8Array): boolean {
    return this.ranges.length > 0 && coversKey(this.ranges, key);
  }

  /**
   * Estimates the bytes on disk of a key range, with its values in value files. Without such values it reads no block, and
   * is exact to a block.
   */
  approximateBytes(range: KeyRange, source: ReadFrom): MaybePromise<number> {
    const { references, smallestKey, largestKey } = this.description;
    const { entriesBytes } = this.#blocks;
    if (entriesBytes === 0) return 0;
    if (references.length === 0) return this.entriesBytesIn(range, false, source);
    const allValueBytes = referencedBytes(this.description);
    const hasAll =
      compareBytes(range.from, smallestKey) <= 0 && (range.to === undefined || endsAfter(range.to, largestKey));
    if (hasAll) return entriesBytes + allValueBytes;
    return andThen(bytesOfRange(this.#blocks, range, source), ({ runBytes, valueBytes }) => {
      return Math.round(runBytes + Math.min(valueBytes, allValueBytes));
    });
  }

  /** Estimates the bytes that a key range has in this file. With `byEntry` it reads the blocks at both ends. */
  entriesBytesIn({ from, to }: KeyRange, byEntry: boolean, source: ReadFrom): MaybePromise<number> {
    const { smallestKey, largestKey } = this.description;
    const before = (key: Uint8Array): MaybePromise<number> => this.#blocks.bytesBefore(key, byEntry, source);
    const endsBehind = to === undefined || (largestKey !== undefined && compareBytes(to, largestKey) > 0);
    return andThen(compareBytes(from, smallestKey) <= 0 ? 0 : before(from), (start) =>
      andThen(endsBehind ? this.#blocks.entriesBytes : before(to), (end) => Math.max(0, end - start)),
    );
  }

  /** Returns the position of the first block that can have this key or a greater one. */
  async positionOf(key: Uint8Array, reader: DiskReader): Promise<number> {
    if (compareBytes(key, this.description.smallestKey) <= 0) return FILE_HEADER_BYTES;
    return FILE_HEADER_BYTES + (await this.#blocks.bytesBefore(key, false, reader));
  }

  /** The blocks of this file, exposed for `sampleByBytes`, which reads across the files of a run. */
  get blocks(): RunBlocks {
    return this.#blocks;
  }

  /** Samples `count` keys from all parts of this file, which must have entries. */
  sampleKeys(count: number, reader: DiskReader): AsyncIterable<SampledKey> {
    return sampleKeys(this.#blocks, count, reader);
  }

  cursor(start: CursorStart): RunCursor {
    return new RunCursor(this.#blocks, start);
  }

  /**
   * Reads the whole file, limited by `pace`, and compares it with the manifest. Throws a `CorruptionError` on damage.
   */
  async verify(pace?: Pace): Promise<void> {
    const checksums: number[] = [];
    const scanner = await RunScanner.over(this.#file, this.#use.codec, pace);
    const found = await examineRun(scanner, (page) => checksums.push(this.#checksumOf(page, checksums.length)), pace);
    const pages = checksums.length;
    const { manifest } = this.#use;
    const { number: run } = this.description;
    for (let number = 0; number < Math.min(pages, this.#blocks.pages); number++) {
      const page = await (manifest.loadPage?.(run, number) ?? manifest.page(run, number));
      if (this.#checksumOf(page, number) !== checksums[number]) this.#mismatch(`another page ${number}`);
    }
    if (pages !== this.#blocks.pages) this.#mismatch(`${this.#blocks.pages} pages instead of ${pages}`);
    if (checksumOfDescription(found) !== checksumOfDescription(this.description)) this.#mismatch('another description');
  }

  /** Reads the whole file, limited by `pace`. Returns the damaged part, or `undefined` if the run is intact. */
  async loss(pace: Pace): Promise<RunLoss | undefined> {
    const { number, largestKey } = this.description;
    return findLoss({ number, largestKey, blocks: this.#blocks, file: this.#file, codec: this.#use.codec }, pace);
  }

  get file(): BlockFile {
    return this.#file;
  }

  /** True if this file was written as one of several parts of a run. */
  get isFragment(): boolean {
    return this.#file.version === FRAGMENT_VERSION;
  }

  /** The number of this file's index pages in the manifest. */
  get pages(): number {
    return this.#blocks.pages;
  }

  /** The footer that was read when the file was opened. Later damage on disk does not change it. */
  get footer(): RunFooter {
    return runFooterOf(this.#file);
  }

  /** Scans the entries on disk, bypassing the cache and limited by `pace`. */
  scanner(pace: Pace): RunScanner {
    return new RunScanner(this.#file, this.ranges, this.#use.codec, { pace });
  }

  /** Closes the file. The run and its cursors must not be used afterwards. */
  async close(): Promise<void> {
    this.#blocks.clear();
    await this.#file.close();
  }

  async #findInLoadedPage(
    page: Promise<OpenPage>,
    key: Uint8Array,
    hash: number,
    from: ReadFrom,
  ): Promise<FoundEntry | undefined> {
    return detached(this.#findInPage(await page, key, hash, from));
  }

  #findInPage(page: OpenPage, key: Uint8Array, hash: number, from: ReadFrom): MaybePromise<FoundEntry | undefined> {
    if (this.#passes < PASSES_BEFORE_SKIPPING) {
      if (!page.filter.mayContain(hash)) {
        this.#passes = 0;
        return undefined;
      }
      this.#passes++;
    }
    const number = page.index.blockFor(key);
    const block = this.#blocks.block(page.index, number, from);
    if (block !== undefined) return this.#findInBlock(block, key, hash);
    return this.#findInLoadedBlock(page, number, copyBytes(key), hash, from as DiskReader);
  }

  #findInLoadedBlock(
    { index }: OpenPage,
    number: number,
    key: Uint8Array,
    hash: number,
    reader: DiskReader,
  ): Promise<FoundEntry | undefined> {
    return this.#blocks.loadBlock(index, number, reader, (block) => detached(this.#findInBlock(block, key, hash)));
  }

  #findInBlock(block: EntriesBlock, key: Uint8Array, hash: number): FoundEntry | undefined {
    const index = block.find(key, hash);
    if (index >= 0) return block.foundAt(index, key);
    this.#passes = 0;
    return undefined;
  }

  #checksumOf(page: RunPage, number: number): number {
    return checksumOfPage(this.description.number, number, page);
  }

  #mismatch(what: string): never {
    throw new CorruptionError(MANIFEST_FILE, 0, `it has ${what} than the file of run ${this.description.number} says`);
  }
}
