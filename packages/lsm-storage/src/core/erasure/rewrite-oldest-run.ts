/**
 * Erases the data that a merge leaves in the oldest run: expired values, purgeable tombstones, and the deleted keys that
 * are bounds of fragments. Each plan has one file, so other compactions run in between.
 */

import { equalBytes, nameOf } from '../base/bytes.ts';
import { type CompactionPlan, planOf, rewriteOf } from '../compaction/compaction-plan.ts';
import { disposed } from '../compaction/purge.ts';
import { ALL_KEYS } from '../entries/key-ranges.ts';
import type { KeyRange } from '../entries/versioned-entry.ts';
import type { SortedRun } from '../sorted-run/sorted-run.ts';
import type { Store } from '../store/store.ts';
import type { ErasurePass } from './erasure-pass.ts';
import { entriesOf } from './merge-old-runs.ts';

export async function rewriteOldestRun(pass: ErasurePass): Promise<void> {
  await disposeOfEntries(pass);
  await replaceDeletedBounds(pass);
}

function oldestFiles(store: Store): readonly SortedRun[] {
  return store.current.runs.at(-1)?.files ?? [];
}

async function disposeOfEntries(pass: ErasurePass): Promise<void> {
  const { store } = pass.use;
  // Files numbered from here on need no check, because the compaction that writes them drops expired and purgeable entries itself.
  const end = store.nextFileNumber;
  const examined = new Set<SortedRun>();
  for (;;) {
    const files = oldestFiles(store);
    const index = files.findIndex((file) => file.description.number < end && !examined.has(file));
    const file = files[index];
    if (file === undefined) return;
    examined.add(file);
    if (!(await store.current.heldDuring(hasDisposable(pass, file)))) continue;
    const planned = (): CompactionPlan | undefined =>
      oldestFiles(store).includes(file) ? rewriteOf(store.runs, [file.description], 'manual') : undefined;
    await pass.rewrite(planned, (share) => (index + share) / files.length);
  }
}

async function hasDisposable(pass: ErasurePass, file: SortedRun): Promise<boolean> {
  const { disposal } = pass;
  const { entries, tombstones, ranges, earliestDeadline } = file.description;
  // Range tombstones justify a rewrite only if the file has entries too. `replaceDeletedBounds` removes the files without entries.
  if (ranges > 0) return entries > 0;
  if (tombstones === 0 && (earliestDeadline === 0 || earliestDeadline > disposal.now)) return false;
  for await (const block of entriesOf(pass, file)) {
    if (block.some((entry) => disposed(entry, disposal) !== entry)) return true;
  }
  return false;
}

/**
 * A fragment stores the bounds of its window, and a rewrite keeps them although their keys are deleted. This moves such
 * a bound to the next key that exists. The fragment before the bound is rewritten first, so no gap opens between them.
 */
async function replaceDeletedBounds(pass: ErasurePass): Promise<void> {
  const { store, maintenance } = pass.use;
  const known = new Set(fragmentsOf(store).flatMap(({ deletedBounds }) => deletedBounds));
  const isEmpty = ({ description }: SortedRun): boolean => description.entries === 0;
  if (known.size === 0 && !oldestFiles(store).some(isEmpty)) return;
  const planned = async (): Promise<CompactionPlan | undefined> => {
    const { runs } = store;
    const next = fragmentsOf(store).find(({ deletedBounds }) => deletedBounds.some((bound) => known.has(bound)));
    const empty = oldestFiles(store).filter(isEmpty);
    if (next === undefined && empty.length === 0) return undefined;
    // Finish an interrupted merge first: a fragment's window must not grow over keys that a half-merged newer run still has.
    const interrupted = planOf(runs, runs.length - 1, runs.length, 'manual');
    if (interrupted.inputs.length > 1) return interrupted;
    if (next !== undefined) return { ...rewriteOf(runs, [next.file.description], 'manual'), window: next.window };
    await maintenance.compactor.runner.drop(
      empty.map((file) => file.description),
      [],
    );
    return undefined;
  };
  while (await pass.rewrite(planned));
}

interface Fragment {
  readonly file: SortedRun;
  /** The bounds of the file's window that are not keys of stored entries. */
  readonly deletedBounds: readonly string[];
  /** The key range to give the rewritten file. Its bounds are keys of stored entries, so they reveal no deleted key. */
  readonly window: KeyRange;
}

/** Describes the files of the oldest run that have entries. */
function fragmentsOf(store: Store): Fragment[] {
  const files = oldestFiles(store).filter(({ description }) => description.entries > 0);
  return files.map((file, i) => {
    const [own, next] = [file.description.smallestKey, files[i + 1]?.description.smallestKey];
    const deletedBounds = [...unlessEqual(file.window.from, own), ...unlessEqual(file.window.to, next)];
    return { file, deletedBounds, window: { from: i === 0 ? ALL_KEYS.from : own, to: next } };
  });
}

function unlessEqual(bound: Uint8Array | undefined, key: Uint8Array | undefined): string[] {
  const isHarmless = bound === undefined || bound.length === 0 || (key !== undefined && equalBytes(bound, key));
  return isHarmless ? [] : [nameOf(bound)];
}
