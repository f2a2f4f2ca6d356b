/** Erases the entries that writes up to the cut have deleted or replaced. It merges runs only if they have such entries. */

import { wholeBytes } from '../block-file/block.ts';
import { type CompactionPlan, planOf } from '../compaction/compaction-plan.ts';
import { fitted } from '../compaction/pick-compaction.ts';
import { disposed } from '../compaction/purge.ts';
import { hashKey } from '../entries/key-hash.ts';
import { ALL_KEYS, clipRanges, coversKey, endsAfter, mergeRanges, subtractRanges } from '../entries/key-ranges.ts';
import type { KeyRange, RunEntry } from '../entries/versioned-entry.ts';
import type { DiskReader } from '../io/read-queue.ts';
import { bytesOf } from '../manifest/run-outline.ts';
import type { Run } from '../sorted-run/run.ts';
import type { SortedRun } from '../sorted-run/sorted-run.ts';
import type { ErasurePass } from './erasure-pass.ts';

/** Above this size, runs are merged without a search, because a long search delays the removal of compacted files. */
const MAX_SEARCHED_BYTES = 256 * 1024 * 1024;

export async function mergeOldRuns(pass: ErasurePass): Promise<void> {
  const { store } = pass.use;
  const version = store.current;
  const oldRuns = version.runs.filter((run) => run.description.firstSequence <= (pass.cut?.sequence ?? 0));
  const oldest = await version.heldDuring(oldestRunToMerge(pass, oldRuns));
  if (oldest === undefined) return;
  const planned = (): Promise<CompactionPlan | undefined> => planMerge(pass, oldest.description.firstSequence);
  // Repeat until no plan is left, because each plan merges only some of the runs if disk space is low.
  while (await pass.rewrite(planned, (share) => share));
}

/** Yields the entries of a file block by block, at the pace of the pass. Leaves out the keys of `except`. */
export async function* entriesOf(pass: ErasurePass, file: SortedRun): AsyncGenerator<RunEntry[]> {
  const scanner = file.scanner(() => Promise.resolve());
  for (let block = await scanner.nextBlock(); block !== undefined; block = await scanner.nextBlock()) {
    const { entries, pointer } = block;
    const all = Array.from({ length: entries.count }, (_, i) => entries.entryAt(i));
    yield all.filter(({ key }) => !coversKey(pass.options.except, key));
    await pass.paced(Math.max(wholeBytes(pointer), entries.bytes));
  }
}

/** Returns the oldest run that has an entry to erase, or that must be merged before a tombstone can be dropped. */
async function oldestRunToMerge(pass: ErasurePass, runs: readonly Run[]): Promise<Run | undefined> {
  const { reader } = pass.use;
  const [newer, base] = [runs.slice(0, -1), runs.at(-1)];
  if (bytesOf(newer.map((run) => run.description)) > MAX_SEARCHED_BYTES) return base;
  if (newer.some((run) => subtractRanges(run.ranges, pass.options.except).length > 0)) return base;
  let oldest = -1;
  for (const [age, run] of newer.entries()) {
    for (const file of run.files) {
      for await (const entries of entriesOf(pass, file)) {
        if (entries.some((entry) => disposed(entry, pass.disposal) !== entry)) return base;
        for (const { key } of entries) {
          const hash = hashKey(key);
          for (let older = runs.length - 1; older > Math.max(age, oldest); older--) {
            const found = (runs[older] as Run).find(key, hash, reader);
            if ((found instanceof Promise ? await found : found) !== undefined) oldest = older;
          }
          if (runs[oldest] === base) return base;
        }
      }
    }
  }
  return runs[oldest];
}

/** Plans to merge the runs that have sequences from `firstSequence` up to the cut. */
async function planMerge(pass: ErasurePass, firstSequence: number): Promise<CompactionPlan | undefined> {
  const { store, maintenance, reader } = pass.use;
  const { runs } = store;
  const start = runs.findIndex((run) => run.firstSequence <= (pass.cut?.sequence ?? 0));
  const end = runs.findLastIndex((run) => run.firstSequence >= firstSequence || run.lastSequence >= firstSequence) + 1;
  if (start < 0 || end - start < 2) return undefined;
  const limits = { freeBytes: pass.roomBytes, fragmentBytes: maintenance.budget.fragmentBytes };
  const plan = fitted(planOf(runs, start, end, 'manual'), runs, limits) as CompactionPlan;
  const version = store.current;
  const inputs = version.runs.filter((run) => plan.inputs.includes(run.description.number));
  return { ...plan, changed: await version.heldDuring(changedRanges(inputs, reader)) };
}

/** Splits the key space at the file boundaries of the oldest input, and returns the parts in which a newer input has entries. */
async function changedRanges(inputs: readonly Run[], reader: DiskReader): Promise<KeyRange[]> {
  const [newer, { files }] = [inputs.slice(0, -1), inputs.at(-1) as Run];
  const changed: KeyRange[] = [];
  for (const [i, { description, window }] of files.entries()) {
    const range = {
      from: i === 0 ? ALL_KEYS.from : description.smallestKey,
      to: files[i + 1]?.description.smallestKey,
    };
    for (const run of newer) {
      // Leave out the file's key range if an interrupted merge has already copied this run's entries into the file.
      const merged = description.lastSequence >= run.description.lastSequence ? [window] : [];
      for (const part of subtractRanges([range], merged)) if (await hasAnyIn(run, part, reader)) changed.push(part);
    }
  }
  return mergeRanges([changed]);
}

async function hasAnyIn(run: Run, range: KeyRange, reader: DiskReader): Promise<boolean> {
  if (clipRanges(run.ranges, range).length > 0) return true;
  const cursor = run.cursor({ key: range.from, inclusive: true, reverse: false });
  while (cursor.needsData) await cursor.supply(reader);
  return endsAfter(range.to, cursor.key);
}
