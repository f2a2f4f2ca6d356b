/** Puts running members into a rack. No replica moves. */
import type { TopologyMember, TopologyState } from '@kv/wire';
import { shellWord } from '@kv/wire/internal';
import { RequestError } from '../../base/errors.ts';
import { machineOf, rackOf } from '../../cluster/topology/failure-domains.ts';
import { memberOf } from '../../cluster/topology/first-topology.ts';
import { hasDividedWeights, withDivision } from '../../cluster/topology/machine-weights.ts';
import { neighboursOf } from '../../cluster/topology/machines.ts';
import { withRing } from '../../cluster/topology/next-ring.ts';
import { withRacksRenamed } from '../../cluster/topology/renamed-racks.ts';
import { RingTopology } from '../../cluster/topology/ring-topology.ts';
import { memberNamed } from './removal.ts';

export interface RackNaming {
  readonly kind: 'name-rack';
  readonly rack: string;
  /** The names of the members that get the rack. Each stays in its data centre. */
  readonly members: readonly string[];
}

/** Earlier releases let a server join under the former name of a rack. */
export const rackRenamingRelease = 13;

/** True if a member would lose the name of its rack. */
export function replacesName({ members }: TopologyState, naming: RackNaming): boolean {
  return members.some(({ name, rack = naming.rack }) => naming.members.includes(name) && rack !== naming.rack);
}

/**
 * @returns the same state if the members are in this rack already
 * @throws RequestError UNKNOWN_MEMBER; NOT_SUPPORTED if replicas would move, or a server would be in two racks
 */
export function withRackNamed(state: TopologyState, { rack, members: names }: RackNaming): TopologyState {
  const chosen = names.map((name) => memberNamed(state, name)).filter((member) => member.rack !== rack);
  const [first] = chosen;
  if (first === undefined) return state;
  const members = state.members.map((each) => (chosen.includes(each) ? memberOf({ ...each, rack }) : each));
  for (const member of chosen) checkWholeServer(members, member, rack);
  const next = withRing(state, withOldNamesGone({ ...state, members }, chosen, rack));
  checkNothingMoves(state, next, first, rack);
  // The old name of a rack may have been the only sign that servers divide their weights.
  return hasDividedWeights(state) ? { ...next, elastic: withDivision(next) } : next;
}

/** @param members as they are after the change */
function checkWholeServer(members: readonly TopologyMember[], member: TopologyMember, rack: string): void {
  const others = neighboursOf(members, member).filter((each) => each.rack !== rack);
  if (others.length === 0) return;
  const found = `the nodes of the server ${machineOf(member)} must be in one rack, or it could get two replicas of a key`;
  throw new RequestError('NOT_SUPPORTED', `${found}: also name ${others.map(({ name }) => name).join(', ')}`);
}

/**
 * If no member is left in a rack, its removed members get the new name, and so do servers that join under the old one.
 * @param state has the members as they are after the change
 */
function withOldNamesGone(state: TopologyState, chosen: readonly TopologyMember[], rack: string): TopologyState {
  const { members, healing } = state;
  const left = new Set(members.map(rackOf));
  const emptied = chosen.filter((member) => !left.has(rackOf(member)));
  const gone = new Set(emptied.map(rackOf));
  const removed = healing?.removed.map((each) => (gone.has(rackOf(each)) ? { ...each, rack } : each)) ?? [];
  const names = emptied.flatMap((member) => member.rack ?? []);
  return withRacksRenamed({ ...state, ...(healing && { healing: { ...healing, removed } }) }, names, rack);
}

/** The owners of a partition may change their order, because that moves nothing. */
function checkNothingMoves(state: TopologyState, next: TopologyState, example: TopologyMember, rack: string): void {
  const [before, after] = [new RingTopology(state), new RingTopology(next)];
  const moved = state.keyspaces.find((keyspace) =>
    after.retargetedSince(before, keyspace).some((partition) => {
      const owners = new Set(before.targetOwners(keyspace, partition));
      return owners.symmetricDifference(new Set(after.targetOwners(keyspace, partition))).size > 0;
    }),
  );
  if (moved === undefined) return;
  const { name, dataCentre } = example;
  const place = shellWord(`HOST@${dataCentre === undefined ? '' : `${dataCentre}/`}${rack}`);
  const found = `replicas of keyspace ${moved.name} would move if these nodes were in the rack ${rack}`;
  const steps = `add a server with kv invite --new ${place}, and then run kv leave ${name}`;
  throw new RequestError('NOT_SUPPORTED', `${found}. Rename a whole rack, or move one server at a time: ${steps}`);
}
