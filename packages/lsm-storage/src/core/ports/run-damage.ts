/** Describes a damaged run to the job that rewrites it. Plain data, so that it can be sent to another thread. */

import type { KeyRange } from '../entries/versioned-entry.ts';

/** The byte range of consecutive unreadable blocks. */
export interface Gap {
  readonly from: number;
  readonly to: number;
}

export interface RunFooter {
  /** The offset at which the blocks of entries end and the blocks of range tombstones begin. */
  readonly entriesEnd: number;
  readonly entries: number;
  readonly tombstones: number;
  readonly ranges: number;
  readonly firstSequence: number;
  readonly lastSequence: number;
}

/** The metadata of a run that is known even if its file is damaged. */
export interface KnownRun {
  readonly footer: RunFooter;
  readonly tombstones: readonly KeyRange[];
  /** The unreadable blocks of entries. */
  readonly gaps: readonly Gap[];
}

/** The part of a run that damage made unreadable. */
export interface RunLoss {
  readonly run: number;
  /** The key ranges whose entries are lost, sorted and disjoint. */
  readonly ranges: readonly KeyRange[];
  /** The unreadable blocks of the run's file. */
  readonly gaps: readonly Gap[];
  /** The damaged value files that the run points to. Their readable values are relocated. */
  readonly valueFiles: readonly number[];
}

/** The loss to cut out of a run, with the metadata needed to read the rest of it. */
export interface RunCut extends RunLoss, KnownRun {}
