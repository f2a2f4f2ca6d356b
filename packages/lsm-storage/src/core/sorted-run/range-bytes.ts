/**
 * Estimates the bytes of a key range in a run file and in its value files. Neighbouring keys may have values of very
 * different sizes, so the average of the file says nothing. This adds up the entries of the blocks at both ends of the
 * range, and samples the blocks between them.
 */

import { andThen, type MaybePromise } from '../base/maybe-promise.ts';
import { wholeBytes } from '../block-file/block.ts';
import type { KeyRange } from '../entries/versioned-entry.ts';
import type { ReadFrom } from '../io/read-queue.ts';
import type { BlockIndex } from './block-index.ts';
import type { EntriesBlock } from './entries-block.ts';
import type { RunBlocks } from './run-blocks.ts';

const SAMPLED_BLOCKS = 6;
/** The approximate size of an entry without its meta and value. */
const ENTRY_BYTES = 16;
const NO_KEY: Uint8Array = new Uint8Array(0);

export interface RangeBytes {
  readonly runBytes: number;
  readonly valueBytes: number;
}

interface BlockPlace {
  readonly page: number;
  readonly index: BlockIndex;
  readonly number: number;
}

/** Estimates the bytes of a key range. The file must have entries. */
export function bytesOfRange(blocks: RunBlocks, range: KeyRange, source: ReadFrom): MaybePromise<RangeBytes> {
  const placeOf = (key: Uint8Array | undefined): MaybePromise<BlockPlace> => {
    const page = key === undefined ? blocks.pages - 1 : blocks.pageFor(key);
    return placeIn(blocks, page, source, (index) => (key === undefined ? index.blocks - 1 : index.blockFor(key)));
  };
  const measure = ({ index, number }: BlockPlace): MaybePromise<RangeBytes> =>
    blocks.inBlock(index, number, source, (block) => bytesIn(block, wholeBytes(index.pointer(number)), range));
  const between = (first: BlockPlace, last: BlockPlace): MaybePromise<RangeBytes> => {
    const runBytes = last.index.position(last.number) - first.index.position(first.number + 1);
    const sampled = sumOf(samplesBetween(first, last), (at) => {
      const place = placeIn(blocks, Math.floor(at), source, (index) => Math.floor((at % 1) * index.blocks));
      return andThen(place, measure);
    });
    return andThen(sampled, (sample) => ({
      runBytes,
      valueBytes: (runBytes * sample.valueBytes) / (sample.runBytes || 1),
    }));
  };
  return andThen(placeOf(range.from), (first) =>
    andThen(placeOf(range.to), (last) => {
      if (coordinateOf(last, 0) <= coordinateOf(first, 0)) return measure(first);
      return sumOf([() => measure(first), () => between(first, last), () => measure(last)], (part) => part());
    }),
  );
}

function placeIn(
  blocks: RunBlocks,
  page: number,
  source: ReadFrom,
  choose: (index: BlockIndex) => number,
): MaybePromise<BlockPlace> {
  return andThen(blocks.pageForScan(page, source), ({ index }) => ({ page, index, number: choose(index) }));
}

/** Expresses a block's place as one number: the page number, plus the share of that page's blocks that come before it. */
function coordinateOf({ page, index, number }: BlockPlace, offset: number): number {
  return page + (number + offset) / index.blocks;
}

/** Returns evenly spread coordinates between two blocks. If only a few blocks lie between them, each of those blocks is hit. */
function samplesBetween(first: BlockPlace, last: BlockPlace): number[] {
  const [start, end] = [coordinateOf(first, 1), coordinateOf(last, 0)];
  const blocksBetween = first.page === last.page ? last.number - first.number - 1 : Infinity;
  const length = end > start ? Math.min(SAMPLED_BLOCKS, blocksBetween) : 0;
  return Array.from({ length }, (_, i) => start + ((i + 0.5) * (end - start)) / length);
}

/** Divides the stored bytes of the block among its entries by their sizes. */
function bytesIn(block: EntriesBlock, storedBytes: number, { from, to }: KeyRange): RangeBytes {
  const [start, end] = [block.lowerBound(from), to === undefined ? block.count : block.lowerBound(to)];
  let [allBytes, ownBytes, valueBytes] = [0, 0, 0];
  for (let i = 0; i < block.count; i++) {
    const { meta, value } = block.entryAt(i, NO_KEY);
    const isInline = value === undefined || value instanceof Uint8Array;
    const bytes = ENTRY_BYTES + meta.length + (isInline ? (value?.length ?? 0) : 0);
    allBytes += bytes;
    if (i < start || i >= end) continue;
    ownBytes += bytes;
    if (!isInline) valueBytes += wholeBytes(value);
  }
  return { runBytes: (storedBytes * ownBytes) / allBytes, valueBytes };
}

/** Adds up the sizes of the parts. It measures them one after the other. */
function sumOf<Part>(
  parts: readonly Part[],
  measure: (part: Part) => MaybePromise<RangeBytes>,
): MaybePromise<RangeBytes> {
  let sum: MaybePromise<RangeBytes> = { runBytes: 0, valueBytes: 0 };
  for (const part of parts) {
    sum = andThen(sum, (before: RangeBytes) =>
      andThen(measure(part), ({ runBytes, valueBytes }) => {
        return { runBytes: before.runBytes + runBytes, valueBytes: before.valueBytes + valueBytes };
      }),
    );
  }
  return sum;
}
