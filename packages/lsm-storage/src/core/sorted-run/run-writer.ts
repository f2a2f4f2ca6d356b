/**
 * Writes a sorted run, and a value file for its large values. Entries must come in key order, and so must range
 * tombstones, but the two may be interleaved freely.
 */

import { copyBytes } from '../base/bytes.ts';
import { BlockFileWriter } from '../block-file/block-file-writer.ts';
import { type KeyRange, PackedValue, type RunEntry, type VersionedEntry } from '../entries/versioned-entry.ts';
import { FRAGMENT_VERSION } from '../io/file-header.ts';
import { runFileName, valueFileName } from '../io/file-names.ts';
import type { RunPlan } from '../ports/job.ts';
import type { AddedRun, RunPage } from '../ports/manifest.ts';
import type { FilePorts } from '../ports/storage-ports.ts';
import { ValueFileWriter } from '../value-file/value-file-writer.ts';
import { EntriesBlockWriter } from './entries-block-writer.ts';
import { encodeRanges } from './ranges-block.ts';
import { numbersOfFooter, runFile } from './run-footer.ts';
import { RunPagesWriter } from './run-pages.ts';
import { RunSummary } from './run-summary.ts';

/** A block of value pointers may be this many times as long as the longest block of inline values. */
const POINTERS_FACTOR = 2;

/** The raw size of the shortest block, as a share of the longest. */
const SHORTEST_SHARE = 1 / 4;
/** Blocks get the full `blockBytes` once the bytes that compression saves are this many times the compressed size. */
const SAVINGS_FOR_FULL_SIZE = 6;

/**
 * Lets `fill` write a run, then syncs it, its value file and the directory, so that the manifest may list them. Returns
 * `undefined` if nothing was added. An empty or failed run leaves no file.
 */
export async function writeRun(
  { fileSystem, codec }: FilePorts,
  plan: RunPlan,
  fill: (writer: RunWriter) => Promise<void>,
): Promise<AddedRun | undefined> {
  const run = new BlockFileWriter(
    fileSystem,
    runFile(plan.run),
    codec,
    plan.window === undefined ? undefined : FRAGMENT_VERSION,
  );
  const values = new ValueFileWriter(fileSystem, codec, plan.valueFile);
  try {
    const writer = new RunWriter(run, values, plan);
    await fill(writer);
    const valueFile = await values.finish();
    // A repair prefers a finished fragment to its inputs, so a crash must not leave a fragment without its value file.
    if (valueFile !== undefined && plan.window !== undefined) await fileSystem.syncDirectory('');
    const added = await writer.finish(valueFile);
    if (added !== undefined) await fileSystem.syncDirectory('');
    return added;
  } catch (error) {
    await run.abandon();
    await values.abandon();
    throw error;
  }
}

export function fileNamesOf({ run, valueFile }: AddedRun): string[] {
  return [runFileName(run.number), ...(valueFile === undefined ? [] : [valueFileName(valueFile.number)])];
}

/** {@link writeRun} creates this writer. It does not copy the entries, so their bytes must not change before the run is finished. */
export class RunWriter {
  readonly #run: BlockFileWriter;
  readonly #values: ValueFileWriter;
  readonly #plan: RunPlan;
  readonly #block: EntriesBlockWriter = new EntriesBlockWriter();
  readonly #summary: RunSummary = new RunSummary();
  readonly #pages: RunPage[] = [];
  readonly #pagesWriter: RunPagesWriter = new RunPagesWriter((page) => this.#pages.push(page));
  readonly #ranges: KeyRange[] = [];
  /**
   * The current target size of a block. A cache miss reads, checks and decompresses a whole block. So only data that
   * compresses well gets longer blocks, which improves its compression further.
   */
  #blockBytes: number;
  /** The greatest key of the finished blocks. */
  #indexedKey: Uint8Array | undefined;
  #window: KeyRange | undefined;

  constructor(run: BlockFileWriter, values: ValueFileWriter, plan: RunPlan) {
    this.#run = run;
    this.#values = values;
    this.#plan = plan;
    this.#window = plan.window;
    this.#blockBytes = plan.blockBytes * SHORTEST_SHARE;
  }

  /** The size of the finished blocks of both files. */
  get bytes(): number {
    return this.#run.position + this.#values.bytes;
  }

  get isEmpty(): boolean {
    return this.#summary.size === 0;
  }

  /** True if the run file has this size, or the value file twice this size. */
  hasReached(fragmentBytes: number): boolean {
    return this.#run.position >= fragmentBytes || this.#values.bytes >= 2 * fragmentBytes;
  }

  /** True if a write buffer is full, so the caller should call `drain`. */
  get full(): boolean {
    return this.#run.full || this.#values.full;
  }

  /**
   * Keys must ascend strictly. Large and packed values go to the value file, and a pointer is kept as it is. `value`
   * overrides the entry's own.
   */
  add(entry: VersionedEntry, value: VersionedEntry['value'] = entry.value): void {
    const placed: RunEntry = { key: entry.key, meta: entry.meta, deadline: entry.deadline, value: this.#placed(value) };
    const maxBytes = POINTERS_FACTOR * this.#plan.blockBytes;
    if (this.#block.isInflatedBy(placed.key, maxBytes)) this.#finishBlock();
    this.#summary.add(placed);
    this.#pagesWriter.addKey(placed.key);
    this.#block.add(placed);
    if (this.#block.isFull(this.#blockBytes, maxBytes)) this.#finishBlock();
  }

  /** Adds a range tombstone, which deletes entries of older runs only. Ranges must be added in key order and must not overlap. */
  addRange(range: KeyRange): void {
    this.#ranges.push(range);
    this.#summary.addRange(range);
  }

  /** Ends the window of a fragment where the next fragment begins. */
  endWindowAt(to: Uint8Array | undefined): void {
    this.#window &&= { from: this.#window.from, to };
  }

  /** Writes out the full buffers. Do not add anything until this resolves. */
  async drain(): Promise<void> {
    await this.#values.drain();
    await this.#run.drain();
  }

  /** Syncs the run file, but not its directory. The value file must be finished. */
  async finish(valueFile: AddedRun['valueFile']): Promise<AddedRun | undefined> {
    if (this.isEmpty) return undefined;
    if (this.#block.count > 0) this.#finishBlock();
    this.#pagesWriter.finish();
    const { run: number, firstSequence, lastSequence } = this.#plan;
    const summary = this.#summary.describe();
    const entriesEnd = this.#run.position;
    for (const raw of encodeRanges(this.#ranges)) this.#run.append('ranges', raw);
    for (const raw of encodeRanges(this.#window === undefined ? [] : [this.#window])) this.#run.append('window', raw);
    const file = await this.#run.finish(numbersOfFooter({ entriesEnd, ...summary, firstSequence, lastSequence }));
    return { run: { number, ...file, ...summary, firstSequence, lastSequence }, pages: this.#pages, valueFile };
  }

  /** Returns the value to store inline, or writes it to the value file and returns its pointer. */
  #placed(value: VersionedEntry['value']): RunEntry['value'] {
    if (value instanceof PackedValue) return this.#values.appendPacked(value);
    const separate = value instanceof Uint8Array && value.length >= this.#plan.separateBytes;
    return separate ? this.#values.append(value) : value;
  }

  #finishBlock(): void {
    const firstKey = this.#block.firstKey as Uint8Array;
    const lastKey = copyBytes(this.#block.lastKey as Uint8Array);
    const raw = this.#block.finish();
    const pointer = this.#run.append('entries', raw);
    this.#pagesWriter.addBlock(this.#indexedKey, firstKey, pointer);
    this.#indexedKey = lastKey;
    const saved = raw.length / pointer.storedLength - 1;
    this.#blockBytes = this.#plan.blockBytes * Math.min(1, Math.max(SHORTEST_SHARE, saved / SAVINGS_FOR_FULL_SIZE));
  }
}
