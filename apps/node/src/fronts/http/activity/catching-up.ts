/** Finds the nodes that are catching up, from the backlogs in the reports of all nodes. */
import type { MemberFigures } from '@kv/admin-client';
import type { CollectedMember } from '@kv/cluster-node/internal';

type CatchingUp = NonNullable<MemberFigures['catchingUp']>;

/** A hint is overdue after this long. A healthy cluster stores a hint whenever a replica answers late, but delivers it much sooner. */
const overdueMs = 5000;

/** Returns the remaining backlog by node id. A node that did not report may be down, so it is left out. */
export function findCatchingUp(members: readonly CollectedMember[]): ReadonlyMap<string, CatchingUp> {
  const reported = members.filter((member) => member.state === 'reported');
  const hintsFor = new Map<string, number>();
  const overdue = new Set<string>();
  for (const { owner, count, oldestAgeMs } of reported.flatMap(({ report }) => report.backlog?.hints ?? [])) {
    hintsFor.set(owner, (hintsFor.get(owner) ?? 0) + count);
    if (oldestAgeMs >= overdueMs) overdue.add(owner);
  }
  const found = new Map<string, CatchingUp>();
  for (const { id, report } of reported) {
    const ranges = report.backlog?.rangesToCompare ?? 0;
    if (ranges > 0 || overdue.has(id)) found.set(id, { hints: hintsFor.get(id) ?? 0, ranges });
  }
  return found;
}
