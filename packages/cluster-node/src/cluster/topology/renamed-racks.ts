/**
 * The topology remembers the former names of racks, because invitations and the options of nodes still have them. A server that joined
 * under such a name would form a rack of its own, and its zone could get two replicas of a key.
 *
 * An entry names no data centre, so it survives a renaming of that. It applies in each data centre that has its new name, and lacks the old.
 */
import type { TopologyMember, TopologyState } from '@kv/wire';

type Place = Pick<TopologyMember, 'rack' | 'dataCentre'>;

interface Renaming {
  readonly from: string;
  readonly to: string;
}

const setting = 'rack.renamed';
const maxRenamings = 1024;

/** Returns the present name of the rack that a joining server has named. */
export function presentRack(state: TopologyState, rack: string, dataCentre: string | undefined): string {
  const exists = (name: string): boolean =>
    placesIn(state).some((each) => each.rack === name && each.dataCentre === dataCentre);
  if (exists(rack)) return rack;
  return renamingsIn(state).findLast(({ from, to }) => from === rack && exists(to))?.to ?? rack;
}

/**
 * Notes that these racks have got a new name. Their own former names then lead to it too.
 * @param state the topology after the renaming
 */
export function withRacksRenamed(state: TopologyState, names: readonly string[], to: string): TopologyState {
  const known = renamingsIn(state);
  const earlier = known.filter((each) => names.includes(each.to)).map(({ from }) => from);
  const added = new Set([...earlier, ...names]);
  const inUse = new Set(placesIn(state).map(({ rack }) => rack));
  const renamings = [
    ...known.filter((each) => inUse.has(each.to) && !(each.to === to && added.has(each.from))),
    ...[...added].filter((from) => from !== to).map((from) => ({ from, to })),
  ];
  const { settings: before = [], ...rest } = state;
  const settings = [
    ...before.filter(({ name }) => name !== setting),
    ...renamings.slice(-maxRenamings).map((each) => ({ scope: each.from, name: setting, value: each.to })),
  ];
  return settings.length === 0 ? rest : { ...rest, settings };
}

function renamingsIn({ settings = [] }: TopologyState): Renaming[] {
  return settings.flatMap(({ scope, name, value }) => (name === setting ? { from: scope, to: value } : []));
}

/** A rack also exists while healing has removed all its nodes, because they may return. */
function placesIn({ members, healing }: TopologyState): Place[] {
  return [...members, ...(healing?.removed ?? [])];
}
