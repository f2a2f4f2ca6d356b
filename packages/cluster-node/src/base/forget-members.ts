/** Servers come and go for years, so each map by member must lose the departed ones. `node/departures.ts` says when. */

export type IsGone = (member: string) => boolean;

export interface RemembersMembers {
  /** Drops all that the part keeps in memory about the members that are gone. */
  forgetMembers(isGone: IsGone): void;
}

export function forgetIn(isGone: IsGone, ...byMember: (Map<string, unknown> | Set<string>)[]): void {
  for (const each of byMember) for (const member of each.keys()) if (isGone(member)) each.delete(member);
}
