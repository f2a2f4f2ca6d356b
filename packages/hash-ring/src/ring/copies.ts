/** How many copies a partition has: over all servers, or counted in each data centre. */
import { RingError } from './errors.ts';

/**
 * A number means that many copies on any servers. A record such as `{ dc1: 3, dc2: 2 }` means that many copies in each named
 * data centre; servers outside these data centres hold no copy.
 */
export type Copies = number | Readonly<Record<string, number>>;

/** A zone is a set of servers whose copies are counted together. If `Copies` is a number, the only zone is `undefined`. */
export interface ZoneCount {
  readonly dataCentre: string | undefined;
  readonly copies: number;
}

/** Returns the counts sorted by data centre, so that the order of the record's keys does not matter. */
export function zoneCounts(copies: Copies): readonly ZoneCount[] {
  if (typeof copies !== 'object' || copies === null)
    return [{ dataCentre: undefined, copies: checked(copies, 'copies') }];
  const zones = Object.keys(copies)
    .sort()
    .map((name) => ({ dataCentre: name, copies: checked(copies[name], `copies in '${name}'`) }));
  if (zones.length === 0) throw new RingError('INVALID_COPIES', 'copies must name at least one data centre, got none');
  return zones;
}

/** Returns a cache key that is the same for equal copy counts. */
export function copiesKey(copies: Copies): string {
  return JSON.stringify(zoneCounts(copies).map((zone) => [zone.dataCentre ?? null, zone.copies]));
}

function checked(count: number | undefined, what: string): number {
  if (count === undefined || !Number.isInteger(count) || count < 1 || count > 255) {
    throw new RingError('INVALID_COPIES', `${what} must be an integer from 1 to 255, got ${String(count)}`);
  }
  return count;
}
