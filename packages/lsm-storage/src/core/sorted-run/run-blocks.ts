/** The pages and blocks of one run, as lookups and cursors come by them: from the cache, the manifest, the file. */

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
import type { BlockIndex } from './block-index.ts';
import { BlockRoom } from './block-room.ts';
import { EntriesBlock, OVERHEAD_BYTES } from './entries-block.ts';
import { KeySearch } from './key-search.ts';
import { runFooterOf } from './run-footer.ts';
import { OpenPage } from './run-pages.ts';

/** Bytes of memory for the note of a slot. */
const NOTE_BYTES = 8;

/** Bytes of memory that a view takes beside its content. */
const VIEW_BYTES = 96;

/**
 * A block in the cache: opened, or as it is stored if it is compressed. A stored block takes less memory, so more of
 * them fit. Opening it at each lookup takes far less time than reading and checking it.
 */
type CachedBlock = EntriesBlock | Uint8Array;

/** One in so many lookups that open a cached block keeps it open: most likely a block that is looked up often. */
const OPENINGS_TO_STAY = 256;

/** For blocks that are read and looked into within a call: as they are stored, and opened. */
const stored = new Scratch();
const opened = new Scratch();
/** The block in `opened`: a second lookup in it need not open it again. */
let last: EntriesBlock | undefined;
/** Where the cache would have it. */
let lastSpace: CacheSpace<CachedBlock> | undefined;
let lastPosition = 0;

/** Bytes that a cursor reads first: a second read would take longer than reading so many at once. */
const FIRST_READ_AHEAD_BYTES = 8 * 1024;
/** The most bytes that a cursor reads at once. */
const MOST_READ_AHEAD_BYTES = 256 * 1024;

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
  /** Lookups that opened a cached block. */
  #openings = 0;

  /** `keys`: the first key of each page. */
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

  /** Memory that it takes beside the cache. */
  get bytes(): number {
    return this.#bounds.bytes + NOTE_BYTES * this.#notedPages.length;
  }

  /** The one page that can hold the key; -1 if none can, since the key lies beyond the ends of the run. */
  pageHolding(key: Uint8Array): number {
    const page = this.#bounds.notGreater(key) - 1;
    if (page < this.pages) return page;
    return equalBytes(key, this.#largestKey as Uint8Array) ? this.pages - 1 : -1;
  }

  /** The page in which a key has its place, whether or not it can be there; there must be one. */
  pageFor(key: Uint8Array): number {
    return Math.min(Math.max(0, this.#bounds.notGreater(key) - 1), this.pages - 1);
  }

  /**
   * About how many bytes of blocks lie before a key: to a block, which leaves no trace in the cache, or with `within` to an
   * entry of the block that can hold the key, which is read for that.
   */
  bytesBefore(key: Uint8Array, within: boolean, from: ReadFrom): MaybePromise<number> {
    if (this.pages === 0) return 0;
    return andThen(this.passingPage(this.pageFor(key), from), ({ index }) => {
      const number = index.blockFor(key);
      const start = index.position(number) - FILE_HEADER_BYTES;
      if (!within) return start;
      const place = (block: EntriesBlock): number =>
        start + (block.lowerBound(key) / block.count) * wholeBytes(index.pointer(number));
      const block = this.block(index, number, from);
      return block === undefined ? this.loadBlock(index, number, from as DiskReader, place) : place(block);
    });
  }

  /** Bytes of all blocks of entries. */
  get entriesBytes(): number {
    return runFooterOf(this.#file).entriesEnd - FILE_HEADER_BYTES;
  }

  /** Not greater than any key of the page, and greater than every one before it; of the first page, the run's smallest key. */
  firstKeyOf(page: number): Uint8Array {
    return this.#bounds.keyAt(page);
  }

  page(number: number, from: ReadFrom): MaybePromise<OpenPage> {
    return this.#openPages.getNoted(number, this.#notedPages, number) ?? this.#fetchPage(number, from);
  }

  /** As `page`, without leaving a trace in the cache. */
  passingPage(number: number, from: ReadFrom): MaybePromise<OpenPage> {
    return this.#openPages.peek(number) ?? this.#readPage(number, from);
  }

  /** A page if it is cached. */
  cachedPage(number: number): OpenPage | undefined {
    return this.#openPages.peek(number);
  }

  /**
   * A block for a lookup, to be looked into before the next one is asked for: then its memory may have other bytes.
   * `undefined`: it is not in memory, and the caller does not want to wait within the call; see {@link RunBlocks.loadBlock}.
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
    // Another lookup may have brought the block into the cache meanwhile.
    const slot = this.#blocks.slotAt(pointer.position);
    if (slot !== undefined) index.noted[number] = slot;
    const entries =
      slot === undefined
        ? this.#openRead(index, number, block, content)
        : this.#lookInto(pointer, content, rawLengthOf(block));
    this.#memory.give(memory);
    return look(entries);
  }

  /** A block as it is on the disk, past the cache. */
  async fromDisk(pointer: BlockPointer): Promise<EntriesBlock> {
    return this.open(pointer, await this.#file.read('entries', pointer));
  }

  /**
   * A cached block for a cursor, which leaves no trace in the cache. `room`: opens it if the cache has it as it is
   * stored.
   */
  passingBlock(pointer: BlockPointer, room: BlockRoom): EntriesBlock | undefined {
    const cached = this.#blocks.peek(pointer.position);
    if (cached === undefined) return undefined;
    if (!(cached instanceof EntriesBlock)) return this.#openIn(room, pointer, viewOf(cached, 0, wholeBytes(pointer)));
    // The cache may drop the block while the cursor still reads it: then its memory must not be used again.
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
      mostBytes: MOST_READ_AHEAD_BYTES,
      reusesMemory: true,
    });
  }

  /** Checks the bytes of a whole block, and opens it. */
  open(pointer: BlockPointer, block: Uint8Array, room: BlockRoom = new BlockRoom()): EntriesBlock {
    return this.#openIn(room, pointer, this.#file.check('entries', pointer, block));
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

  /** Opens a checked block that a lookup has read, and keeps it if the cache wants it. The memory of `block` is not kept. */
  #openRead(index: BlockIndex, number: number, block: Uint8Array, content: StoredBytes): EntriesBlock {
    const pointer = index.pointer(number);
    const length = rawLengthOf(block);
    const staysOpen = this.#staysOpen(block);
    const cost = staysOpen ? length + OVERHEAD_BYTES : block.length + VIEW_BYTES;
    const isWanted = this.#blocks.wantsNoted(pointer.position, cost, index.noted, number);
    if (isWanted && staysOpen) return this.#admit(index, number, content, length);
    const entries = this.#lookInto(pointer, content, length);
    if (isWanted) this.#admitStored(index, number, block);
    return entries;
  }

  /** Whether the cache keeps a checked block open: if it is not compressed, or while half of the cache is empty. */
  #staysOpen(block: Uint8Array): boolean {
    return isPlain(block) || this.#cache.hasRoomToSpare(rawLengthOf(block) + OVERHEAD_BYTES);
  }

  /** `block`: a checked one. */
  #openIn(room: BlockRoom, pointer: BlockPointer, block: Uint8Array): EntriesBlock {
    return room.open(block, this.#codec, { file: this.#file.path, offset: pointer.position });
  }

  /**
   * Opens a block that is cached as it is stored. It stays open if there is room or if it is looked up often, and is
   * otherwise open for one lookup.
   */
  #openCached(index: BlockIndex, number: number, block: Uint8Array): EntriesBlock {
    const pointer = index.pointer(number);
    const content = storedBytesOf(block, viewOf(block, BLOCK_HEADER_BYTES, wholeBytes(pointer)));
    const length = rawLengthOf(block);
    const staysOpen = ++this.#openings % OPENINGS_TO_STAY === 0 || this.#cache.hasRoom(length + OVERHEAD_BYTES);
    return staysOpen ? this.#admit(index, number, content, length) : this.#lookInto(pointer, content, length);
  }

  /** Opens a block for one lookup. `content`: of a checked block. */
  #lookInto(pointer: BlockPointer, content: StoredBytes, rawLength: number): EntriesBlock {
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

  /** Puts an opened block into the cache. `content`: of a checked block; it is not kept. */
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

  /** Puts a copy of a checked block into the cache, as it is stored. */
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
