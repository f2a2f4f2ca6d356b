/** The conditions under which copies may begin to move. */
import type { TopologyMember, TopologyState } from '@kv/wire';
import { RequestError } from '../../base/errors.ts';
import type { StateOf } from '../../base/member-state.ts';
import { maxRanges } from './change-keyspace.ts';
import { emptyElastic } from './next-ring.ts';

/** Call it before the number of copies changes. @throws RequestError NOT_SUPPORTED, MEMBER_DOWN */
export function checkMoves(state: TopologyState, stateOf: StateOf): void {
  checkRanges(state);
  checkUp(state, state.members, stateOf, 'its data gets no other number of copies before it is back');
}

/** A dead member is unheard for a while after this one has started. So an unheard member counts as down if it has copies. */
export function checkUp(
  state: TopologyState,
  needed: readonly TopologyMember[],
  stateOf: StateOf,
  consequence: string,
): void {
  const { members, owners, elastic = emptyElastic } = state;
  const holders = new Set([...owners, ...elastic.moving.flatMap((range) => [...range.owners, range.step?.from])]);
  const isDown = (member: TopologyMember): boolean =>
    stateOf(member.id) === 'down' || (stateOf(member.id) === 'unheard' && holders.has(members.indexOf(member)));
  const down = needed.find(isDown);
  if (down !== undefined) throw new RequestError('MEMBER_DOWN', `${down.name} is down: ${consequence}`);
}

export function checkRanges({ partitions, keyspaces }: TopologyState): void {
  if (partitions * keyspaces.length <= maxRanges) return;
  const found = `${partitions} partitions in ${keyspaces.length} keyspaces are more than the ${maxRanges} that can move`;
  throw new RequestError('NOT_SUPPORTED', `${found}: drop a keyspace first`);
}
