/** Spreads the first voters over the data centres, and advises on a server that is invited to a new one. */
import type { MemberConfig } from '@kv/cluster-node';
import { caseWarnings, firstCentre, howToExtend } from '@kv/cluster-node/internal';

/** Returns the members of each data centre: the largest first, and of equal ones the one that was named first. */
function centresIn(members: readonly MemberConfig[]): MemberConfig[][] {
  const names = [...new Set(members.map(({ dataCentre }) => dataCentre))];
  return names
    .map((name) => members.filter(({ dataCentre }) => dataCentre === name))
    .sort((a, b) => b.length - a.length);
}

/**
 * The first voters are the members with the lowest ids. So the data centres take turns at these ids, and the first of
 * two gets most voters. Within a data centre the order of the ids stays.
 */
export function withVotersInTurn(members: readonly MemberConfig[]): readonly MemberConfig[] {
  const ids = members.map(({ id }) => id).sort();
  const inTurn = centresIn(members)
    .flatMap((there) => there.toSorted((a, b) => (a.id < b.id ? -1 : 1)).map((member, turn) => ({ member, turn })))
    .sort((a, b) => a.turn - b.turn)
    .map(({ member }) => member);
  return members.map((member) => ({ ...member, id: ids[inTurn.indexOf(member)] ?? member.id }));
}

/** @param members the members that were invited before the newcomer */
export function adviceForNewcomer(members: readonly MemberConfig[], { dataCentre }: MemberConfig): string[] {
  const centres = centresIn(members);
  const isNew = dataCentre !== undefined && !centres.some(([first]) => first?.dataCentre === dataCentre);
  // A cluster of one or two members gives every new server a replica.
  if (!isNew || members.length < 3) return caseWarnings(members, dataCentre);
  const present = centres.map((there) => `${there[0]?.dataCentre ?? firstCentre}=${Math.min(3, there.length)}`);
  return [...caseWarnings(members, dataCentre), howToExtend(dataCentre, 'KEYSPACE', present.join())];
}
