/**
 * Runs a compaction: writes the newest entry of each key to a new run. Values in value files stay there, unless the job
 * relocates their file. Relocated values are copied in their stored form, without decompression.
 */

import { compareBytes } from '../base/bytes.ts';
import { StorageError, unreadable } from '../base/errors.ts';
import { wholeBytes } from '../block-file/block.ts';
import { BlockCache } from '../cache/block-cache.ts';
import { disposed } from '../compaction/purge.ts';
import { coversKey, mergeRanges } from '../entries/key-ranges.ts';
import type { KeyRange, RunEntry, ValuePointer } from '../entries/versioned-entry.ts';
import { runFileName, valueFileName } from '../io/file-names.ts';
import type { ReadAhead } from '../io/read-ahead.ts';
import type { CompactionJob } from '../ports/job.ts';
import type { AddedRun } from '../ports/manifest.ts';
import { RunScanner } from '../sorted-run/run-scanner.ts';
import { type RunWriter, writeRun } from '../sorted-run/run-writer.ts';
import { ValueFile } from '../value-file/value-file.ts';
import type { JobPorts } from './flush.ts';

/** Returns `undefined` if nothing is left of the inputs. Throws `CLOSED` once it is cancelled. */
export async function mergeRuns(job: CompactionJob, ports: JobPorts): Promise<AddedRun | undefined> {
  const merge = new RunMerge(job, ports);
  try {
    await merge.open();
    return await writeRun(ports, job.plan, (writer) => merge.writeTo(writer));
  } finally {
    await merge.close();
  }
}

/** After this many bytes, the merge checks for cancellation, reports progress and applies the rate limit. */
const PACE_BYTES = 256 * 1024;

interface RelocatedFile {
  readonly file: ValueFile;
  /** `undefined` for a damaged file, in which a larger read could meet an unreadable sector. */
  readonly window: ReadAhead | undefined;
}

class RunMerge {
  readonly #job: CompactionJob;
  readonly #ports: JobPorts;
  /** Newest first. */
  readonly #inputs: RunScanner[] = [];
  readonly #relocated: Map<number, RelocatedFile> = new Map();
  /** The lost key ranges. Range tombstones replace their entries. */
  readonly #lost: readonly KeyRange[];
  #bytesRead = 0;
  #paced = 0;

  constructor(job: CompactionJob, ports: JobPorts) {
    this.#job = job;
    this.#ports = ports;
    this.#lost = job.cut?.ranges ?? [];
  }

  async open(): Promise<void> {
    const { cut } = this.#job;
    const uncached = { ...this.#ports, cache: new BlockCache(0) };
    for (const run of this.#job.inputs) {
      const open = (): Promise<RunScanner> =>
        cut === undefined ? RunScanner.open(uncached, run.number, run) : RunScanner.openDamaged(uncached, run, cut);
      this.#inputs.push(await readingOf(runFileName(run.number), open));
    }
    for (const description of this.#job.relocated) {
      const open = (): Promise<ValueFile> =>
        cut === undefined ? ValueFile.open(uncached, description) : ValueFile.openDamaged(uncached, description);
      const file = await readingOf(valueFileName(description.number), open);
      this.#relocated.set(description.number, { file, window: cut === undefined ? file.readAhead() : undefined });
    }
  }

  async close(): Promise<void> {
    for (const input of this.#inputs) await input.close();
    for (const { file } of this.#relocated.values()) await file.close();
  }

  async writeTo(writer: RunWriter): Promise<void> {
    await this.#supply();
    for (let first = this.#first(); first >= 0; first = this.#first()) {
      const entry = (this.#inputs[first] as RunScanner).current as RunEntry;
      const kept = this.#isDropped(entry.key, first) ? undefined : disposed(entry, this.#job.disposal);
      // Most entries need no `await`, which would cost as much as the rest of their work.
      const relocating = kept && this.#write(writer, kept);
      if (relocating !== undefined) await relocating;
      if (this.#advancePast(entry.key, first)) await this.#supply();
      if (writer.full) await writer.drain();
      // Count the bytes read too, because dropped entries also take time.
      if (this.#bytesRead + writer.bytes - this.#paced >= PACE_BYTES) await this.#pause(writer);
    }
    if (this.#job.disposal.oldest) return;
    for (const range of mergeRanges([...this.#inputs.map(({ ranges }) => ranges), this.#lost])) writer.addRange(range);
  }

  /** Returns the input with the smallest key, the newest on a tie, or -1 at the end. */
  #first(): number {
    let found = -1;
    let key: Uint8Array | undefined;
    for (let i = 0; i < this.#inputs.length; i++) {
      const { current } = this.#inputs[i] as RunScanner;
      if (current === undefined || (key !== undefined && compareBytes(current.key, key) >= 0)) continue;
      found = i;
      key = current.key;
    }
    return found;
  }

  /** True if the entry is lost, or a range tombstone of a newer input covers it. */
  #isDropped(key: Uint8Array, input: number): boolean {
    if (this.#lost.length > 0 && coversKey(this.#lost, key)) return true;
    for (let i = 0; i < input; i++) if (coversKey((this.#inputs[i] as RunScanner).ranges, key)) return true;
    return false;
  }

  /** Advances every input that is at this key. Returns true if one of them needs its next block. */
  #advancePast(key: Uint8Array, first: number): boolean {
    let needsData = false;
    for (let i = first; i < this.#inputs.length; i++) {
      const input = this.#inputs[i] as RunScanner;
      if (input.current === undefined || (i > first && compareBytes(input.current.key, key) !== 0)) continue;
      input.advance();
      needsData ||= input.needsData;
    }
    return needsData;
  }

  async #supply(): Promise<void> {
    for (const input of this.#inputs) {
      if (input.needsData) this.#bytesRead += await readingOf(input.file.path, () => input.supply());
    }
  }

  /** Returns a promise only if the value must be relocated. */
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
    const done = this.#bytesRead + writer.bytes;
    const bytes = done - this.#paced;
    this.#paced = done;
    control.progressed?.({ bytesRead: this.#bytesRead, bytesWritten: writer.bytes });
    await pace(bytes);
  }
}

/** Turns an I/O error into a `CorruptionError` that names the file. */
async function readingOf<T>(file: string, read: () => Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (error) {
    throw unreadable(error, file);
  }
}
