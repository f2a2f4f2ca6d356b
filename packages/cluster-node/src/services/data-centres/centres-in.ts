/** Lists the data centres of a topology. */
import { centresOf } from '../../cluster/topology/data-centres.ts';
import { distinctRanges } from '../../cluster/topology/distinct-ranges.ts';
import { ownersIn } from '../../cluster/topology/ranges.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';

export interface Centre {
  readonly name: string;
  /** The ids of its members. */
  readonly members: readonly string[];
  /** True if it is small, and no keyspace asks for replicas in it. It cannot take the traffic of the others. */
  readonly isWitness: boolean;
}

const centresByEpoch = new WeakMap<PlacedTopology, readonly Centre[]>();
/** Each epoch has its own objects. */
const lackingByCentre = new WeakMap<Centre, boolean>();

/** Returns them in the order of their names, or none if there are fewer than two. */
export function centresIn(topology: PlacedTopology): readonly Centre[] {
  const known = centresByEpoch.get(topology);
  if (known !== undefined) return known;
  const { members, elastic } = topology.state;
  const names = [...new Set(members.flatMap(({ dataCentre }) => dataCentre ?? []))].sort();
  const membersOf = (name: string) => members.filter(({ dataCentre }) => dataCentre === name);
  const weightOf = (name: string): number => membersOf(name).reduce((sum, { weight }) => sum + weight, 0);
  const heaviest = Math.max(...names.map(weightOf));
  const centres = (names.length < 2 ? [] : names).map((name) => ({
    name,
    members: membersOf(name).map(({ id }) => id),
    isWitness: 2 * weightOf(name) < heaviest && !elastic?.spread.some(({ dataCentre }) => dataCentre === name),
  }));
  centresByEpoch.set(topology, centres);
  return centres;
}

/** True if a keyspace asks for replicas in the data centre, and one of its ranges has no complete replica there yet. */
export function lacksReplicas(topology: PlacedTopology, centre: Centre): boolean {
  const isLacking = lackingByCentre.get(centre) ?? findsLackingRange(topology, centre);
  lackingByCentre.set(centre, isLacking);
  return isLacking;
}

function findsLackingRange(topology: PlacedTopology, { name, members }: Centre): boolean {
  const { state } = topology;
  const asking = new Set(state.keyspaces.filter((each) => centresOf(state, each)?.[name]).map(({ id }) => id));
  return distinctRanges(topology).some((range) => {
    const step = topology.moveOf(range)?.step;
    const filling = step?.kind === 'fill' ? step.to : undefined;
    const isReplica = (owner: string): boolean => owner !== filling && members.includes(owner);
    return asking.has(range.keyspaceId) && !ownersIn(topology, range).some(isReplica);
  });
}
