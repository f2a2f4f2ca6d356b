/** The options, the progress and the report of `StorageEngine.erase`. */

import { copyBytes } from '../base/bytes.ts';
import { checkArray, checkBytes, checkCallback, checkedNumber, checkType } from '../base/check-arguments.ts';
import { StorageError } from '../base/errors.ts';
import { OptionNames } from '../base/option-names.ts';
import { mergeRanges } from '../entries/key-ranges.ts';
import type { KeyRange } from '../entries/versioned-entry.ts';

export interface EraseOptions {
  /** `background`, the default, leaves the disk and the CPU to requests. `full` is as fast as `compact`. */
  readonly pace?: 'background' | 'full' | undefined;
  /** Resumes an earlier call on this store, also after a restart. Data that was deleted after this cut may stay on disk. */
  readonly cut?: ErasureCut | undefined;
  /** Key ranges that need no erasure. Deleted and replaced entries in these ranges do not cause the rewrite of a run. */
  readonly except?: readonly KeyRange[] | undefined;
  /** The longest wait for readers, checkpoints and kept logs to release old files. Default: 10 seconds. */
  readonly waitMs?: number | undefined;
  /** An abort rejects the call with the signal's reason. Finished steps are not undone. */
  readonly signal?: { readonly aborted: boolean; readonly reason?: unknown } | undefined;
  /** If this callback throws, the pass ends and the call rejects with that error. */
  readonly onProgress?: ((progress: ErasureProgress) => void) | undefined;
}

/** The point in the order of the writes up to which a pass erases. */
export interface ErasureCut {
  readonly sequence: number;
  /** The pass removes the log segments with lower numbers. */
  readonly segment: number;
}

export interface ErasureProgress {
  readonly stage: 'log' | 'runs' | 'values' | 'files';
  /** An estimate of the finished share of the pass, from 0 to 1. It never falls. */
  readonly share: number;
  readonly bytesWritten: number;
  /** The point in the writes up to which this pass erases. It is `undefined` in the stage `log`, unless the caller passed a cut. */
  readonly cut: ErasureCut | undefined;
  readonly heldBy: readonly ErasureObstacle[];
}

export interface ErasureReport {
  /** True if no obstacle is left. Only then are the deleted data gone from all files. */
  readonly complete: boolean;
  readonly heldBy: readonly ErasureObstacle[];
  /** The point in the writes up to which this pass erased, or `undefined` if the disk had no room to flush the log. */
  readonly cut: ErasureCut | undefined;
  /** The bytes of the new runs and value files. */
  readonly bytesWritten: number;
}

/** A reason why deleted data may still be on disk. */
export interface ErasureObstacle {
  readonly kind: 'no-room' | 'corruption' | 'lost-file' | 'checkpoint' | 'kept-log' | 'reader' | 'not-removed';
  /** The file or directory, relative to the store's directory. Empty for `no-room`. */
  readonly path: string;
  /** Names the cause and the remedy. */
  readonly message: string;
  readonly error?: Error;
}

export interface ResolvedEraseOptions extends Pick<EraseOptions, 'cut' | 'signal' | 'onProgress'> {
  readonly isFullPace: boolean;
  /** The key ranges that need no erasure, sorted and disjoint. */
  readonly except: readonly KeyRange[];
  readonly waitMs: number;
}

const NAMES = new OptionNames<EraseOptions>('an erasure', {
  pace: true,
  cut: true,
  except: true,
  waitMs: true,
  signal: true,
  onProgress: true,
});

const WAIT_MS = 10_000;

/**
 * Validates the options and fills in the defaults. `reached` is the store's flushed position: a `cut` beyond it cannot
 * come from this store.
 */
export function resolveEraseOptions(options: EraseOptions, reached: ErasureCut): ResolvedEraseOptions {
  NAMES.check(options);
  const { pace = 'background', cut, except = [], signal, onProgress } = options;
  if (pace !== 'background' && pace !== 'full') throw refusal(`pace must be background or full, got ${String(pace)}`);
  const waitMs = checkedNumber('waitMs', options.waitMs ?? WAIT_MS);
  if (waitMs < 0) throw refusal(`waitMs must be at least 0, got ${waitMs}`);
  checkArray('except', except);
  checkCallback('onProgress', onProgress);
  if (signal !== undefined) checkType('signal', signal, 'object');
  return {
    isFullPace: pace === 'full',
    cut: cut === undefined ? undefined : checkedCut(cut, reached),
    except: mergeRanges([except.map(checkedRange)]),
    waitMs,
    signal,
    onProgress,
  };
}

function checkedCut(cut: ErasureCut, reached: ErasureCut): ErasureCut {
  checkType('cut', cut, 'object');
  for (const name of ['sequence', 'segment'] as const) {
    const given = cut[name];
    if (Number.isInteger(given) && given >= 0 && given <= reached[name]) continue;
    const advice = 'pass the cut of an earlier erasure of this store, or no cut';
    throw refusal(`cut.${name} must be an integer from 0 to ${reached[name]}, got ${String(given)}: ${advice}`);
  }
  return { sequence: cut.sequence, segment: cut.segment };
}

function checkedRange(range: KeyRange): KeyRange {
  checkType('each range in except', range, 'object');
  const { from, to } = range;
  checkBytes('key', from);
  if (to !== undefined) checkBytes('key', to);
  return { from: copyBytes(from), to: to && copyBytes(to) };
}

function refusal(message: string): StorageError {
  return new StorageError('INVALID_ARGUMENT', message);
}
