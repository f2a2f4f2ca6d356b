/** Durations in requests and options: a whole number and a unit, which is `ms` by default. */

const unitMs: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };

const form = /^(\d{1,15})(ms|s|m|h|d)?$/;

/** Returns milliseconds, or NaN if the text is not a duration. */
export function parseDuration(text: string): number {
  const [, number, unit = 'ms'] = form.exec(text) ?? [];
  return Number(number) * (unitMs[unit] ?? Number.NaN);
}

/** True for a bare number other than 0. The user may have meant seconds or minutes. */
export function lacksUnit(text: string): boolean {
  return /^0*[1-9]\d*$/.test(text);
}
