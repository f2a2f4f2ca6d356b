/** Describes flushes and compactions as plain data, so that they can be sent to another thread. */

import type { KeyRange } from '../entries/versioned-entry.ts';
import type { AddedRun, RunDescription, ValueFileDescription } from './manifest.ts';
import type { RunCut } from './run-damage.ts';

/** The parameters for writing a run. */
export interface RunPlan {
  readonly run: number;
  /** The number of the value file, which is created only if a value is large enough. */
  readonly valueFile: number;
  /** The uncompressed size of a block of entries. It is up to twice as large if most values are in value files. */
  readonly blockBytes: number;
  /** Values of this size or more go to the value file. */
  readonly separateBytes: number;
  readonly firstSequence: number;
  readonly lastSequence: number;
  /** If set, the file is a fragment: it holds the merged entries of its sequences only for this key range. Default: a whole run. */
  readonly window?: KeyRange | undefined;
}

/**
 * Allows the removal of tombstones with a meta, for keys in [`from`, `to`) whose version is at most `upTo` in byte
 * order. The version is the part of the meta at {@link PurgeRules.versionAt}.
 */
export interface PurgeRule extends KeyRange {
  readonly upTo: Uint8Array;
}

export interface PurgeRules {
  /** The position of the version in a meta. A shorter meta is never purged. */
  readonly versionAt: { readonly offset: number; readonly length: number };
  /** The rules in key order. They must not overlap. */
  readonly rules: readonly PurgeRule[];
}

/** Says which entries a job may drop. */
export interface Disposal {
  /** True if no data is older than the job's inputs, so tombstones have nothing left to hide. */
  readonly oldest: boolean;
  /** Milliseconds since 1970. Entries with a deadline up to this time become tombstones. */
  readonly now: number;
  readonly purge: PurgeRules;
}

/** Writes the entries between two sequences from consecutive log segments to a run. */
export interface FlushJob {
  readonly kind: 'flush';
  readonly segments: readonly number[];
  readonly plan: RunPlan;
  readonly disposal: Disposal;
}

/** Makes a job one step of a larger compaction. Its inputs with the same first sequence are files of one run. */
export interface StepPlan {
  /** The key range that the job reads from the newer runs. The input files of the run that it writes to are read in full. */
  readonly window: KeyRange;
  /** The key range that the output fragments cover together. Each fragment gets a part of it as its window. */
  readonly outputWindow: KeyRange;
  /** The end of the last input's window. Its entries beyond `outputWindow` go to a fragment of their own. */
  readonly restEnd: Uint8Array | undefined;
  /** For each input, the position of the first block to read. */
  readonly starts: readonly number[];
  /** A fragment ends at this size, or when its value file has twice this size. */
  readonly fragmentBytes: number;
  /** The file numbers for the fragments after the first. The list has at least one pair. */
  readonly numbers: readonly Pick<RunPlan, 'run' | 'valueFile'>[];
}

/** Merges runs that are adjacent in age. */
export interface CompactionJob {
  readonly kind: 'compaction';
  /** The run files to merge, newest first. */
  readonly inputs: readonly RunDescription[];
  /** The value files to reclaim. The inputs' values in them move to the new value file. */
  readonly relocated: readonly ValueFileDescription[];
  /** The damage in the single input. The job drops the lost entries and writes range tombstones in their place. */
  readonly cut?: RunCut;
  /** The range tombstones of the runs that are newer than all inputs. The job drops the entries that these tombstones cover. */
  readonly deleted?: readonly KeyRange[];
  /** The step of a larger compaction that this job runs. By default each input is a whole run, and the output is one file. */
  readonly step?: StepPlan;
  readonly plan: RunPlan;
  readonly disposal: Disposal;
  /** Bytes read and written per second; 0 means no limit. */
  readonly bytesPerSecond: number;
}

export type Job = FlushJob | CompactionJob;

export interface JobResult {
  /** The new run, or `undefined` if nothing was left to write. */
  readonly added: AddedRun | undefined;
  /** The fragments after the first, in key order. */
  readonly further?: readonly AddedRun[];
  /** The bytes in value files whose entries a compaction dropped because of range tombstones. */
  readonly droppedValueBytes?: number;
}
