/** Spreads the first voters of a new cluster over its data centres. */

interface Founder {
  readonly id: string;
  readonly dataCentre?: string | undefined;
}

/** Returns the members of each data centre: the largest first, and of equal ones the one that was named first. */
export function centresIn<Member extends Founder>(members: readonly Member[]): Member[][] {
  const names = [...new Set(members.map(({ dataCentre }) => dataCentre))];
  return names
    .map((name) => members.filter(({ dataCentre }) => dataCentre === name))
    .sort((a, b) => b.length - a.length);
}

/**
 * The first voters are the members with the lowest ids. So the data centres take turns at these ids, and the first of
 * two gets most voters. Within a data centre the order of the ids stays.
 */
export function withVotersInTurn<Member extends Founder>(members: readonly Member[]): readonly Member[] {
  const ids = members.map(({ id }) => id).sort();
  const inTurn = centresIn(members)
    .flatMap((there) => there.toSorted((a, b) => (a.id < b.id ? -1 : 1)).map((member, turn) => ({ member, turn })))
    .sort((a, b) => a.turn - b.turn)
    .map(({ member }) => member);
  return members.map((member) => ({ ...member, id: ids[inTurn.indexOf(member)] ?? member.id }));
}
