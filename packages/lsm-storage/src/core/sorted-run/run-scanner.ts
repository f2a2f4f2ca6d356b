/**
 * Reads a run from its first entry to its last, using only its file. Compactions on worker threads and repair use it.
 * It reads far ahead and checks everything.
 */

import { CorruptionError } from '../base/errors.ts';
import { BlockFile, type RecordedFile } from '../block-file/block-file.ts';
import { BlockWalk, type WalkOptions } from '../block-file/block-walk.ts';
import { openBlock, wholeBytes } from '../block-file/block.ts';
import type { BlockPointer, KeyRange, RunEntry } from '../entries/versioned-entry.ts';
import type { Pace } from '../io/pacer.ts';
import type { Codec } from '../ports/codec.ts';
import type { RunDescription } from '../ports/manifest.ts';
import type { KnownRun, RunFooter } from '../ports/run-damage.ts';
import type { FilePorts } from '../ports/storage-ports.ts';
import { EntriesBlock } from './entries-block.ts';
import { readRanges } from './ranges-block.ts';
import { numbersOfFooter, runFile, runFooterOf } from './run-footer.ts';

export interface ScannedBlock {
  readonly pointer: BlockPointer;
  readonly entries: EntriesBlock;
}

export class RunScanner {
  readonly file: BlockFile;
  readonly footer: RunFooter;
  /** The range tombstones of the run. */
  readonly ranges: readonly KeyRange[];
  readonly #codec: Codec;
  readonly #walk: BlockWalk;
  #block: EntriesBlock | undefined;
  #lastBlock: EntriesBlock | undefined;
  #at = 0;
  #ended = false;
  #current: RunEntry | undefined;

  /** The caller supplies the run's range tombstones in `ranges`. `options.pace` limits the read rate. */
  constructor(
    file: BlockFile,
    ranges: readonly KeyRange[],
    codec: Codec,
    options: Pick<WalkOptions, 'pace' | 'gaps' | 'start'>,
  ) {
    this.file = file;
    this.footer = runFooterOf(file);
    this.ranges = ranges;
    this.#codec = codec;
    this.#walk = new BlockWalk(file, { end: this.footer.entriesEnd, ...options });
  }

  /**
   * Opens a run file and checks that it matches `recorded`. Without `recorded`, any complete run with this number is accepted. `start`
   * is the position of the first block to read.
   */
  static async open(
    { fileSystem, codec }: FilePorts,
    number: number,
    recorded?: RecordedFile,
    start?: number,
  ): Promise<RunScanner> {
    const file = await BlockFile.open(fileSystem, runFile(number), recorded);
    try {
      const { ranges } = await readRanges(file, codec);
      return new RunScanner(file, ranges, codec, { start });
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /** Scans a file that is already open. `pace` limits the read rate. */
  static async over(file: BlockFile, codec: Codec, pace?: Pace): Promise<RunScanner> {
    const { ranges } = await readRanges(file, codec);
    return new RunScanner(file, ranges, codec, { pace });
  }

  /** Creates a scanner that reads only the undamaged blocks of entries. */
  static async openDamaged(
    { fileSystem, codec }: FilePorts,
    { number, bytes, footerChecksum }: RunDescription,
    { footer, tombstones, gaps }: KnownRun,
  ): Promise<RunScanner> {
    const known = { bytes, footerChecksum, footer: numbersOfFooter(footer) };
    return new RunScanner(await BlockFile.openDamaged(fileSystem, runFile(number), known), tombstones, codec, { gaps });
  }

  /** True if the next block must be loaded before `current` is known. */
  get needsData(): boolean {
    return this.#block === undefined && !this.#ended;
  }

  /** Reads the next block; returns the bytes that it takes in the file. */
  async supply(): Promise<number> {
    const next = await this.nextBlock();
    this.#block = next?.entries;
    this.#at = 0;
    this.#ended = next === undefined;
    return next === undefined ? 0 : wholeBytes(next.pointer);
  }

  /** The current entry, or `undefined` if the scanner needs data or has ended. Meta and value are views of the block. */
  get current(): RunEntry | undefined {
    if (this.#current === undefined) this.#current = this.#block?.entryAt(this.#at);
    return this.#current;
  }

  /** Moves to the next entry; there must be a current one. */
  advance(): void {
    this.#current = undefined;
    this.#at++;
    if (this.#at === this.#block?.count) this.#block = undefined;
  }

  /** Returns the next whole block instead of single entries, or `undefined` at the end. */
  async nextBlock(): Promise<ScannedBlock | undefined> {
    const walked = await this.#walk.next();
    if (walked === undefined) return undefined;
    const { pointer, kind, block } = walked;
    const place = { file: this.file.path, offset: pointer.position };
    if (kind !== 'entries') throw new CorruptionError(place.file, place.offset, 'the block is not a block of entries');
    this.#lastBlock = new EntriesBlock(openBlock(block, this.#codec, place), place);
    return { pointer, entries: this.#lastBlock };
  }

  /** The greatest key of the blocks read so far. */
  get lastKey(): Uint8Array | undefined {
    return this.#lastBlock?.keyAt(this.#lastBlock.count - 1);
  }

  async close(): Promise<void> {
    await this.file.close();
  }
}
