/** Converts the bounds of a scan into the cursor's start position and a function that detects the end of the range. */

import { compareBytes, copyBytes } from '../base/bytes.ts';
import { checkBytes } from '../base/check-arguments.ts';
import { StorageError } from '../base/errors.ts';
import type { ScanRange } from '../entries/entry.ts';
import { prefixEnd } from '../entries/key-ranges.ts';
import type { CursorStart } from '../entries/versioned-entry.ts';
import type { RunDescription } from '../ports/manifest.ts';

export interface PrefixedRange extends ScanRange {
  /** Limits the scan to keys that begin with these bytes. The other bounds still apply. */
  readonly prefix?: Uint8Array;
}

export interface ScanBounds {
  readonly start: CursorStart;
  /** True if a key lies past the end of the range, in the direction of the scan. */
  readonly isBeyond: (key: Uint8Array) => boolean;
}

/** Throws `INVALID_ARGUMENT` if a bound is not a byte string, or the limit is not a non-negative integer. */
export function boundsOf({ gte, gt, lte, lt, prefix, limit = Infinity, reverse }: PrefixedRange): ScanBounds {
  for (const bound of [gte, gt, lte, lt, prefix]) if (bound !== undefined) checkBytes('key', bound);
  if (!((Number.isInteger(limit) || limit === Infinity) && limit >= 0)) {
    throw new StorageError('INVALID_ARGUMENT', `limit must be an integer of at least 0, got ${String(limit)}`);
  }
  let low = boundOf(gt, gte);
  let high = boundOf(lt, lte);
  if (prefix !== undefined) {
    const end = prefixEnd(prefix);
    if (low === undefined || compareBytes(low.key, prefix) < 0) low = boundOf(undefined, prefix);
    if (end !== undefined && (high === undefined || compareBytes(high.key, end) >= 0)) high = boundOf(end, undefined);
  }
  const [near, far] = reverse ? [high, low] : [low, high];
  // Untyped callers may pass null, which cursors would not treat as false.
  const start = { key: near?.key, inclusive: near?.inclusive ?? true, reverse: reverse ?? false };
  if (far === undefined) return { start, isBeyond: () => false };
  const direction = reverse ? -1 : 1;
  const { key: last, inclusive } = far;
  if (inclusive) return { start, isBeyond: (key) => compareBytes(key, last) * direction > 0 };
  return { start, isBeyond: (key) => compareBytes(key, last) * direction >= 0 };
}

/** True if all keys of a run lie past the end of a scan. */
export function isRunBeyond(run: RunDescription, isBeyond: ScanBounds['isBeyond'], reverse: boolean): boolean {
  const nearest = reverse ? run.largestKey : run.smallestKey;
  return nearest !== undefined && isBeyond(nearest);
}

interface Bound {
  readonly key: Uint8Array;
  readonly inclusive: boolean;
}

function boundOf(exclusive: Uint8Array | undefined, inclusive: Uint8Array | undefined): Bound | undefined {
  const key = exclusive ?? inclusive;
  return key && { key: copyBytes(key), inclusive: exclusive === undefined };
}
