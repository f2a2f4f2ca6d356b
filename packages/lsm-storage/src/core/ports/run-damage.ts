/** Describes a damaged run to the job that rewrites it. Plain data, so that it can be sent to another thread. */

import type { KeyRange } from '../entries/versioned-entry.ts';

/** Blocks that cannot be read: from where the first of them begins to where the last one ends. */
export interface Gap {
  readonly from: number;
  readonly to: number;
}

export interface RunFooter {
  /** Where the blocks of entries end and those of ranges begin. */
  readonly entriesEnd: number;
  readonly entries: number;
  readonly tombstones: number;
  readonly ranges: number;
  readonly firstSequence: number;
  readonly lastSequence: number;
}

/** What is known of a run beside its blocks of entries, whatever became of its file. */
export interface KnownRun {
  readonly footer: RunFooter;
  readonly tombstones: readonly KeyRange[];
  /** Where the blocks of entries are that cannot be read. */
  readonly gaps: readonly Gap[];
}

/** What damage took from a run. */
export interface RunLoss {
  readonly run: number;
  /** The keys whose entries in the run are given up: in key order, not overlapping. */
  readonly ranges: readonly KeyRange[];
  /** The blocks of its file that cannot be read. */
  readonly gaps: readonly Gap[];
  /** The damaged value files that it points into: values that can be read move out of them. */
  readonly valueFiles: readonly number[];
}

/** What a run is written anew without, and what is known of it where its file cannot be asked. */
export interface RunCut extends RunLoss, KnownRun {}
