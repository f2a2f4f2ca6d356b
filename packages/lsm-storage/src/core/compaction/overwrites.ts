/**
 * Estimates the hidden garbage of value files: values that a newer run has overwritten or deleted, but to which an older
 * run still points. Only a merge of both runs shows it in the manifest. Scavenger (arXiv 2508.13909) describes the problem.
 *
 * A sample of each run's keys is looked up in the older runs. Later flushes and merges of other runs do not change
 * which values a run overwrites, so each run is sampled once.
 *
 * That sample may miss the few keys that overwrite large values. So while space is short, a sample of the older runs' bytes
 * is also looked up in the newer run, and the larger total counts.
 */

import { wholeBytes } from '../block-file/block.ts';
import { hashKey } from '../entries/key-hash.ts';
import type { DiskReader } from '../io/read-queue.ts';
import { bytesOf, referencedBytes } from '../manifest/run-outline.ts';
import type { Weight } from '../sorted-run/byte-sample.ts';
import type { Run } from '../sorted-run/run.ts';
import { MIN_HIDDEN_BYTES } from './plan-garbage.ts';
import { MIN_RECLAIMED_BYTES } from './plan-reclaim.ts';

/** A run gets one sample for this many entries, so sampling costs a small share of writing it. */
const ENTRIES_PER_SAMPLE = 256;
const MIN_SAMPLES = 32;
/** The standard error of the overwritten share is then at most 3 percentage points. */
const MAX_SAMPLES = 256;

/** The size of overwritten entries in the runs, and of their values in value files. */
type Overwritten = Weight;

const NOTHING: Overwritten = { runBytes: 0, valueBytes: 0 };

/** All lists of runs must be newest first. */
export class Overwrites {
  /** The data that each run overwrites in the older ones. */
  readonly #bytes: WeakMap<Run, Overwritten> = new WeakMap();
  /** The data that each run overwrites, estimated from a sample of the older runs' bytes. */
  readonly #weighed: WeakMap<Run, Overwritten> = new WeakMap();
  readonly #isSpaceShort: () => boolean;

  /** While `isSpaceShort` returns true, runs are sampled even if no older run points to value files. */
  constructor(isSpaceShort: () => boolean) {
    this.#isSpaceShort = isSpaceShort;
  }

  /** Returns the size of the overwritten entries and values in these runs, as far as the runs have been sampled. */
  in(runs: readonly Run[]): Overwritten {
    const larger = (newer: readonly Run[], name: keyof Overwritten): number => {
      const totalIn = (estimates: WeakMap<Run, Overwritten>): number =>
        newer.reduce((sum, run) => sum + (estimates.get(run)?.[name] ?? 0), 0);
      return Math.max(totalIn(this.#bytes), Math.round(totalIn(this.#weighed)));
    };
    return { runBytes: larger(runs.slice(0, -1), 'runBytes'), valueBytes: larger(aboveValues(runs), 'valueBytes') };
  }

  lacksSample(runs: readonly Run[]): boolean {
    const lacksWeight = this.#worthWeighing(runs).some((run) => !this.#weighed.has(run));
    return lacksWeight || this.#worthSampling(runs).some((run) => !this.#bytes.has(run));
  }

  /**
   * Samples the new runs, until `cancelled` returns true. Counts nothing for a run if a read fails, and leaves damage to
   * readers and compactions to report.
   */
  async sample(runs: readonly Run[], reader: DiskReader, cancelled: () => boolean): Promise<void> {
    for (const [i, run] of this.#worthSampling(runs).entries()) {
      if (this.#bytes.has(run)) continue;
      const bytes = await overwrittenBy(run, runs.slice(i + 1), reader, cancelled).catch(() => NOTHING);
      if (bytes === undefined) return;
      this.#bytes.set(run, bytes);
    }
    for (const [i, run] of this.#worthWeighing(runs).entries()) {
      if (this.#weighed.has(run)) continue;
      const bytes = await weighOverwritten(run, runs.slice(i + 1), reader, cancelled).catch(() => NOTHING);
      if (bytes === undefined) return;
      this.#weighed.set(run, bytes);
    }
  }

  #worthWeighing(runs: readonly Run[]): readonly Run[] {
    return runs.slice(1).some(isLarge) && this.#isSpaceShort() ? runs.slice(0, -1) : [];
  }

  #worthSampling(runs: readonly Run[]): readonly Run[] {
    const olderBytes = bytesOf(runs.slice(1).map((run) => run.description));
    return olderBytes >= MIN_HIDDEN_BYTES && this.#isSpaceShort() ? runs.slice(0, -1) : aboveValues(runs);
  }
}

/**
 * Returns the runs whose older runs point to at least `MIN_HIDDEN_BYTES` of values. Other runs cannot overwrite enough
 * to be worth sampling.
 */
function aboveValues(runs: readonly Run[]): readonly Run[] {
  let below = 0;
  const end = runs.findLastIndex((run) => (below += referencedBytes(run.description)) >= MIN_HIDDEN_BYTES);
  return runs.slice(0, Math.max(0, end));
}

/** Estimates the bytes that a run overwrites in older runs. Resolves to `undefined` if cancelled. */
async function overwrittenBy(
  run: Run,
  older: readonly Run[],
  reader: DiskReader,
  cancelled: () => boolean,
): Promise<Overwritten | undefined> {
  const { entries } = run.description;
  if (entries === 0) return NOTHING;
  const count = Math.min(MAX_SAMPLES, Math.max(MIN_SAMPLES, Math.ceil(entries / ENTRIES_PER_SAMPLE)));
  let runBytes = 0;
  let valueBytes = 0;
  for await (const { key, weight } of run.sampleKeys(count, reader)) {
    if (cancelled()) return undefined;
    if (run.deletedByRange(key)) continue;
    const found = await sizeOfNewest(key, older, reader);
    const represented = (weight / count) * entries;
    runBytes += represented * found.runBytes;
    valueBytes += represented * found.valueBytes;
  }
  // Cap the estimate at the values of the older runs, because one very large value in the sample could inflate it.
  const below = older.reduce((sum, { description }) => sum + referencedBytes(description), 0);
  return { runBytes, valueBytes: Math.min(below, Math.round(valueBytes)) };
}

/** Estimates the bytes that a run overwrites, from the byte samples of the older runs. Resolves to `undefined` if cancelled. */
async function weighOverwritten(
  run: Run,
  older: readonly Run[],
  reader: DiskReader,
  cancelled: () => boolean,
): Promise<Overwritten | undefined> {
  const sum = { runBytes: 0, valueBytes: 0 };
  for (const [i, base] of older.entries()) {
    const sample = isLarge(base) ? await base.sampleByBytes(reader, cancelled) : [];
    for (const { key, runBytes, valueBytes } of sample ?? []) {
      if (cancelled()) break;
      if ((await run.find(key, hashKey(key), reader)) === undefined) continue;
      // Skip an entry that a run in between already overwrites, or that a range tombstone deletes, so that no entry is counted twice.
      const between = older.slice(0, i);
      if ([run, ...between].some((each) => each.deletedByRange(key))) continue;
      if ((await sizeOfNewest(key, between, reader)) !== NOTHING) continue;
      sum.runBytes += runBytes;
      sum.valueBytes += valueBytes;
    }
  }
  return cancelled() ? undefined : sum;
}

/** True if a run is large enough to be sampled by bytes. A smaller run cannot contain enough garbage to be worth the sample. */
export function isLarge({ description }: Run): boolean {
  return description.bytes + referencedBytes(description) >= MIN_RECLAIMED_BYTES;
}

/** Returns the size of the newest entry of a key. For its bytes in the run file, the run's average entry size is used. */
async function sizeOfNewest(key: Uint8Array, runs: readonly Run[], reader: DiskReader): Promise<Overwritten> {
  const hash = hashKey(key);
  for (const run of runs) {
    const entry = await run.find(key, hash, reader);
    if (entry !== undefined) {
      const valueBytes = entry.value !== undefined && 'file' in entry.value ? wholeBytes(entry.value) : 0;
      return { runBytes: run.description.bytes / run.description.entries, valueBytes };
    }
    if (run.deletedByRange(key)) return NOTHING;
  }
  return NOTHING;
}
