/** Provides the index pages and blocks of one run to lookups and cursors, from the cache, the manifest or the file. */

import { equalBytes, viewOf } from '../base/bytes.ts';
import { andThen, type MaybePromise } from '../base/maybe-promise.ts';
import { Scratch } from '../base/scratch.ts';
import type { BlockFile } from '../block-file/block-file.ts';
import {
  BLOCK_HEADER_BYTES,
  isPlain,
  openBlockInto,
  rawLengthOf,
  storedBytesOf,
  wholeBytes,
} from '../block-file/block.ts';
import type { BlockCache, CacheSpace, Note } from '../cache/block-cache.ts';
import type { BlockMemory } from '../cache/block-memory.ts';
import type { BlockPointer, StoredBytes } from '../entries/versioned-entry.ts';
import { FILE_HEADER_BYTES } from '../io/file-header.ts';
import { MANIFEST_FILE } from '../io/file-names.ts';
import { ReadAhead } from '../io/read-ahead.ts';
import type { DiskReader, ReadFrom } from '../io/read-queue.ts';
import type { Codec } from '../ports/codec.ts';
import type { Manifest, RunDescription, RunPage } from '../ports/manifest.ts';
import { BlockBuffers } from './block-buffers.ts';
import type { BlockIndex } from './block-index.ts';
import { EntriesBlock, OVERHEAD_BYTES } from './entries-block.ts';
import { KeySearch } from './key-search.ts';
import { runFooterOf } from './run-footer.ts';
import { OpenPage } from './run-pages.ts';

/** The bytes of memory that one `Note` (a shortcut to a cache slot) takes. */
const NOTE_BYTES = 8;

/** The bytes of memory that a `Uint8Array` object takes in addition to its contents. */
const VIEW_BYTES = 96;

/**
 * A cached block is either decoded (decompressed and parsed) or compressed. Compressed blocks take less memory, so more of them fit,
 * and decompressing one for each lookup is still far faster than reading and checking it.
 */
type CachedBlock = EntriesBlock | Uint8Array;

/**
 * Every n-th lookup that decompresses a cached block also caches the decoded form. Blocks that are read often are the likeliest to be
 * hit.
 */
const OPENINGS_TO_STAY = 256;

/** Scratch buffers for a block that is needed only within one call: `stored` for its bytes on disk, `opened` for the decoded bytes. */
const stored = new Scratch();
const opened = new Scratch();
/** The block that was last decoded into `opened`, kept so that a second lookup in the same block need not decode it again. */
let last: EntriesBlock | undefined;
/** The cache space and position that identify the block in `last`. */
let lastSpace: CacheSpace<CachedBlock> | undefined;
let lastPosition = 0;

/** The size of a cursor's first read. Reading this much at once is cheaper than a second read. */
const FIRST_READ_AHEAD_BYTES = 8 * 1024;
/** The most bytes that a cursor reads at once. */
const MAX_READ_AHEAD_BYTES = 256 * 1024;

export class RunBlocks {
  readonly pages: number;
  readonly #file: BlockFile;
  readonly #manifest: Manifest;
  readonly #codec: Codec;
  readonly #largestKey: Uint8Array | undefined;
  /** The smallest key, the first keys of all pages but the first one, and the largest key if there is one. */
  readonly #bounds: KeySearch;
  readonly #openPages: CacheSpace<OpenPage>;
  readonly #notedPages: Note[];
  /** The pages that are being read, by number: lookups that need the same one share its read. */
  readonly #loadingPages: Map<number, Promise<OpenPage>> = new Map();
  readonly #cache: BlockCache;
  readonly #blocks: CacheSpace<CachedBlock>;
  readonly #memory: BlockMemory;
  /** Counts the lookups that decompressed a cached block. */
  #openings = 0;

  /** `keys` holds the first key of each page. */
  constructor(
    run: RunDescription,
    file: BlockFile,
    manifest: Manifest,
    codec: Codec,
    cache: BlockCache,
    keys: readonly Uint8Array[] = manifest.pageKeys(run.number),
  ) {
    this.pages = keys.length;
    this.#largestKey = run.largestKey;
    this.#bounds = KeySearch.of(
      keys.length === 0 ? [] : [run.smallestKey, ...keys.slice(1), ...optional(run.largestKey)],
    );
    this.#file = file;
    this.#manifest = manifest;
    this.#codec = codec;
    this.#openPages = cache.space();
    this.#notedPages = new Array<undefined>(keys.length).fill(undefined);
    this.#cache = cache;
    this.#memory = cache.memory;
    this.#blocks = cache.space<CachedBlock>((block) => {
      const memory = block instanceof EntriesBlock ? block.memory : block;
      if (memory !== undefined) this.#memory.give(memory);
    });
  }

  /** The memory that this object takes, without its pages and blocks in the cache. */
  get bytes(): number {
    return this.#bounds.bytes + NOTE_BYTES * this.#notedPages.length;
  }

  /** Returns the only page that can hold the key, or -1 if the key is outside the run's bounds. */
  pageHolding(key: Uint8Array): number {
    const page = this.#bounds.notGreater(key) - 1;
    if (page < this.pages) return page;
    return equalBytes(key, this.#largestKey as Uint8Array) ? this.pages - 1 : -1;
  }

  /** Returns the page nearest to the key, even if the key is outside the run's bounds. The run must have a page. */
  pageFor(key: Uint8Array): number {
    return Math.min(Math.max(0, this.#bounds.notGreater(key) - 1), this.pages - 1);
  }

  /**
   * Estimates the bytes of blocks before a key. By default it is exact to a block and does not fill the cache. With
   * `within` it reads the key's block and is exact to an entry.
   */
  bytesBefore(key: Uint8Array, within: boolean, from: ReadFrom): MaybePromise<number> {
    if (this.pages === 0) return 0;
    return andThen(this.pageForScan(this.pageFor(key), from), ({ index }) => {
      const number = index.blockFor(key);
      const start = index.position(number) - FILE_HEADER_BYTES;
      if (!within) return start;
      return this.inBlock(index, number, from, (block) => {
        return start + (block.lowerBound(key) / block.count) * wholeBytes(index.pointer(number));
      });
    });
  }

  /** Calls `look` with a block, and returns its result. The block is valid only while `look` runs. */
  inBlock<Found>(
    index: BlockIndex,
    number: number,
    from: ReadFrom,
    look: (block: EntriesBlock) => Found,
  ): MaybePromise<Found> {
    const block = this.block(index, number, from);
    return block === undefined ? this.loadBlock(index, number, from as DiskReader, look) : look(block);
  }

  /** Bytes of all blocks of entries. */
  get entriesBytes(): number {
    return runFooterOf(this.#file).entriesEnd - FILE_HEADER_BYTES;
  }

  /** Returns the separator before a page's keys. For the first page it is the run's smallest key. */
  firstKeyOf(page: number): Uint8Array {
    return this.#bounds.keyAt(page);
  }

  page(number: number, from: ReadFrom): MaybePromise<OpenPage> {
    return this.#openPages.getNoted(number, this.#notedPages, number) ?? this.#fetchPage(number, from);
  }

  /** Like `page`, but does not fill the cache. */
  pageForScan(number: number, from: ReadFrom): MaybePromise<OpenPage> {
    return this.#openPages.peek(number) ?? this.#readPage(number, from);
  }

  /** Returns a page if it is cached, or `undefined`. */
  cachedPage(number: number): OpenPage | undefined {
    return this.#openPages.peek(number);
  }

  /**
   * Returns a block for a lookup, valid only until the next block is requested. Returns `undefined` if the block is not
   * in memory and the caller must not block; then use {@link RunBlocks.loadBlock}.
   */
  block(index: BlockIndex, number: number, from: ReadFrom): EntriesBlock | undefined {
    const cached = this.#blocks.getNoted(index.position(number), index.noted, number);
    if (cached instanceof EntriesBlock) return cached;
    const pointer = index.pointer(number);
    if (lastSpace === this.#blocks && lastPosition === pointer.position) return last;
    if (cached !== undefined) return this.#openCached(index, number, cached);
    if (from !== 'disk' && !this.#file.isQuick) return undefined;
    const memory = stored.of(wholeBytes(pointer));
    const block = this.#file.readSync('entries', pointer, memory);
    const bytes = block === memory ? stored.of(pointer.storedLength, BLOCK_HEADER_BYTES) : undefined;
    return this.#openRead(index, number, block, storedBytesOf(block, bytes));
  }

  /** Reads a block off the calling thread, and resolves to what `look` finds in it. The block is valid only while `look` runs. */
  async loadBlock<Found>(
    index: BlockIndex,
    number: number,
    reader: DiskReader,
    look: (block: EntriesBlock) => MaybePromise<Found>,
  ): Promise<Found> {
    const pointer = index.pointer(number);
    const memory = this.#memory.take(this.#file.bytesOf(pointer));
    const block = await this.#file.read('entries', pointer, memory, reader);
    const content = storedBytesOf(block);
    // Another lookup may have cached the block meanwhile. In that case, do not cache it again.
    const slot = this.#blocks.slotAt(pointer.position);
    if (slot !== undefined) index.noted[number] = slot;
    const entries =
      slot === undefined
        ? this.#openRead(index, number, block, content)
        : this.#openInScratch(pointer, content, rawLengthOf(block));
    this.#memory.give(memory);
    return look(entries);
  }

  /** Reads a block from disk, bypassing the cache. */
  async fromDisk(pointer: BlockPointer, reader?: DiskReader): Promise<EntriesBlock> {
    return this.open(pointer, await this.#file.read('entries', pointer, undefined, reader));
  }

  /** Returns a block for a cursor if it is cached. A compressed block is decoded into `buffers`. */
  blockForScan(pointer: BlockPointer, buffers: BlockBuffers, countsHit = false): EntriesBlock | undefined {
    const cached = countsHit ? this.#blocks.get(pointer.position) : this.#blocks.peek(pointer.position);
    if (cached === undefined) return undefined;
    if (!(cached instanceof EntriesBlock))
      return this.#openIn(buffers, pointer, viewOf(cached, 0, wholeBytes(pointer)));
    // The cache may evict the block while the cursor reads it, so its memory must not be recycled.
    cached.memory = undefined;
    return cached;
  }

  /**
   * Reads blocks that follow one another in one direction. Pass each to `open` before the next read, which may
   * overwrite it.
   */
  readAhead(reverse: boolean): ReadAhead {
    const { file } = this.#file;
    const { entriesEnd } = runFooterOf(this.#file);
    return new ReadAhead(file, FILE_HEADER_BYTES, entriesEnd, {
      reverse,
      firstBytes: FIRST_READ_AHEAD_BYTES,
      maxBytes: MAX_READ_AHEAD_BYTES,
      reusesMemory: true,
    });
  }

  /** Verifies the checksum of a block that was read from disk, and decodes the block. */
  open(pointer: BlockPointer, block: Uint8Array, buffers: BlockBuffers = new BlockBuffers()): EntriesBlock {
    return this.#openIn(buffers, pointer, this.#file.check('entries', pointer, block));
  }

  /** Like `open`, and caches the block if the policy admits it. */
  openAndCache(index: BlockIndex, number: number, block: Uint8Array, buffers: BlockBuffers): EntriesBlock {
    const pointer = index.pointer(number);
    const checked = this.#file.check('entries', pointer, block);
    const length = rawLengthOf(checked);
    if (!this.#blocks.wants(pointer.position, length + OVERHEAD_BYTES)) return this.#openIn(buffers, pointer, checked);
    const entries = this.#admit(index, number, storedBytesOf(checked), length);
    // The cache may evict the block while the cursor reads it, so its memory must not be recycled.
    entries.memory = undefined;
    return entries;
  }

  /** Removes the items of this run from the cache. */
  clear(): void {
    this.#openPages.clear();
    this.#blocks.clear();
    if (lastSpace === this.#blocks) lastSpace = undefined;
  }

  #fetchPage(number: number, from: ReadFrom): MaybePromise<OpenPage> {
    const loading = from === 'disk' ? undefined : this.#loadingPages.get(number);
    if (loading !== undefined) return loading;
    const page = andThen(this.#readPage(number, from), (read) => {
      this.#openPages.putNoted(number, read, read.bytes, this.#notedPages, number);
      return read;
    });
    if (!(page instanceof Promise)) return page;
    const shared = page.finally(() => this.#loadingPages.delete(number));
    this.#loadingPages.set(number, shared);
    return shared;
  }

  #readPage(number: number, from: ReadFrom): MaybePromise<OpenPage> {
    const run = this.#file.number;
    const loading = from === 'disk' ? undefined : this.#manifest.loadPage?.(run, number);
    return andThen<RunPage, OpenPage>(
      loading ?? this.#manifest.page(run, number),
      (page) => new OpenPage(page, { file: MANIFEST_FILE, offset: 0 }),
    );
  }

  /** Decodes a verified block that a lookup has read, and caches it if the policy admits it. The caller may reuse `block` afterwards. */
  #openRead(index: BlockIndex, number: number, block: Uint8Array, content: StoredBytes): EntriesBlock {
    const pointer = index.pointer(number);
    const length = rawLengthOf(block);
    const staysOpen = this.#staysOpen(block);
    const cost = staysOpen ? length + OVERHEAD_BYTES : block.length + VIEW_BYTES;
    const isWanted = this.#blocks.wantsNoted(pointer.position, cost, index.noted, number);
    if (isWanted && staysOpen) return this.#admit(index, number, content, length);
    const entries = this.#openInScratch(pointer, content, length);
    if (isWanted) this.#admitStored(index, number, block);
    return entries;
  }

  /** True if this verified block should be cached decoded: it is uncompressed anyway, or the cache would stay at most half full. */
  #staysOpen(block: Uint8Array): boolean {
    return isPlain(block) || this.#cache.hasRoomToSpare(rawLengthOf(block) + OVERHEAD_BYTES);
  }

  /** Decodes a block into `buffers`. The caller must have verified its checksum. */
  #openIn(buffers: BlockBuffers, pointer: BlockPointer, block: Uint8Array): EntriesBlock {
    return buffers.open(block, this.#codec, { file: this.#file.path, offset: pointer.position });
  }

  /**
   * Decodes a block that is cached compressed. The decoded form replaces it if the cache has room, and once in every
   * {@link OPENINGS_TO_STAY} calls. Otherwise the result is valid for one lookup only.
   */
  #openCached(index: BlockIndex, number: number, block: Uint8Array): EntriesBlock {
    const pointer = index.pointer(number);
    const content = storedBytesOf(block, viewOf(block, BLOCK_HEADER_BYTES, wholeBytes(pointer)));
    const length = rawLengthOf(block);
    const staysOpen = ++this.#openings % OPENINGS_TO_STAY === 0 || this.#cache.hasRoom(length + OVERHEAD_BYTES);
    return staysOpen ? this.#admit(index, number, content, length) : this.#openInScratch(pointer, content, length);
  }

  /** Decodes a verified block into scratch memory, which the next lookup may overwrite. */
  #openInScratch(pointer: BlockPointer, content: StoredBytes, rawLength: number): EntriesBlock {
    lastSpace = undefined;
    const place = { file: this.#file.path, offset: pointer.position };
    const raw = opened.of(rawLength);
    openBlockInto(raw, content, this.#codec, place);
    if (last === undefined) last = new EntriesBlock(raw, place);
    else last.become(raw, place);
    lastSpace = this.#blocks;
    lastPosition = pointer.position;
    return last;
  }

  /** Decodes a verified block and caches the result. The caller may reuse `content` afterwards. */
  #admit(index: BlockIndex, number: number, content: StoredBytes, length: number): EntriesBlock {
    const pointer = index.pointer(number);
    const place = { file: this.#file.path, offset: pointer.position };
    const memory = this.#memory.take(length);
    const raw = viewOf(memory, 0, length);
    openBlockInto(raw, content, this.#codec, place);
    const entries = new EntriesBlock(raw, place, memory);
    const isKept = this.#blocks.putNoted(pointer.position, entries, entries.bytes, index.noted, number);
    if (!isKept) entries.memory = undefined;
    return entries;
  }

  /** Caches a copy of a verified block without decompressing it. */
  #admitStored(index: BlockIndex, number: number, block: Uint8Array): void {
    const memory = this.#memory.take(block.length);
    memory.set(block);
    const bytes = memory.length + VIEW_BYTES;
    const isKept = this.#blocks.putNoted(index.position(number), memory, bytes, index.noted, number);
    if (!isKept) this.#memory.give(memory);
  }
}

function optional<T>(value: T | undefined): T[] {
  return value === undefined ? [] : [value];
}
