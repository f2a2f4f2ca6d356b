/**
 * The rules by which founders with empty folders agree that the cluster is new.
 *
 * Each empty folder has a random ticket. When the first founder has seen a ticket of every founder, it draws the founding id and stores it
 * with these tickets. Another founder adopts the id from any member that lists its ticket. A folder that was emptied later has a new
 * ticket, which no member lists, so its founder cannot pass for the member that had the data.
 */
import type { FoundingRecord } from './founding-file.ts';

/** The answer of another founder, or the reason why it did not answer. */
export type Heard = { readonly name: string } & ({ readonly record: FoundingRecord } | { readonly silence: string });

export type Verdict =
  | { readonly type: 'found'; readonly tickets: string[] }
  | { readonly type: 'adopt'; readonly founding: string; readonly tickets: string[] }
  | { readonly type: 'refuse'; readonly member: string }
  | { readonly type: 'wait'; readonly missing: readonly { readonly name: string; readonly reason: string }[] };

/** @param heard one entry for each other founder, in the order of the topology */
export function judgeRound(
  self: { readonly ticket: string; readonly isFirst: boolean },
  heard: readonly Heard[],
): Verdict {
  const answers = heard.filter((each) => 'record' in each);
  for (const { record } of answers) {
    const { founding, tickets } = record;
    if (founding !== undefined && tickets?.includes(self.ticket) === true) return { type: 'adopt', founding, tickets };
  }
  const founded = answers.find(({ record }) => record.founding !== undefined || record.ticket === undefined);
  if (founded !== undefined) return { type: 'refuse', member: founded.name };
  const missing = heard.filter((each) => 'silence' in each).map(({ name, silence }) => ({ name, reason: silence }));
  if (missing.length > 0) return { type: 'wait', missing };
  if (self.isFirst)
    return { type: 'found', tickets: [self.ticket, ...answers.flatMap(({ record }) => record.ticket ?? [])] };
  return {
    type: 'wait',
    missing: heard.slice(0, 1).map(({ name }) => ({ name, reason: 'has not bootstrapped the cluster yet' })),
  };
}
