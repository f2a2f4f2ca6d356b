/** Derives from the size of a store how large its fragments are, and how much disk space it needs to free more. */

import { bytesOf, largestFileBytesOf, type RunOutline } from '../manifest/run-outline.ts';
import type { ValueUsage } from '../manifest/value-usage.ts';
import { maxStepBytes } from './steps.ts';

/**
 * A large store gets larger fragments rather than more than this many, because each fragment stores its own list of
 * references to value files.
 */
const FRAGMENTS_PER_STORE = 4096;
/** The minimum working space, in fragments: enough to rewrite two adjacent fragments and the value file of one of them. */
const MIN_FRAGMENTS = 4;
/**
 * A relocation frees its files only after it has rewritten all runs that point to them. Its cost stays linear if it has
 * space for a fixed share of the values, or for a multiple of the runs.
 */
const RELOCATED_SHARE = 1 / 64;
const RELOCATED_PER_RUN_BYTE = 2;
/**
 * Caps the working space at this share of the store. Otherwise one very large file of an earlier release would make a
 * roomy disk count as full.
 */
const MAX_WORKING_SHARE = 1 / 16;
/**
 * Space counts as short below this share of the store, plus `SHORT_BYTES` and `SHORT_MEMTABLES`. A node pauses data moves or writes only at
 * a lower level.
 */
const SHORT_SHARE = 1 / 6;
const SHORT_BYTES = 64 * 1024 * 1024;
const SHORT_MEMTABLES = 6;

export interface StoreFiles {
  /** The runs, newest first. */
  readonly runs: readonly RunOutline[];
  readonly values: Pick<ValueUsage, 'bytes' | 'largestBytes'>;
}

export function storeBytesOf({ runs, values }: StoreFiles): number {
  return bytesOf(runs) + values.bytes;
}

/** The size at which a compaction ends a fragment. */
export function fragmentBytesOf(store: StoreFiles, memtableBytes: number): number {
  return Math.ceil(Math.max(memtableBytes / 2, storeBytesOf(store) / FRAGMENTS_PER_STORE));
}

/** The least disk space with which a store can remove dropped ranges and relocate values. */
export function minWorkingBytesOf(store: StoreFiles, memtableBytes: number): number {
  return Math.max(MIN_FRAGMENTS * fragmentBytesOf(store, memtableBytes), relocationBytesOf(store));
}

/** The disk space with which a store can run every kind of compaction. */
export function workingBytesOf(store: StoreFiles, memtableBytes: number): number {
  const { runs, values } = store;
  const largest = largestFileBytesOf(runs);
  // Reserve space for a step of the smallest merge, which has two runs, plus one file of the newer run that starts before the step's key
  // range.
  const stepBytes = maxStepBytes(1, fragmentBytesOf(store, memtableBytes), largest) + largest;
  const forRuns = Math.min(bytesOf(runs), stepBytes);
  const forValues = Math.max(values.largestBytes, relocationBytesOf(store));
  return Math.ceil(Math.min(forRuns + forValues, MAX_WORKING_SHARE * storeBytesOf(store)));
}

export function isSpaceShort(store: StoreFiles, memtableBytes: number, freeBytes: number): boolean {
  return freeBytes < SHORT_SHARE * storeBytesOf(store) + SHORT_BYTES + SHORT_MEMTABLES * memtableBytes;
}

/** The free space that a store needs for its flushes and compactions. */
export function neededBytesOf(store: StoreFiles, memtableBytes: number): number {
  return 2 * memtableBytes + workingBytesOf(store, memtableBytes);
}

function relocationBytesOf({ runs, values }: StoreFiles): number {
  return Math.min(RELOCATED_SHARE * values.bytes, RELOCATED_PER_RUN_BYTE * bytesOf(runs));
}
