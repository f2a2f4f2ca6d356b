/** Sizes and durations, as people write and read them. */
import { usageError } from './command-error.ts';
import { warn } from './say.ts';

export { describeBytes, describeSeconds } from '@kv/admin-client';

const msOf = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000, ms: 1 } as const;

/** Reads `90s` or `7d` as milliseconds. A number without a unit is milliseconds, as in the HTTP API. @throws CommandError */
export function readDuration(option: string, text: string): number {
  const [, count, unit = 'ms'] = /^(\d+)(ms|s|m|h|d)?$/.exec(text) ?? [];
  const ms = Number(count) * msOf[unit as keyof typeof msOf];
  if (!Number.isSafeInteger(ms)) {
    throw usageError(`--${option} takes a whole number of ms, s, m, h or d, such as 90s, got "${text}"`);
  }
  warnIfNoUnit(option, text);
  return ms;
}

/** Other stores read a number without a unit as seconds. Released scripts rely on milliseconds, so it is not refused. */
export function warnIfNoUnit(option: string, text: string | undefined): void {
  if (text === undefined || !/^0*[1-9]\d*$/.test(text)) return;
  const meaning = `it means milliseconds (${Number(text) / 1000} s)`;
  warn(`--${option} ${text} has no unit, so ${meaning}: write ${text}s for seconds, or ${text}ms`);
}

/** The inverse of {@link readDuration}, in the largest unit that is exact. */
export function formatDuration(ms: number): string {
  const [unit, size] = Object.entries(msOf).find(([, each]) => ms % each === 0) ?? ['ms', 1];
  return `${ms / size}${unit}`;
}

/** @throws CommandError */
export function readWholeNumber(option: string, text: string, from = 1, to = Number.MAX_SAFE_INTEGER): number {
  if (/^\d+$/.test(text) && Number(text) >= from && Number(text) <= to) return Number(text);
  const range = to === Number.MAX_SAFE_INTEGER ? `of at least ${from}` : `from ${from} to ${to}`;
  throw usageError(`--${option} needs a whole number ${range}, got "${text}"`);
}

/** @param share from 0 to 1 */
export function formatShare(share: number): string {
  return `${(share * 100).toFixed(1)} %`;
}
