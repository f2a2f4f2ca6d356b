/**
 * Estimates the hidden garbage of value files: values that a newer run has overwritten or deleted, but to which an older
 * run still points. Only a merge of both runs shows it in the manifest. Scavenger (arXiv 2508.13909) describes the problem.
 *
 * A sample of each run's keys is looked up in the older runs. Later flushes and merges of other runs do not change
 * which values a run overwrites, so each run is sampled once.
 */

import { wholeBytes } from '../block-file/block.ts';
import { hashKey } from '../entries/key-hash.ts';
import type { DiskReader } from '../io/read-queue.ts';
import type { SortedRun } from '../sorted-run/sorted-run.ts';
import { referencedBytes } from './compaction-plan.ts';
import { MIN_HIDDEN_BYTES } from './plan-garbage.ts';

/** A run gets one sample for this many entries, so sampling costs a small share of writing it. */
const ENTRIES_PER_SAMPLE = 256;
const MIN_SAMPLES = 32;
/** The standard error of the overwritten share is then at most 3 percentage points. */
const MAX_SAMPLES = 256;

/** All lists of runs must be newest first. */
export class Overwrites {
  /** The bytes of older values that each run overwrites. */
  readonly #bytes: WeakMap<SortedRun, number> = new WeakMap();

  /** The hidden garbage, as far as the runs have been sampled. */
  bytesIn(runs: readonly SortedRun[]): number {
    return aboveValues(runs).reduce((bytes, run) => bytes + (this.#bytes.get(run) ?? 0), 0);
  }

  lacksSample(runs: readonly SortedRun[]): boolean {
    return aboveValues(runs).some((run) => !this.#bytes.has(run));
  }

  /**
   * Samples the new runs, until `cancelled` returns true. Counts nothing for a run if a read fails, and leaves damage to
   * readers and compactions to report.
   */
  async sample(runs: readonly SortedRun[], reader: DiskReader, cancelled: () => boolean): Promise<void> {
    for (const [i, run] of aboveValues(runs).entries()) {
      if (this.#bytes.has(run)) continue;
      const bytes = await overwrittenBy(run, runs.slice(i + 1), reader, cancelled).catch(() => 0);
      if (bytes === undefined) return;
      this.#bytes.set(run, bytes);
    }
  }
}

/** Returns the newest runs, down to the last one that has enough values below it to be worth sampling. */
function aboveValues(runs: readonly SortedRun[]): readonly SortedRun[] {
  let below = 0;
  const end = runs.findLastIndex((run) => (below += referencedBytes(run.description)) >= MIN_HIDDEN_BYTES);
  return runs.slice(0, Math.max(0, end));
}

/** Resolves to `undefined` if it was cancelled. */
async function overwrittenBy(
  run: SortedRun,
  older: readonly SortedRun[],
  reader: DiskReader,
  cancelled: () => boolean,
): Promise<number | undefined> {
  const { entries } = run.description;
  if (entries === 0) return 0;
  const count = Math.min(MAX_SAMPLES, Math.max(MIN_SAMPLES, Math.ceil(entries / ENTRIES_PER_SAMPLE)));
  let weights = 0;
  let bytes = 0;
  for await (const { key, weight } of run.sampleKeys(count, reader)) {
    if (cancelled()) return undefined;
    weights += weight;
    if (!run.deletedByRange(key)) bytes += weight * (await separatedBytes(key, older, reader));
  }
  // One very large value in the sample must not stand for more than there is.
  const below = older.reduce((sum, { description }) => sum + referencedBytes(description), 0);
  return Math.min(below, Math.round((bytes / weights) * entries));
}

/** The bytes that the newest entry of a key has in a value file. */
async function separatedBytes(key: Uint8Array, runs: readonly SortedRun[], reader: DiskReader): Promise<number> {
  const hash = hashKey(key);
  for (const run of runs) {
    const entry = await run.find(key, hash, reader);
    if (entry !== undefined) return entry.value !== undefined && 'file' in entry.value ? wholeBytes(entry.value) : 0;
    if (run.deletedByRange(key)) return 0;
  }
  return 0;
}
