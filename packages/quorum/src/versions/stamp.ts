import { invalid } from '../base/arguments.ts';

/**
 * A stamp is the time part of a version: 48 bits of milliseconds since 1970 and a 16-bit counter that orders what
 * happens within one millisecond (Kulkarni et al. 2014, "Logical Physical Clocks").
 */
export interface Stamp {
  /** Milliseconds since 1970, an integer in [0, 2^48). */
  readonly ms: number;
  /** Orders stamps of one millisecond, an integer in [0, 2^16). */
  readonly counter: number;
}

export const maxStampMs: number = 2 ** 48 - 1;
export const maxStampCounter: number = 2 ** 16 - 1;

/** The lowest valid stamp. */
export const zeroStamp: Stamp = { ms: 0, counter: 0 };

/** Negative if `a` is before `b`, zero if they are equal, positive if `a` is after `b`. @throws QuorumError INVALID_VERSION */
export function compareStamps(a: Stamp, b: Stamp): number {
  // Check for missing stamps first, because `a?.ms` would allocate a number for each comparison.
  if (a && b) {
    const byMs = difference(a.ms, b.ms);
    const order = byMs === 0 ? difference(a.counter, b.counter) : byMs;
    // An invalid stamp gives NaN, and would be neither newer nor older than any other stamp. So it falls through to the error.
    if (!Number.isNaN(order)) return order;
  }
  throw notAStamp(hasNumbers(a) ? b : a);
}

/** Returns `a - b`, but 0 instead of NaN for equal infinities, which callers may use for a stamp before or after all others. */
function difference(a: number, b: number): number {
  return a === b && a !== undefined ? 0 : a - b;
}

/** Checks a stamp that will be incremented. With a numeric string, `+ 1` would concatenate instead of adding. */
export function checkStamp(stamp: Stamp): void {
  if (!hasNumbers(stamp)) throw notAStamp(stamp);
}

function hasNumbers(stamp: Stamp): boolean {
  return Boolean(stamp) && canRise(stamp.ms) && canRise(stamp.counter);
}

function canRise(part: number): boolean {
  return typeof part === 'number' && part < Infinity;
}

function notAStamp(given: unknown): Error {
  return invalid(
    'INVALID_VERSION',
    'a version or stamp must be { ms, counter } (parseVersion reads the text form)',
    given,
  );
}

/** Returns the stamp right after `stamp`. If the counter is at its maximum, the result moves on to the next millisecond. */
export function nextStamp(stamp: Stamp): Stamp {
  checkStamp(stamp);
  return stamp.counter < maxStampCounter
    ? { ms: stamp.ms, counter: stamp.counter + 1 }
    : { ms: stamp.ms + 1, counter: 0 };
}

/** True if the stamp has a 48-bit time and a 16-bit counter, as the network and disk formats require. */
export function isStamp(stamp: Stamp): boolean {
  return Boolean(stamp) && inRange(stamp.ms, maxStampMs) && inRange(stamp.counter, maxStampCounter);
}

function inRange(value: number, max: number): boolean {
  return Number.isInteger(value) && value >= 0 && value <= max;
}
