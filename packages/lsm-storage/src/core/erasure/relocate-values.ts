/** Erases the garbage of the value files. It copies the live values of a few files at a time, which frees those files. */

import { type CompactionPlan, relocationOf } from '../compaction/compaction-plan.ts';
import { MAX_RELOCATED_PER_FILE } from '../compaction/steps.ts';
import { storeBytesOf } from '../compaction/working-space.ts';
import { bytesOf } from '../manifest/run-outline.ts';
import type { FileGarbage } from '../manifest/value-usage.ts';
import type { ErasurePass } from './erasure-pass.ts';

/** One batch may copy this fraction of the bytes of all value files. */
const VALUES_SHARE = 1 / 16;
/** Each batch may rewrite all runs, so large runs get larger batches, up to this share of the store. */
const MAX_STORE_SHARE = 1 / 4;

export async function relocateValues(pass: ErasurePass): Promise<void> {
  const { store } = pass.use;
  // Choose the files only once: later garbage comes from writes after the cut, which this pass need not erase.
  const chosen = new Set(store.values.emptiestFirst.map(({ file }) => file));
  const remaining = (): FileGarbage[] => store.values.emptiestFirst.filter(({ file }) => chosen.has(file));
  const totalBytes = liveBytesOf(remaining());
  let [doneBytes, batchBytes] = [0, 0];
  const planned = (): CompactionPlan | undefined => {
    const files = remaining();
    const batch = firstBatch(files, maxBatchBytes(pass));
    [doneBytes, batchBytes] = [totalBytes - liveBytesOf(files), liveBytesOf(batch)];
    const numbers = batch.map(({ file }) => file);
    return numbers.length === 0 ? undefined : { ...relocationOf(store.runs, numbers), reason: 'manual' };
  };
  while (remaining().length > 0) await pass.rewrite(planned, (share) => (doneBytes + share * batchBytes) / totalBytes);
}

function maxBatchBytes(pass: ErasurePass): number {
  const { store, memtableBytes, maintenance } = pass.use;
  const forRuns = Math.min(2 * bytesOf(store.runs), MAX_STORE_SHARE * storeBytesOf(store));
  const efficient = Math.max(memtableBytes, VALUES_SHARE * store.values.bytes, forRuns);
  // Use only half of the spare disk space, because the application refuses writes when that space runs out.
  const affordable = Math.min(pass.roomBytes, maintenance.budget.spareBytes) / 2;
  return Math.min(efficient, affordable, MAX_RELOCATED_PER_FILE * store.current.runFiles().length);
}

/** Returns the first files whose live bytes fit into `maxBytes`, but at least one file. */
function firstBatch(files: readonly FileGarbage[], maxBytes: number): FileGarbage[] {
  let sum = 0;
  return files.filter(({ bytes, garbage }, i) => (sum += bytes - garbage) <= maxBytes || i === 0);
}

function liveBytesOf(files: readonly FileGarbage[]): number {
  return files.reduce((sum, { bytes, garbage }) => sum + bytes - garbage, 0);
}
