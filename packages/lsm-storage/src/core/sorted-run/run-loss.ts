/**
 * Finds the keys that damage to a run's file made unreadable. A damaged block reveals neither its keys nor, if its
 * header is damaged, the start of the next block. The index in the manifest gives both.
 */

import { isDamage, readsWithoutDamage } from '../base/errors.ts';
import type { BlockFile } from '../block-file/block-file.ts';
import { BlockWalk } from '../block-file/block-walk.ts';
import { openBlock, wholeBytes } from '../block-file/block.ts';
import { keyAfter, mergeRanges } from '../entries/key-ranges.ts';
import type { KeyRange } from '../entries/versioned-entry.ts';
import { FILE_HEADER_BYTES } from '../io/file-header.ts';
import type { Pace } from '../io/pacer.ts';
import { unqueued } from '../io/read-queue.ts';
import type { Codec } from '../ports/codec.ts';
import type { RunDescription } from '../ports/manifest.ts';
import type { Gap, RunLoss } from '../ports/run-damage.ts';
import type { BlockIndex } from './block-index.ts';
import { EntriesBlock } from './entries-block.ts';
import { readRanges } from './ranges-block.ts';
import type { RunBlocks } from './run-blocks.ts';
import { runFile, runFooterOf } from './run-footer.ts';

export interface SearchedRun extends Pick<RunDescription, 'number' | 'largestKey'> {
  readonly blocks: RunBlocks;
  readonly file: BlockFile;
  readonly codec: Codec;
}

/** Returns `undefined` if the file is intact and its whole index is readable. */
export async function findLoss(run: SearchedRun, pace: Pace): Promise<RunLoss | undefined> {
  const search = new LossSearch(run, pace);
  await search.entries();
  await search.ends();
  return search.found();
}

class LossSearch {
  readonly #run: SearchedRun;
  readonly #pace: Pace;
  readonly #ranges: KeyRange[] = [];
  readonly #gaps: Gap[] = [];
  /** True if there is damage outside the blocks of entries. */
  #damagedElsewhere = false;

  constructor(run: SearchedRun, pace: Pace) {
    this.#run = run;
    this.#pace = pace;
  }

  found(): RunLoss | undefined {
    if (this.#gaps.length === 0 && !this.#damagedElsewhere) return undefined;
    return { run: this.#run.number, ranges: mergeRanges([this.#ranges]), gaps: this.#gaps, valueFiles: [] };
  }

  async entries(): Promise<void> {
    const { blocks, file } = this.#run;
    let position = FILE_HEADER_BYTES;
    /** The first page of the unreadable pages that directly precede the current page, if there are any. */
    let unread: number | undefined;
    for (let page = 0; page < blocks.pages; page++) {
      const index = await this.#indexOf(page);
      if (index === undefined) {
        unread ??= page;
        continue;
      }
      if (unread !== undefined) await this.#walk(position, index.position(0), unread, blocks.firstKeyOf(page));
      unread = undefined;
      for (let block = 0; block < index.blocks; block++) await this.#check(index, page, block);
      position = index.position(index.blocks);
    }
    if (unread !== undefined) await this.#walk(position, runFooterOf(file).entriesEnd, unread, this.#end());
  }

  /** Checks the header, the footer and the range tombstones. */
  async ends(): Promise<void> {
    const { file, codec, number } = this.#run;
    const whole = await readsWithoutDamage(async () => {
      await file.checkEnds(runFile(number));
      await readRanges(file, codec);
    });
    if (!whole) this.#damagedElsewhere = true;
  }

  async #indexOf(page: number): Promise<BlockIndex | undefined> {
    try {
      return (await this.#run.blocks.pageForScan(page, unqueued)).index;
    } catch (error) {
      if (!isDamage(error)) throw error;
      this.#damagedElsewhere = true;
      return undefined;
    }
  }

  async #check(index: BlockIndex, page: number, block: number): Promise<void> {
    const pointer = index.pointer(block);
    const { position } = pointer;
    const bytes = wholeBytes(pointer);
    const whole = await readsWithoutDamage(async () => readEntries(await this.#run.blocks.fromDisk(pointer)));
    await this.#pace(bytes);
    if (whole) return;
    const from = block === 0 ? this.#run.blocks.firstKeyOf(page) : index.separator(block);
    const to = block + 1 < index.blocks ? index.separator(block + 1) : this.#endOf(page);
    this.#lose({ from: position, to: position + bytes }, { from, to });
  }

  /** Reads blocks whose index pages are unreadable. All blocks from the first damaged one to `end` are lost, since nothing locates them. */
  async #walk(start: number, end: number, page: number, to: Uint8Array | undefined): Promise<void> {
    const { file, blocks, codec } = this.#run;
    const walk = new BlockWalk(file, { start, end, pace: this.#pace });
    let position = start;
    let lastKey: Uint8Array | undefined;
    const whole = await readsWithoutDamage(async () => {
      for (let walked = await walk.next(); walked !== undefined; walked = await walk.next()) {
        const place = { file: file.path, offset: walked.pointer.position };
        lastKey = readEntries(new EntriesBlock(openBlock(walked.block, codec, place), place));
        position = walk.position;
      }
    });
    if (whole) return;
    const from = lastKey === undefined ? blocks.firstKeyOf(page) : keyAfter(lastKey);
    if (from !== undefined) this.#lose({ from: position, to: end }, { from, to });
  }

  #lose(gap: Gap, range: KeyRange): void {
    this.#gaps.push(gap);
    this.#ranges.push(range);
  }

  /** Returns the exclusive upper bound of a page's keys. */
  #endOf(page: number): Uint8Array | undefined {
    const { blocks } = this.#run;
    return page + 1 < blocks.pages ? blocks.firstKeyOf(page + 1) : this.#end();
  }

  #end(): Uint8Array | undefined {
    const { largestKey } = this.#run;
    return largestKey === undefined ? undefined : keyAfter(largestKey);
  }
}

/** Decodes every entry, so that a malformed one throws. Returns the last key. */
function readEntries(block: EntriesBlock): Uint8Array {
  for (let i = 0; i < block.count; i++) block.entryAt(i);
  return block.keyAt(block.count - 1);
}
