/**
 * Checks that a counter includes every applied increment exactly once, and no other. A read finds a number that is at
 * least the count of increments that ended before it began, at most the count of those that began before it ended, and
 * never less than an earlier read. Each increment returns the new sum, so no two return the same one.
 */
import { describe, type StrongRecord, type Violation } from '../history/history.ts';
import { byKey } from './by-key.ts';

export function counting(records: readonly StrongRecord[]): Violation[] {
  return [...byKey(records)].flatMap(([key, ofKey]) => {
    const additions = ofKey.filter(({ adds, outcome }) => adds === true && outcome !== 'rejected');
    const told = ofKey.filter(({ count, outcome }) => count !== undefined || outcome === 'found');
    return told.flatMap((record): Violation[] => {
      const { count = Number.NaN, startedAt, endedAt } = record;
      const own = record.adds === true ? 1 : 0;
      const before = told.filter((other) => other.endedAt < startedAt).map((other) => (other.count ?? 0) + own);
      const made = additions.filter((other) => other.outcome === 'applied' && other.endedAt < startedAt).length + own;
      const min = Math.max(made, ...before);
      const max = additions.filter((other) => other.startedAt <= endedAt).length;
      const twin = own === 1 ? additions.find((other) => other !== record && other.count === count) : undefined;
      if (twin !== undefined) {
        const message = `needed a sum of its own, got ${count} as ${twin.id} did: ${describe(record)}`;
        return [{ check: 'counting', key, operations: [record.id, twin.id], message }];
      }
      if (count >= min && count <= max) return [];
      const message = `needed a count of ${min} to ${max}, got ${count}: ${describe(record)}`;
      return [{ check: 'counting', key, operations: [record.id], message }];
    });
  });
}
