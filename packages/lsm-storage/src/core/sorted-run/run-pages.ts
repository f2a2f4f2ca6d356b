/**
 * The partitioned index and filters of a run. The manifest stores them in pages that load on demand. A page holds the
 * index of consecutive blocks and a filter over exactly their keys. So a lookup needs one page and one block, whatever
 * the size of the run, and only the first key of each page stays in memory.
 */

import type { Place } from '../base/byte-reader.ts';
import { CorruptionError } from '../base/errors.ts';
import { hashKey } from '../entries/key-hash.ts';
import type { BlockPointer } from '../entries/versioned-entry.ts';
import type { RunPage } from '../ports/manifest.ts';
import { BlockIndex, BlockIndexWriter, separatorOf } from './block-index.ts';
import { BloomFilter } from './bloom-filter.ts';

/** The size of a full page, index and filter together. It spans a few SQLite pages and is quick to check. */
const PAGE_BYTES = 32 * 1024;

/** The memory overhead of an open page's objects. */
const OVERHEAD_BYTES = 512;

export class RunPagesWriter {
  readonly #emit: (page: RunPage) => void;
  readonly #index: BlockIndexWriter = new BlockIndexWriter();
  readonly #hashes: number[] = [];
  #firstKey: Uint8Array = new Uint8Array(0);

  /** `emit` receives each page once it is full. */
  constructor(emit: (page: RunPage) => void) {
    this.#emit = emit;
  }

  /** Adds a key to the page's filter. Call it for each key of a block before `addBlock`. */
  addKey(key: Uint8Array): void {
    this.#hashes.push(hashKey(key));
  }

  /** `previousKey` is the greatest key before the block, if any. `firstKey` is the block's smallest key. */
  addBlock(previousKey: Uint8Array | undefined, firstKey: Uint8Array, pointer: BlockPointer): void {
    const separator = separatorOf(previousKey, firstKey);
    if (this.#index.blocks === 0) this.#firstKey = separator;
    this.#index.add(separator, pointer);
    if (this.#index.bytes + BloomFilter.bytesFor(this.#hashes.length) >= PAGE_BYTES) this.finish();
  }

  /** Emits the current page, unless it has no block. */
  finish(): void {
    if (this.#index.blocks === 0) return;
    const filter = new BloomFilter(new Uint8Array(BloomFilter.bytesFor(this.#hashes.length)));
    for (const hash of this.#hashes) filter.add(hash);
    this.#hashes.length = 0;
    this.#emit({ firstKey: this.#firstKey, index: this.#index.finish(), filter: filter.bytes });
  }
}

/** A page whose index and filter are parsed, so that lookups can use it. */
export class OpenPage {
  readonly index: BlockIndex;
  readonly filter: BloomFilter;

  /** The page keeps the bytes of the filter without copying them. */
  constructor({ index, filter }: RunPage, place: Place) {
    if (!BloomFilter.isWellFormed(filter)) {
      throw new CorruptionError(place.file, place.offset, `a filter cannot have ${filter.length} bytes`);
    }
    this.index = new BlockIndex(index, place);
    this.filter = new BloomFilter(filter);
  }

  /** The size of this page in memory. */
  get bytes(): number {
    return this.index.bytes + this.filter.bytes.length + OVERHEAD_BYTES;
  }
}
