/**
 * A number that clients only add one to has every addition that was made once, and none that was not. So a read finds at least the
 * additions that had ended before it began, and at most those that had begun by its answer; and never fewer than an earlier read. Each
 * value that a read finds is a number. Each addition is told the sum that it made, so no two are told the same one.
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
      const least = Math.max(made, ...before);
      const most = additions.filter((other) => other.startedAt <= endedAt).length;
      const twin = own === 1 ? additions.find((other) => other !== record && other.count === count) : undefined;
      if (twin !== undefined) {
        const message = `needed a sum of its own, got ${count} as ${twin.id} did: ${describe(record)}`;
        return [{ check: 'counting', key, operations: [record.id, twin.id], message }];
      }
      if (count >= least && count <= most) return [];
      const message = `needed a count of ${least} to ${most}, got ${count}: ${describe(record)}`;
      return [{ check: 'counting', key, operations: [record.id], message }];
    });
  });
}
