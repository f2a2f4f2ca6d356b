/**
 * Samples the entries of a run in proportion to their bytes. A sample by count would miss a few large values among many
 * small ones, although they take most of the disk space.
 */

import { wholeBytes } from '../block-file/block.ts';
import type { RunEntry } from '../entries/versioned-entry.ts';
import type { DiskReader } from '../io/read-queue.ts';
import { bytesOf, type RunOutline } from '../manifest/run-outline.ts';
import type { RunBlocks } from './run-blocks.ts';
import { GOLDEN_RATIO } from './sample-keys.ts';

/** About this many entries are picked by their bytes in the run, and as many again by their bytes in value files. */
const SAMPLED_ENTRIES = 256;
/** A sample is accepted if its estimate of the value bytes is off by at most this share of the run's size, values included. */
const TOLERANCE = 0.02;
const GROWTH = 4;

export interface WeighedEntry {
  readonly key: Uint8Array;
  /** The entry's deadline in milliseconds since 1970, or 0 if it has no value that expires. */
  readonly deadline: number;
  /** The size of the sampled entry's value. */
  readonly valueLength: number;
  /** The bytes that this sampled entry represents, in the run and in value files. */
  readonly runBytes: number;
  readonly valueBytes: number;
}

export type ByteSample = readonly WeighedEntry[];

/** Adds up the bytes that the matching entries stand for. */
export function weightOf(sample: ByteSample, matches: (entry: WeighedEntry) => boolean): Weight {
  const matching = sample.filter(matches);
  const sum = (name: keyof Weight): number => matching.reduce((total, entry) => total + entry[name], 0);
  return { runBytes: sum('runBytes'), valueBytes: sum('valueBytes') };
}

export type Weight = Pick<WeighedEntry, 'runBytes' | 'valueBytes'>;

/**
 * Samples ever more blocks, until their estimate of the value bytes is close to the total in the manifest. It reads no value file.
 * Resolves to `undefined` if it was cancelled.
 */
export async function sampleByBytes(
  run: RunOutline,
  files: readonly RunBlocks[],
  reader: DiskReader,
  cancelled: () => boolean,
): Promise<ByteSample | undefined> {
  const entriesBytes = files.reduce((sum, file) => sum + file.entriesBytes, 0);
  const referencedBytes = bytesOf(run.references);
  for (let count = SAMPLED_ENTRIES; ; count *= GROWTH) {
    const sample: WeighedEntry[] = [];
    const [inRun, inValues] = [new Stride(entriesBytes), new Stride(referencedBytes)];
    let isWhole = true;
    for await (const { entries, storedBytes, represented } of sampleBlocks(files, count, reader)) {
      if (cancelled()) return undefined;
      isWhole &&= represented === 1;
      const compression = storedBytes / entries.reduce((sum, entry) => sum + rawBytesOf(entry), 0);
      for (const entry of entries) {
        const { key, deadline, value } = entry;
        const separateBytes = value !== undefined && 'file' in value ? wholeBytes(value) : 0;
        const runBytes = inRun.pass(represented * compression * rawBytesOf(entry));
        const valueBytes = inValues.pass(represented * separateBytes);
        if (value === undefined || runBytes + valueBytes === 0) continue;
        sample.push({
          key,
          deadline,
          valueLength: 'file' in value ? separateBytes : value.length,
          runBytes,
          valueBytes,
        });
      }
    }
    const errorBytes = Math.abs(inValues.passedBytes - referencedBytes);
    if (isWhole || errorBytes <= TOLERANCE * (run.bytes + referencedBytes)) return sample;
  }
}

/** Picks about one entry in every `#strideBytes` bytes, so that larger entries are more likely to be picked. */
class Stride {
  passedBytes = 0;
  readonly #strideBytes: number;
  #picks = 0;

  constructor(totalBytes: number) {
    this.#strideBytes = Math.max(1, totalBytes / SAMPLED_ENTRIES);
  }

  /** Returns the bytes that the next entry stands for, or 0 if it is not picked. */
  pass(bytes: number): number {
    const before = this.#picks;
    this.passedBytes += bytes;
    while (this.passedBytes > spread(this.#picks) * this.#strideBytes) this.#picks++;
    return (this.#picks - before) * this.#strideBytes;
  }
}

/** Returns a number between `index` and the next integer. The numbers are irregular, so that they do not follow a pattern in the keys. */
function spread(index: number): number {
  return index + (((index + 1) * GOLDEN_RATIO) % 1);
}

interface SampledBlock {
  readonly entries: readonly RunEntry[];
  readonly storedBytes: number;
  /** The number of blocks that this sampled block represents. */
  readonly represented: number;
}

/** Reads about `count` blocks from all parts of the run, without filling the cache. */
async function* sampleBlocks(
  files: readonly RunBlocks[],
  count: number,
  reader: DiskReader,
): AsyncGenerator<SampledBlock> {
  const pages = files.reduce((sum, file) => sum + file.pages, 0);
  const sampledPages = Math.min(pages, count);
  const pageStride = pages / sampledPages;
  let [at, pagesBefore] = [0, 0];
  for (let sample = 0; sample < sampledPages; sample++) {
    const page = Math.floor(spread(sample) * pageStride);
    while (page >= pagesBefore + (files[at] as RunBlocks).pages) pagesBefore += (files[at++] as RunBlocks).pages;
    const file = files[at] as RunBlocks;
    const { index } = await file.pageForScan(page - pagesBefore, reader);
    const blocks = Math.min(index.blocks, Math.ceil(count / sampledPages));
    const blockStride = index.blocks / blocks;
    for (let i = 0; i < blocks; i++) {
      const pointer = index.pointer(Math.floor((spread(sample + i) - sample) * blockStride));
      const block = await file.fromDisk(pointer, reader);
      const entries = Array.from({ length: block.count }, (_, number) => block.entryAt(number));
      yield { entries, storedBytes: wholeBytes(pointer), represented: pageStride * blockStride };
    }
  }
}

/** The size of an entry in its block before compression, roughly. */
function rawBytesOf({ key, meta, value }: RunEntry): number {
  return 1 + key.length + meta.length + (value === undefined || 'file' in value ? 0 : value.length);
}
