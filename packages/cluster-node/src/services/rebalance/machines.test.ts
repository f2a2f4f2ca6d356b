import type { TopologyState } from '@kv/wire';
import { describe, expect, it } from 'vitest';
import { atOnce } from '../../base/time-slices.ts';
import { advance } from './advance.ts';
import { changeMembers, type MemberChange } from './member-change.ts';
import { changeKeyspace } from '../../cluster/topology/change-keyspace.ts';
import { firstTopology } from '../../cluster/topology/first-topology.ts';
import { growRing, withRing } from '../../cluster/topology/next-ring.ts';
import { RingTopology } from '../../cluster/topology/ring-topology.ts';
import { withVotersFor } from '../../cluster/topology/voters.ts';

const idOf = (name: string): string => `00000000-0000-4000-8000-${Buffer.from(name).toString('hex').padStart(12, '0')}`;
/** `a2` is the second member of the machine `a`. */
const memberOf = (name: string) => ({ id: idOf(name), name, address: `${name[0]}:${name[1]}` });

function clusterOf(names: string, hasRacks = true): TopologyState {
  const members = names.split(' ').map((name) => ({ ...memberOf(name), ...(hasRacks && { rack: name[0]! }) }));
  const keyspaces = [{ id: 1, name: 'default', replicas: 3 }];
  return firstTopology({ clusterId: idOf('0'), partitions: 64, members, keyspaces });
}

const change = (state: TopologyState, asked: MemberChange, dead = ''): TopologyState =>
  changeMembers(state, asked, (id) => (id === idOf(dead) ? 'down' : 'alive'));
const join = (name: string, more: { rack?: string } = {}): MemberChange & { kind: 'join' } => ({
  kind: 'join',
  member: { ...memberOf(name), ...more },
});

/** Moves all copies, and checks in every epoch that no machine has two copies of a key. */
function settle(from: TopologyState): TopologyState {
  let state: TopologyState = withRing(from, atOnce(growRing(from)));
  for (let epochs = 0; state.elastic?.moving.length; epochs += 1) {
    expect(epochs).toBeLessThan(100);
    state = advance(new RingTopology(state), { isUp: () => true, isAway: () => false, hasDone: () => true });
    const topology = new RingTopology(state);
    const doubled = state.owners.filter((_, partition) => {
      const hosts = topology
        .owners(state.keyspaces[0]!, partition)
        .flatMap((id) => topology.member(id)?.address[0] ?? []);
      return new Set(hosts).size < hosts.length;
    });
    expect(doubled).toEqual([]);
  }
  state = withVotersFor(state, () => true);
  const voters = state.members.filter(({ id }) => state.voters.includes(id)).map(({ address }) => address[0]);
  for (const host of voters) expect(2 * voters.filter((each) => each === host).length).toBeLessThan(voters.length);
  return state;
}

describe('several members on each machine', () => {
  const first = clusterOf('a1 a2 b1 b2 c1 c2');

  it('keeps copies and voters apart in every epoch of joins, replacements and removals', { tags: 'thorough' }, () => {
    let state = settle([join('a3'), join('b3'), join('c3')].reduce((each, next) => change(each, next), first));
    state = settle([join('d1', { rack: 'd' }), join('d2')].reduce((each, next) => change(each, next), state));
    state = settle(change(state, { ...join('b4'), instead: 'a1' }, 'a1'));
    state = settle(change(state, { ...join('e1'), instead: 'c1' }, 'c1'));
    state = settle(change(state, { kind: 'remove', name: 'b1' }, 'b1'));
    const racks = state.members.map(({ address, rack }) => `${address[0]}${rack}`);
    expect([...new Set(racks)].sort()).toEqual(['aa', 'bb', 'cc', 'dd', 'ec']);
  });

  it('refuses a member in another rack than the others on its machine', () => {
    expect(() => change(first, join('a3', { rack: 'b' }))).toThrow('on one machine, but not in one rack');
  });

  it('refuses more copies than machines', () => {
    for (const [kind, name] of [
      ['create', 'new'],
      ['alter', 'default'],
    ] as const) {
      const more = () => changeKeyspace(first, idOf('1'), { kind, name, replicas: 4, settings: {} });
      expect(more).toThrow(expect.objectContaining({ code: 'INVALID_KEYSPACE' }));
      expect(more).toThrow(`3 machines or racks, and each of the 4 replicas of keyspace ${name} needs its own`);
    }
  });

  it('refuses to lose the last member of one of three machines', () => {
    const state = change(first, { kind: 'leave', name: 'c1' });
    expect(() => change(state, { kind: 'leave', name: 'c2' })).toThrow('2 machines or racks');
    expect(() => change(state, { kind: 'remove', name: 'c2' }, 'c2')).toThrow('2 machines or racks');
  });

  it('refuses to give one machine half of the clocks', () => {
    expect(() => change(change(first, join('a3')), join('a4'))).toThrow('a would have 4 of 8 nodes');
  });

  it('leaves a cluster alone that never kept its machines apart', () => {
    const state = change(clusterOf('a1 a2 a3', false), join('a4'));
    expect(state.members.at(-1)).not.toHaveProperty('rack');
  });
});
