/** Joins what the status and the activity say about each member. */
import type { ClusterActivity, MemberFigures, Status, StatusMember } from '../api/types.ts';
import { byName } from '../base/format.ts';

/** `silent`: it did not answer just now, and gossip has not noticed yet. `stepped-back`: it runs, but its disk hangs or fails. */
export type MemberState = 'up' | 'silent' | 'suspect' | 'stepped-back' | 'down';

export interface Member extends Omit<StatusMember, 'state'> {
  readonly state: MemberState;
  /** Undefined if it did not report. */
  readonly figures: MemberFigures | undefined;
  /** How many cores its process kept busy between its last two reports. */
  readonly busyCores: number | undefined;
  /** True from its stepping back up to the first look that finds it up, unless it restarts. Gossip may still suspect it for a moment after its return. */
  readonly hasSteppedBack: boolean;
}

export function membersOf(
  status: Status,
  activity: ClusterActivity | undefined,
  before: readonly Member[] = [],
): Member[] {
  const reports = new Map(activity?.members.map((member) => [member.id, member]));
  const members = status.members.map((member): Member => {
    const report = reports.get(member.id);
    const isSilent = report?.state === 'silent' || report?.state === 'down';
    const hasSteppedBack = member.state === 'down' && member.health !== undefined;
    const earlier = before.find(({ id, generation }) => id === member.id && generation === member.generation);
    const figures = report?.state === 'reported' ? report : undefined;
    return {
      ...member,
      hasSteppedBack: hasSteppedBack || (earlier?.hasSteppedBack === true && earlier.state !== 'up'),
      state: hasSteppedBack ? 'stepped-back' : member.state !== 'alive' ? member.state : isSilent ? 'silent' : 'up',
      figures,
      busyCores: busyCoresSince(earlier, figures),
    };
  });
  return members.sort((a, b) => byName(a.name, b.name));
}

function busyCoresSince(earlier: Member | undefined, now: MemberFigures | undefined): number | undefined {
  const before = earlier?.figures;
  if (before?.process === undefined || now?.process === undefined) return undefined;
  const elapsedMs = now.uptimeMs - before.uptimeMs;
  // Callers share reports, so the same one can come twice.
  return elapsedMs > 0 ? (now.process.processorMs - before.process.processorMs) / elapsedMs : earlier?.busyCores;
}

export function sumOf(members: readonly Member[], figure: (figures: MemberFigures) => number): number {
  return members.reduce((sum, { figures }) => sum + (figures === undefined ? 0 : figure(figures)), 0);
}
