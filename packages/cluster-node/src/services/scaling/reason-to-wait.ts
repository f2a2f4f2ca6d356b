/** Says when the autoscaler must not change the number of members. */
import type { MovingRange, TopologyMember, TopologyState } from '@kv/wire';
import type { StateOf } from '../../base/member-state.ts';
import { emptyElastic } from '../../cluster/topology/next-ring.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';

/** A dead member is unheard after this one has restarted. So an unheard member counts as down if it owns partitions. */
export function downMembers({ members, owners }: TopologyState, stateOf: StateOf): TopologyMember[] {
  return members.filter(({ id }, at) => stateOf(id) === 'down' || (stateOf(id) === 'unheard' && owners.includes(at)));
}

/** Returns undefined if the cluster is stable. Whatever waits for a member that is down may wait for ever, and is no reason. */
export function reasonToWait(topology: PlacedTopology, stateOf: StateOf): string | undefined {
  const { state } = topology;
  const { members, owners, voters, elastic = emptyElastic } = state;
  const down = downMembers(state, stateOf);
  const isDown = (member: string | undefined): boolean => down.some(({ id }) => id === member);
  if (2 * voters.filter(isDown).length >= voters.length) return 'a majority of the voters does not answer';
  const unsure = members.find(({ id }) => stateOf(id) !== 'alive' && !isDown(id));
  if (unsure !== undefined) return `${unsure.name} is ${stateOf(unsure.id) === 'suspect' ? 'silent' : 'yet to start'}`;
  const [leaver] = elastic.leaving;
  if (leaver !== undefined && down.length === 0) return `${members[leaver]?.name} leaves`;
  const ringMembers = new Set(owners);
  const newcomer = members.find((_, index) => !ringMembers.has(index));
  if (newcomer !== undefined && down.length === 0) return `${newcomer.name} is about to get its part of the data`;
  const canMove = (range: MovingRange): boolean => {
    const keyspace = topology.keyspaceById(range.keyspaceId);
    const { owners: present = [], step } = topology.moveOf(range) ?? {};
    const goal = keyspace === undefined ? [] : topology.targetOwners(keyspace, range.partition);
    const moves = (member: string): boolean => present.includes(member) !== goal.includes(member);
    const isResized = present.length > goal.length;
    return !down.some(
      ({ id }) => moves(id) || step?.from === id || step?.to === id || (isResized && goal.includes(id)),
    );
  };
  if (elastic.moving.some(canMove)) return elastic.paused ? 'the move of copies is paused' : 'copies move';
  const staying = members.length - elastic.leaving.length;
  return elastic.wanted > staying ? `${elastic.wanted} members are wanted, and there are ${staying}` : undefined;
}
