/**
 * After an outage, every data centre may lack writes of the others. Load balancers route by the probe `caught-up`, so
 * one of them must keep passing it. All members rank the data centres by the same reports, and the first one passes.
 */
import type { CatchUpStage, CentreState } from '@kv/wire/internal';
import type { Centre } from './centres-in.ts';

/** The latest state of each member that is not down and has reported since its data centre was last silent. */
export type States = ReadonlyMap<string, CentreState>;

/** The stage that most members of the data centre have reached. */
export function stageOf({ members }: Centre, states: States): CatchUpStage {
  const stages = ['done', 'reunited', 'comparing'] as const;
  const reached = (index: number) => (member: string) =>
    stages.slice(0, index + 1).some((stage) => stage === states.get(member)?.stage);
  return stages.find((_, index) => 2 * members.filter(reached(index)).length > members.length) ?? 'absent';
}

export function writesMissedBy({ name }: Centre, states: States): number {
  const all = [...states.values()].flatMap(({ missed }) => missed);
  return all.reduce((sum, { dataCentre, writes }) => sum + (dataCentre === name ? writes : 0), 0);
}

/**
 * True if no other data centre should get the traffic of this one.
 * @param awaited the data centres with which the asking member has yet to compare its ranges
 */
export function leads(own: Centre, centres: readonly Centre[], states: States, awaited: readonly string[]): boolean {
  const hasMissedWrites = writesMissedBy(own, states) > 0;
  const isRival = (other: Centre): boolean => {
    const stage = stageOf(other, states);
    if (other === own || stage === 'absent') return false;
    // No member knows of a missed write, so only the comparisons can tell. Those of `done` have gone both ways.
    return hasMissedWrites || (stage !== 'done' && awaited.includes(other.name));
  };
  const ownRank = rankOf(own, centres, states);
  return !centres.filter(isRival).some((other) => isBefore(rankOf(other, centres, states), ownRank));
}

/** Lower numbers come first. */
function rankOf(centre: Centre, centres: readonly Centre[], states: States): number[] {
  const stage = stageOf(centre, states);
  return [
    Number(centre.isWitness),
    { done: 0, reunited: 0, comparing: 1, absent: 2 }[stage],
    // Reports differ in age. With exact numbers, two data centres that missed about as much could each yield to the other.
    Math.ceil(Math.log2(1 + writesMissedBy(centre, states))),
    // The data centre that lost contact with all others has been the dark one.
    Math.max(...centre.members.map((member) => states.get(member)?.missed.length ?? 0)),
    -centre.members.length,
    centres.indexOf(centre),
  ];
}

function isBefore(a: readonly number[], b: readonly number[]): boolean {
  const index = a.findIndex((each, at) => each !== b[at]);
  return (a[index] ?? 0) < (b[index] ?? 0);
}
