/** Sizes and durations, as people write and read them. */
import { parseDuration } from '@kv/node/system';
import { usageError } from './command-error.ts';

export { describeBytes, describeSeconds } from '@kv/admin-client';

/**
 * Reads `90s` or `7d` as milliseconds. Only 0 may lack its unit: other stores read a bare number as seconds, and the HTTP API reads it
 * as milliseconds.
 * @throws CommandError
 */
export function readDuration(option: string, text: string): number {
  if (/^0*[1-9]\d*$/.test(text)) {
    throw usageError(`--${option} must have a unit, got ${text}: write ${text}s for seconds, or use ms, m, h or d`);
  }
  const ms = parseDuration(text);
  if (Number.isSafeInteger(ms)) return ms;
  throw usageError(`--${option} must be a whole number of ms, s, m, h or d, such as 90s, got "${text}"`);
}

/** The inverse of {@link readDuration}, in the largest unit that is exact. */
export function formatDuration(ms: number): string {
  const unit = ['d', 'h', 'm', 's'].find((each) => ms % parseDuration(`1${each}`) === 0) ?? 'ms';
  return `${ms / parseDuration(`1${unit}`)}${unit}`;
}

/** @throws CommandError */
export function readWholeNumber(option: string, text: string, from = 1, to = Number.MAX_SAFE_INTEGER): number {
  if (/^\d+$/.test(text) && Number(text) >= from && Number(text) <= to) return Number(text);
  const range = to === Number.MAX_SAFE_INTEGER ? `of at least ${from}` : `from ${from} to ${to}`;
  throw usageError(`--${option} must be a whole number ${range}, got "${text}"`);
}

/** @param share from 0 to 1 */
export function formatShare(share: number): string {
  return `${(share * 100).toFixed(1)} %`;
}
