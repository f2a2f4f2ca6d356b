/** Samples keys from all parts of a run, for estimates. */

import type { DiskReader } from '../io/read-queue.ts';
import type { EntriesBlock } from './entries-block.ts';
import type { RunBlocks } from './run-blocks.ts';
import type { OpenPage } from './run-pages.ts';

export interface SampledKey {
  readonly key: Uint8Array;
  /** Proportional to the number of entries that this key stands for, because pages and blocks differ in size. */
  readonly weight: number;
}

/** Multiples of the golden ratio vary the steps, so that they do not follow a pattern in the keys. */
export const GOLDEN_RATIO: number = (1 + Math.sqrt(5)) / 2;

/**
 * Yields the same keys in each call, in order, and may repeat one. The run must have entries. Blocks are read off the
 * calling thread, so other work runs in between, and they do not fill the cache.
 */
export async function* sampleKeys(blocks: RunBlocks, count: number, reader: DiskReader): AsyncGenerator<SampledKey> {
  let page: { readonly number: number; readonly open: OpenPage } | undefined;
  let block: { readonly position: number; readonly entries: EntriesBlock } | undefined;
  for (let sample = 0; sample < count; sample++) {
    const pageAt = ((sample + ((sample * GOLDEN_RATIO) % 1)) / count) * blocks.pages;
    const number = Math.floor(pageAt);
    if (page?.number !== number) page = { number, open: await blocks.pageForScan(number, reader) };
    const { index } = page.open;
    const blockAt = (pageAt % 1) * index.blocks;
    const pointer = index.pointer(Math.floor(blockAt));
    const { position } = pointer;
    if (block?.position !== position) block = { position, entries: await blocks.fromDisk(pointer, reader) };
    const { entries } = block;
    yield { key: entries.keyAt(Math.floor((blockAt % 1) * entries.count)), weight: index.blocks * entries.count };
  }
}
