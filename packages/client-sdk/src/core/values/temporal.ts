/**
 * Reads the objects of Temporal. It recognises them by their tags, and declares its own types for them, because some runtimes and some
 * projects' `lib` lack Temporal. The client, `@kv/embedded` and `@kv/collections` share this file.
 */

/** A `Temporal.Duration` without years and months. A day has 24 hours, and a fraction of a millisecond counts as a whole one. */
export interface TemporalDuration {
  readonly [Symbol.toStringTag]: 'Temporal.Duration';
}

/** A `Temporal.Instant` or a `Temporal.ZonedDateTime`. */
export interface TemporalTime {
  readonly [Symbol.toStringTag]: 'Temporal.Instant' | 'Temporal.ZonedDateTime';
  readonly epochMilliseconds: number;
  readonly epochNanoseconds: bigint;
}

type Unit = 'years' | 'months' | 'weeks' | 'days' | 'hours' | 'minutes' | `${'' | 'milli' | 'micro' | 'nano'}seconds`;

/** Makes the caller's kind of error. */
type Refusal = (message: string) => Error;

/** Returns a name such as `Temporal.PlainDate`, or undefined if the value is no object of Temporal. */
export function temporalClassOf(given: unknown): string | undefined {
  const tag: unknown = typeof given === 'object' && given !== null && Reflect.get(given, Symbol.toStringTag);
  return typeof tag === 'string' && tag.startsWith('Temporal.') ? tag : undefined;
}

export function isTemporalTime(given: unknown): given is TemporalTime {
  const found = temporalClassOf(given);
  return found === 'Temporal.Instant' || found === 'Temporal.ZonedDateTime';
}

export function isDuration(given: unknown): given is TemporalDuration {
  return temporalClassOf(given) === 'Temporal.Duration';
}

/** Converts a Duration to whole milliseconds. It returns any other value unchanged, for the caller to check. */
export function millisecondsOf<Other>(name: string, given: Other | TemporalDuration, refusal: Refusal): Other | number {
  if (!isDuration(given)) return given;
  // `total` refuses weeks, although they always have seven days.
  const parts = given as unknown as Record<Unit, number>;
  if (parts.years !== 0 || parts.months !== 0) {
    throw refusal(`${name} must not have years or months, because their length varies: write it in days`);
  }
  const seconds = (((parts.weeks * 7 + parts.days) * 24 + parts.hours) * 60 + parts.minutes) * 60 + parts.seconds;
  const rest = (parts.microseconds * 1000 + parts.nanoseconds) / 1e6;
  // Round away from 0, which can mean for ever.
  return seconds * 1000 + parts.milliseconds + (rest < 0 ? Math.floor(rest) : Math.ceil(rest));
}

/**
 * As {@link millisecondsOf}, for a time to live. There 0 means for ever, which is the opposite of an empty Duration. A positive fraction,
 * as jitter produces, is rounded up.
 */
export function ttlMsOf<Other>(given: Other | TemporalDuration, refusal: Refusal): Other | number {
  const ms = millisecondsOf('a time to live', given, refusal);
  if (ms === 0 && given !== 0) throw refusal('a time to live must not be an empty Duration: write 0 for ever');
  return typeof ms === 'number' && ms > 0 ? Math.ceil(ms) : ms;
}
