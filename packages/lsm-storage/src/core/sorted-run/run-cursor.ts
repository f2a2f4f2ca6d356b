/**
 * A cursor over the entries of a run. It uses cached blocks, but adds no block to the cache unless `CursorStart.caches` is set. It never
 * reads from disk by itself: `needsData` is true until the caller runs `supplySync` or `supply`.
 */

import { compareBytes } from '../base/bytes.ts';
import type { MaybePromise } from '../base/maybe-promise.ts';
import { ReusedBytes } from '../base/reused-bytes.ts';
import { wholeBytes } from '../block-file/block.ts';
import type { BlockPointer, CursorStart, FoundEntry } from '../entries/versioned-entry.ts';
import type { ReadAhead } from '../io/read-ahead.ts';
import type { DiskReader, ReadFrom } from '../io/read-queue.ts';
import { BlockBuffers } from './block-buffers.ts';
import type { BlockIndex } from './block-index.ts';
import type { EntriesBlock } from './entries-block.ts';
import type { RunBlocks } from './run-blocks.ts';
import type { OpenPage } from './run-pages.ts';

export class RunCursor {
  readonly #run: RunBlocks;
  readonly #reverse: boolean;
  readonly #step: 1 | -1;
  /** The reused key buffers. Set only if `CursorStart.lends` is true. */
  readonly #keyMemory: ReusedBytes | undefined;
  /** The read-ahead buffer, created on the first read from disk. */
  #reader: ReadAhead | undefined;
  #page: number;
  #hasEnded: boolean;
  /** The block index of the current page, or `undefined` if the page must be loaded or the run has ended. */
  #index: BlockIndex | undefined;
  #blockNumber = 0;
  #block: EntriesBlock | undefined;
  /** The buffers into which blocks are decompressed, unless the cache already has them decoded. */
  readonly #buffers: BlockBuffers = new BlockBuffers();
  /** The current entry of the block, and the index past its last one in the cursor's direction. */
  #at = 0;
  #end = 0;
  /** Where to start in the block that is yet to be loaded. `undefined` means its first entry in the cursor's direction. */
  #start: CursorStart | undefined;
  #key: Uint8Array | undefined;
  #current: FoundEntry | undefined;

  constructor(run: RunBlocks, start: CursorStart) {
    this.#run = run;
    this.#reverse = start.reverse;
    this.#step = start.reverse ? -1 : 1;
    this.#keyMemory = start.lends === true ? new ReusedBytes() : undefined;
    this.#page = start.reverse ? run.pages - 1 : 0;
    this.#hasEnded = run.pages === 0;
    if (this.#hasEnded) return;
    if (start.key !== undefined) this.#goTo(start);
    else this.#enterPage();
  }

  /** True if an index page or a block must be loaded before `current` is known. */
  get needsData(): boolean {
    return this.#block === undefined && !this.#hasEnded;
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  supplySync(): void {
    while (this.needsData) {
      if (this.#index === undefined) {
        this.#enterIndex(this.#wantedPage('disk') as OpenPage);
        continue;
      }
      const pointer = this.#wanted();
      const block = this.#readAhead().readSync(pointer.position, wholeBytes(pointer));
      this.#enterRead(pointer, block);
    }
  }

  /** Loads the needed data. Do not use the cursor until this resolves. */
  async supply(reader: DiskReader): Promise<void> {
    while (this.needsData) {
      if (this.#index === undefined) {
        this.#enterIndex(await this.#wantedPage(reader));
        continue;
      }
      const pointer = this.#wanted();
      const block = await this.#readAhead().read(pointer.position, wholeBytes(pointer), reader);
      this.#enterRead(pointer, block);
    }
  }

  /** A copy of the current key, in reused memory if `lends` is set. `undefined` if the cursor needs data or has ended. */
  get key(): Uint8Array | undefined {
    if (this.#key === undefined) this.#key = this.#block?.keyAt(this.#at, this.#keyMemory);
    return this.#key;
  }

  /**
   * The current entry, or `undefined` if the cursor needs data or has ended. Meta and value point into the block, and are valid until the
   * cursor leaves the next block.
   */
  get current(): FoundEntry | undefined {
    if (this.#current === undefined && this.#block !== undefined) {
      this.#current = this.#block.foundAt(this.#at, this.key as Uint8Array);
    }
    return this.#current;
  }

  /** Moves to the next entry; there must be a current one. */
  advance(): void {
    this.#key = undefined;
    this.#current = undefined;
    this.#at += this.#step;
    if (this.#at === this.#end) this.#leaveBlock();
  }

  /**
   * Moves to the key, or to the first one beyond it in the cursor's direction, or to the end for `undefined`. Never
   * moves backwards.
   */
  seek(key: Uint8Array | undefined): void {
    if (key === undefined) {
      this.#hasEnded = true;
      this.#enterBlock(undefined);
      return;
    }
    const reached = this.key ?? this.#start?.key;
    if (this.#hasEnded || (reached !== undefined && this.#isBefore(key, reached))) return;
    this.#goTo({ key, inclusive: true, reverse: this.#reverse });
  }

  #isBefore(key: Uint8Array, reached: Uint8Array): boolean {
    return compareBytes(key, reached) * this.#step <= 0;
  }

  #goTo(start: CursorStart): void {
    const key = start.key as Uint8Array;
    const page = this.#run.pageFor(key);
    if ((page - this.#page) * this.#step < 0) return;
    if (this.#index === undefined || page !== this.#page) {
      this.#page = page;
      this.#start = start;
      return this.#enterPage();
    }
    const number = this.#index.blockFor(key);
    const ahead = number - this.#blockNumber;
    if (ahead * this.#step < 0) return;
    this.#blockNumber = number;
    this.#start = start;
    this.#enterBlock((ahead === 0 ? this.#block : undefined) ?? this.#cachedBlock());
  }

  /** Moves into the page `#page` if it is cached. Otherwise `needsData` becomes true. */
  #enterPage(): void {
    this.#index = undefined;
    this.#enterBlock(undefined);
    this.#hasEnded = this.#page < 0 || this.#page >= this.#run.pages;
    if (this.#hasEnded || this.#run.cachedPage(this.#page) === undefined) return;
    this.#enterIndex(this.#wantedPage('disk') as OpenPage);
  }

  /** Loads the current page. Only a page in which the cursor starts or seeks is cached, so that a long scan does not fill the cache. */
  #wantedPage(from: ReadFrom): MaybePromise<OpenPage> {
    return this.#start === undefined ? this.#run.pageForScan(this.#page, from) : this.#run.page(this.#page, from);
  }

  #enterIndex({ index }: OpenPage): void {
    const key = this.#start?.key;
    this.#index = index;
    this.#blockNumber = key !== undefined ? index.blockFor(key) : this.#reverse ? index.blocks - 1 : 0;
    this.#enterBlock(this.#cachedBlock());
  }

  #readAhead(): ReadAhead {
    return (this.#reader ??= this.#run.readAhead(this.#reverse));
  }

  #leaveBlock(): void {
    const index = this.#index as BlockIndex;
    this.#block = undefined;
    this.#start = undefined;
    this.#blockNumber += this.#step;
    if (this.#blockNumber >= 0 && this.#blockNumber < index.blocks) {
      this.#enterBlock(this.#cachedBlock());
    } else {
      this.#page += this.#step;
      this.#enterPage();
    }
  }

  #enterRead(pointer: BlockPointer, block: Uint8Array): void {
    this.#enterBlock(
      this.#start?.caches === true
        ? this.#run.openAndCache(this.#index as BlockIndex, this.#blockNumber, block, this.#buffers)
        : this.#run.open(pointer, block, this.#buffers),
    );
  }

  /** Positions the cursor in a block. `undefined` means that the block is not loaded yet, which makes `needsData` true. */
  #enterBlock(block: EntriesBlock | undefined): void {
    this.#key = undefined;
    this.#current = undefined;
    this.#block = block;
    if (block === undefined) return;
    this.#end = this.#reverse ? -1 : block.count;
    this.#at = this.#start === undefined ? (this.#reverse ? block.count - 1 : 0) : startIn(block, this.#start);
    this.#start = undefined;
    if (this.#at === this.#end) this.#leaveBlock();
  }

  #cachedBlock(): EntriesBlock | undefined {
    return this.#run.blockForScan(this.#wanted(), this.#buffers, this.#start?.caches);
  }

  #wanted(): BlockPointer {
    return (this.#index as BlockIndex).pointer(this.#blockNumber);
  }
}

/** Returns the index of the block's first entry at or beyond a start. Without such an entry it is -1 in reverse, and `count` forwards. */
function startIn(block: EntriesBlock, { key, inclusive, reverse }: CursorStart): number {
  const at = block.lowerBound(key as Uint8Array);
  const equal = at < block.count && block.compareKeyAt(at, key as Uint8Array) === 0;
  if (reverse) return equal && inclusive ? at : at - 1;
  return equal && !inclusive ? at + 1 : at;
}
