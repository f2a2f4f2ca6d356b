/** Checks the options `ttlMs` and `expiresAt`. A time in the wrong unit would remove a value at once, or keep it for decades. */
import { KvError } from './errors.ts';
import { looksLikeDate } from './mistakes.ts';
import { wrongNumber } from './option-names.ts';
import type { ExpiryOptions } from './options.ts';
import { isDuration, isTemporalTime, millisecondsOf, type TemporalDuration, ttlMsOf } from './temporal.ts';

/** The earliest plausible deadline: March 1973. Any time up to the year 5138 falls below it if it is given in seconds by mistake. */
const earliestDeadlineMs = 1e11;
export const maxTtlMs: number = 2 ** 48 - 1;

export const invalidTtl = (message: string): KvError => new KvError('INVALID_TTL', message, { outcome: 'rejected' });

/** Returns the time to live in milliseconds. @throws KvError INVALID_TTL */
export function checkedTtl(given: number | TemporalDuration): number {
  const ttlMs = ttlMsOf(given, invalidTtl);
  if (!(Number.isInteger(ttlMs) && ttlMs >= 0 && ttlMs <= maxTtlMs)) {
    throw wrongNumber(
      'a time to live must be a positive number of at most 2^48-1 ms, or 0 for ever',
      ttlMs,
      'INVALID_TTL',
    );
  }
  refuseDate(ttlMs, 'subtract Date.now(), or pass it as expiresAt');
  return ttlMs;
}

/** @throws KvError INVALID_TTL */
export function refuseDate(ttlMs: number, advice: string): void {
  if (!looksLikeDate(ttlMs)) return;
  throw invalidTtl(`ttlMs must be a duration, got ${ttlMs}, which is a point in time: ${advice}`);
}

/** The settings of a keyspace, in which a Duration may stand for milliseconds. */
export type WithDurations<Settings> = {
  readonly [Name in keyof Settings]: Settings[Name] | (Name extends `${string}Ms` ? TemporalDuration : never);
};

/** Replaces each Duration by its milliseconds, and rounds `ttlMs` up. @throws KvError INVALID_TTL */
export function inMilliseconds<Settings>(given: WithDurations<Settings>): Settings {
  let settings = given as Settings;
  for (const [name, value] of Object.entries(given ?? {})) {
    if (name !== 'ttlMs' && !(name.endsWith('Ms') && isDuration(value))) continue;
    settings = {
      ...settings,
      [name]: name === 'ttlMs' ? ttlMsOf(value, invalidTtl) : millisecondsOf(name, value, invalidTtl),
    };
  }
  return settings;
}

/** Returns `expiresAt` in milliseconds since 1970. @throws KvError INVALID_TTL */
export function expiresAtMs({ expiresAt, ttlMs }: ExpiryOptions): number | undefined {
  if (expiresAt === undefined) return undefined;
  if (ttlMs !== undefined) throw new KvError('INVALID_TTL', 'a write must have ttlMs or expiresAt, not both');
  const ms = isDate(expiresAt)
    ? expiresAt.getTime()
    : isTemporalTime(expiresAt)
      ? expiresAt.epochMilliseconds
      : expiresAt;
  if (Number.isInteger(ms) && ms > 0 && ms < 2 ** 48) return ms;
  const rule = 'expiresAt must be a Date, an Instant, a ZonedDateTime or a whole number from 1 to 2^48-1 ms since 1970';
  if (isDate(expiresAt)) throw new KvError('INVALID_TTL', `${rule}, got ${String(expiresAt)}`);
  throw wrongNumber(rule, ms, 'INVALID_TTL');
}

/** @param nowMs returns the caller's time, which a test may have set to 1970 @throws KvError INVALID_TTL */
export function refuseSeconds(expiresAt: number, nowMs: () => number): void {
  if (expiresAt >= earliestDeadlineMs || nowMs() < earliestDeadlineMs) return;
  const advice = 'multiply seconds by 1000, or pass a duration as ttlMs';
  throw new KvError('INVALID_TTL', `expiresAt must be in milliseconds since 1970, got ${expiresAt}: ${advice}`);
}

/** Replaces a Date by its time, because the caller may change the Date while the write waits. @throws KvError INVALID_TTL */
export function withoutDate<Options extends ExpiryOptions>(options: Options): Options {
  return isDate(options.expiresAt) ? { ...options, expiresAt: expiresAtMs(options) } : options;
}

/** `instanceof` misses the dates of another realm, such as those of Jest, and of faked timers. */
function isDate(value: unknown): value is Date {
  return typeof value === 'object' && Object.prototype.toString.call(value) === '[object Date]';
}
