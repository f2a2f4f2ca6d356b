/**
 * Runs a compaction, or one step of it: writes the newest entry of each key to new run files. Values in value files stay
 * there, unless the job relocates their file. Relocated values are copied in their stored form, without decompression.
 */

import { compareBytes } from '../base/bytes.ts';
import { StorageError } from '../base/errors.ts';
import { wholeBytes } from '../block-file/block.ts';
import { BlockCache } from '../cache/block-cache.ts';
import { disposed } from '../compaction/purge.ts';
import { ALL_KEYS, clipRanges, coversKey, endsAfter, mergeRanges } from '../entries/key-ranges.ts';
import type { KeyRange, RunEntry, ValuePointer } from '../entries/versioned-entry.ts';
import { runFileName, valueFileName } from '../io/file-names.ts';
import type { ReadAhead } from '../io/read-ahead.ts';
import type { CompactionJob, JobResult, RunPlan } from '../ports/job.ts';
import type { AddedRun, RunDescription } from '../ports/manifest.ts';
import { RunScanner } from '../sorted-run/run-scanner.ts';
import { fileNamesOf, type RunWriter, writeRun } from '../sorted-run/run-writer.ts';
import { ValueFile } from '../value-file/value-file.ts';
import type { JobPorts } from './flush.ts';
import { MergeInput, readingOf } from './merge-input.ts';

/** Merges the inputs of a compaction job. Throws `CLOSED` once the job is cancelled. A failed job leaves no file. */
export async function mergeRuns(job: CompactionJob, ports: JobPorts): Promise<JobResult> {
  const merge = new RunMerge(job, ports);
  try {
    await merge.open();
    return await merge.write();
  } catch (error) {
    await merge.abandon();
    throw error;
  } finally {
    await merge.close();
  }
}

/** The default of {@link JobPorts.paceBytes}. */
const PACE_BYTES = 256 * 1024;

interface RelocatedFile {
  readonly file: ValueFile;
  /** The read-ahead buffer. It is `undefined` for a damaged file, in which a larger read could hit an unreadable sector. */
  readonly window: ReadAhead | undefined;
}

class RunMerge {
  readonly #job: CompactionJob;
  readonly #ports: JobPorts;
  /** The input runs, newest first. */
  readonly #inputs: MergeInput[] = [];
  readonly #scanners: RunScanner[] = [];
  readonly #written: AddedRun[] = [];
  readonly #relocated: Map<number, RelocatedFile> = new Map();
  /** The key ranges that damage has made unreadable. The output gets range tombstones for them, so that older versions do not reappear. */
  readonly #lost: readonly KeyRange[];
  /** The entries in these ranges are dropped: they are lost, or deleted by a run outside this merge. */
  readonly #dropped: readonly KeyRange[];
  /** The range tombstones of the output. */
  #ranges: readonly KeyRange[] = [];
  #droppedValueBytes = 0;
  /** The size of the finished files. */
  #bytesWritten = 0;
  #bytesRead = 0;
  #paced = 0;

  constructor(job: CompactionJob, ports: JobPorts) {
    this.#job = job;
    this.#ports = ports;
    this.#lost = clipRanges(job.cut?.ranges ?? [], job.step?.window ?? ALL_KEYS);
    this.#dropped = mergeRanges([this.#lost, job.deleted ?? []]);
  }

  async open(): Promise<void> {
    const { cut, inputs, step, plan, disposal } = this.#job;
    const uncached = { ...this.#ports, cache: new BlockCache(0) };
    let runStart = 0;
    for (const [i, run] of inputs.entries()) {
      const open = (): Promise<RunScanner> =>
        cut === undefined
          ? RunScanner.open(uncached, run.number, run, step?.starts[i])
          : RunScanner.openDamaged(uncached, run, cut);
      this.#scanners.push(await readingOf(runFileName(run.number), open));
      if (step !== undefined && inputs[i + 1]?.firstSequence === run.firstSequence) continue;
      const window = step === undefined || run.firstSequence === plan.firstSequence ? ALL_KEYS : step.window;
      this.#inputs.push(new MergeInput(this.#scanners.slice(runStart), window));
      runStart = i + 1;
    }
    if (!disposal.oldest) this.#ranges = mergeRanges([...this.#inputs.map(({ ranges }) => ranges), this.#lost]);
    for (const description of this.#job.relocated) {
      const open = (): Promise<ValueFile> =>
        cut === undefined ? ValueFile.open(uncached, description) : ValueFile.openDamaged(uncached, description);
      const file = await readingOf(valueFileName(description.number), open);
      this.#relocated.set(description.number, { file, window: cut === undefined ? file.readAhead() : undefined });
    }
  }

  async close(): Promise<void> {
    for (const scanner of this.#scanners) await scanner.close();
    for (const { file } of this.#relocated.values()) await file.close();
  }

  /** Removes the files written so far. If a removal fails, the next open removes the file, because the manifest does not list it. */
  async abandon(): Promise<void> {
    for (const name of this.#written.flatMap(fileNamesOf))
      await this.#ports.fileSystem.remove(name).catch(() => undefined);
  }

  async write(): Promise<JobResult> {
    const { plan, step, inputs } = this.#job;
    const numbers = [{ run: plan.run, valueFile: plan.valueFile }, ...(step?.numbers ?? [])];
    const { from: start, to } = step?.outputWindow ?? ALL_KEYS;
    await this.#supply();
    let from: Uint8Array | undefined = start;
    while (from !== undefined && endsAfter(to, from)) {
      const filePlan = { ...plan, ...numbers.shift() };
      // Stop splitting the output when only one file number is left: the part of the last input beyond the step's key range needs that
      // number.
      const maxBytes = step !== undefined && numbers.length > 1 ? step.fragmentBytes : Infinity;
      from = await this.#writeFile(filePlan, { from, to }, maxBytes);
    }
    if (to !== undefined) {
      // No newer entry is merged into the part beyond the window, so that part keeps its sequence range.
      const { lastSequence } = inputs.at(-1) as RunDescription;
      await this.#writeFile({ ...plan, ...numbers.shift(), lastSequence }, { from: to, to: step?.restEnd }, Infinity);
    }
    const [added, ...further] = this.#written;
    return { added, further, droppedValueBytes: this.#droppedValueBytes };
  }

  /** Writes one output file of about `maxBytes` at most, and returns the key at which the next file begins. */
  async #writeFile(plan: RunPlan, { from, to }: KeyRange, maxBytes: number): Promise<Uint8Array | undefined> {
    let end = to;
    const window = this.#job.step && { from, to };
    const added = await writeRun(this.#ports, { ...plan, window }, async (writer) => {
      end = await this.#writeEntries(writer, to, maxBytes);
      writer.endWindowAt(end);
      const ranges = writer.isEmpty && this.#job.disposal.oldest ? this.#placeholder() : this.#ranges;
      for (const range of clipRanges(ranges, { from, to: end })) writer.addRange(range);
      this.#bytesWritten += writer.bytes;
    });
    if (added !== undefined) this.#written.push(added);
    return end;
  }

  /**
   * Returns the range tombstone for a fragment of the oldest run that has no entry left. Without a file, a repair could
   * not know that the keys of its window are deleted.
   */
  #placeholder(): KeyRange[] {
    const { step } = this.#job;
    return step === undefined ? [] : clipRanges([step.window], step.outputWindow);
  }

  /** Writes the merged entries before `to`. Returns `to`, or the first unwritten key if the file reaches `maxBytes` earlier. */
  async #writeEntries(
    writer: RunWriter,
    to: Uint8Array | undefined,
    maxBytes: number,
  ): Promise<Uint8Array | undefined> {
    const { paceBytes = PACE_BYTES } = this.#ports;
    for (let first = this.#first(); first >= 0; first = this.#first()) {
      const entry = (this.#inputs[first] as MergeInput).current as RunEntry;
      if (!endsAfter(to, entry.key)) break;
      if (writer.hasReached(maxBytes)) return entry.key;
      const isDropped = this.#isDropped(entry.key, first);
      if (isDropped) this.#droppedValueBytes += separatedBytes(entry);
      const kept = isDropped ? undefined : disposed(entry, this.#job.disposal);
      // Await only a relocation, because an `await` would cost as much as all other work for an entry.
      const relocating = kept && this.#write(writer, kept);
      if (relocating !== undefined) await relocating;
      if (this.#advancePast(entry.key, first)) await this.#supply();
      if (writer.full) await writer.drain();
      // The bytes read count towards the rate limit too, because a merge that drops most entries writes little but still uses the disk.
      if (this.#bytesRead + this.#bytesWritten + writer.bytes - this.#paced >= paceBytes) await this.#pause(writer);
    }
    return to;
  }

  /** Returns the input with the smallest key, the newest on a tie, or -1 at the end. */
  #first(): number {
    let found = -1;
    let key: Uint8Array | undefined;
    for (let i = 0; i < this.#inputs.length; i++) {
      const { current } = this.#inputs[i] as MergeInput;
      if (current === undefined || (key !== undefined && compareBytes(current.key, key) >= 0)) continue;
      found = i;
      key = current.key;
    }
    return found;
  }

  /** True if the entry is lost, or a range tombstone of a newer run covers it. */
  #isDropped(key: Uint8Array, input: number): boolean {
    if (this.#dropped.length > 0 && coversKey(this.#dropped, key)) return true;
    for (let i = 0; i < input; i++) if (coversKey((this.#inputs[i] as MergeInput).ranges, key)) return true;
    return false;
  }

  /** Advances every input that is at this key. Returns true if one of them needs its next block. */
  #advancePast(key: Uint8Array, first: number): boolean {
    let needsData = false;
    for (let i = first; i < this.#inputs.length; i++) {
      const input = this.#inputs[i] as MergeInput;
      if (input.current === undefined || (i > first && compareBytes(input.current.key, key) !== 0)) continue;
      input.advance();
      needsData ||= input.needsData;
    }
    return needsData;
  }

  async #supply(): Promise<void> {
    for (const input of this.#inputs) {
      if (input.needsData) this.#bytesRead += await input.supply();
    }
  }

  /** Adds an entry to the output. Returns a promise only if its value must first be read from a relocated value file. */
  #write(writer: RunWriter, entry: RunEntry): Promise<void> | undefined {
    const { value } = entry;
    const from = value === undefined || value instanceof Uint8Array ? undefined : this.#relocated.get(value.file);
    if (from !== undefined) return this.#relocate(writer, entry, from);
    writer.add(entry);
    return undefined;
  }

  async #relocate(writer: RunWriter, entry: RunEntry, { file, window }: RelocatedFile): Promise<void> {
    const pointer = entry.value as ValuePointer;
    const stored = await readingOf(file.file.path, () => file.readStored(pointer, window));
    this.#bytesRead += wholeBytes(pointer);
    writer.add(entry, stored);
  }

  async #pause(writer: RunWriter): Promise<void> {
    const { control, pace } = this.#ports;
    if (control.cancelled()) throw new StorageError('CLOSED', 'the compaction was cancelled');
    const done = this.#bytesRead + this.#bytesWritten + writer.bytes;
    const bytes = done - this.#paced;
    this.#paced = done;
    control.progressed?.({ bytesRead: this.#bytesRead, bytesWritten: this.#bytesWritten + writer.bytes });
    await pace(bytes);
  }
}

function separatedBytes({ value }: RunEntry): number {
  return value === undefined || value instanceof Uint8Array ? 0 : wholeBytes(value);
}
