/** A witness is a data centre whose members are all so light that they are there only to vote. */

interface Server {
  readonly weight: number;
  readonly dataCentre?: string | undefined;
}

/** A member of a witness has at most this weight, and at most this fraction of the highest weight. */
const witnessWeight = 0.1;

export function withoutWitnesses<Member extends Server>(members: readonly Member[]): readonly Member[] {
  const limit = witnessWeight * Math.min(1, Math.max(...members.map(({ weight }) => weight)));
  const storing = new Set(members.filter(({ weight }) => weight > limit).map(({ dataCentre }) => dataCentre));
  return members.filter(({ dataCentre }) => storing.has(dataCentre));
}

/**
 * Returns how many replicas of a plain number these members take. A witness counts only as the third replica of a strong keyspace, which
 * survives no failure with two.
 */
export function placesFor(mode: string | undefined, members: readonly Server[]): number {
  return Math.max(withoutWitnesses(members).length, mode === 'strong' && members.length >= 3 ? 3 : 0);
}
