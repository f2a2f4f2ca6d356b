/** Advises on a server that is invited to a new data centre. */
import type { MemberConfig } from '@kv/cluster-node';
import { caseWarnings, firstCentre, howToExtend } from '@kv/cluster-node/internal';
import { centresIn } from '@kv/member-host/internal';
import { storingMembers } from './witnesses.ts';

/** @param members the members that were invited before the newcomer */
export function adviceForNewcomer(members: readonly MemberConfig[], { dataCentre }: MemberConfig): string[] {
  const centres = centresIn(storingMembers(members));
  const isNew = dataCentre !== undefined && !members.some((member) => member.dataCentre === dataCentre);
  // A cluster of one or two members gives every new server a replica.
  if (!isNew || members.length < 3) return caseWarnings(members, dataCentre);
  const present = centres.map((there) => `${there[0]?.dataCentre ?? firstCentre}=${Math.min(3, there.length)}`);
  return [...caseWarnings(members, dataCentre), howToExtend(dataCentre, 'KEYSPACE', present.join())];
}
