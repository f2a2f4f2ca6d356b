import { setImmediate } from 'node:timers/promises';
import { decodeTopologyRecord, encodeTopologyRecord, type TopologyState } from '@kv/wire';
import { describe, expect, it, vi } from 'vitest';
import { atOnce } from '../../base/time-slices.ts';
import { Handshake } from '../../cluster/calls/handshake.ts';
import { firstTopology } from '../../cluster/topology/first-topology.ts';
import { dividesWeights } from '../../cluster/topology/machine-weights.ts';
import { growRing, withRing } from '../../cluster/topology/next-ring.ts';
import { TestCluster } from '../../testing/test-cluster.ts';
import { changeMembers, type MemberChange } from './member-change.ts';

const idOf = (name: string): string => `00000000-0000-4000-8000-${Buffer.from(name).toString('hex').padStart(12, '0')}`;

/** @param typed such as `m1`, `m1@a` or `m1@berlin/a`. The letter of the name is the host, and the digit the port */
function server(typed: string) {
  const [name = '', place] = typed.split('@');
  const [rack, dataCentre] = place?.split('/').reverse() ?? [];
  return { id: idOf(name), name, address: `${name[0]}:${name[1]}`, rack, dataCentre };
}

function clusterOf(servers: string, replicas = 3): TopologyState {
  const keyspaces = [{ id: 1, name: 'default', replicas }];
  return firstTopology({ clusterId: idOf('0'), partitions: 32, members: servers.split(' ').map(server), keyspaces });
}

function changed(state: TopologyState, change: MemberChange, down = ''): TopologyState {
  const next = changeMembers(state, change, (id) => (id === idOf(down) ? 'down' : 'alive'));
  return decodeTopologyRecord(encodeTopologyRecord(next));
}

const named = (state: TopologyState, rack: string, names: string): TopologyState =>
  changed(state, { kind: 'name-rack', rack, members: names.split(' ') });
const joined = (state: TopologyState, typed: string, more = {}): TopologyState =>
  changed(state, { kind: 'join', member: server(typed), ...more });
const grown = (state: TopologyState): TopologyState => withRing(state, atOnce(growRing(state)));
const racksOf = ({ members }: TopologyState): string => members.map(({ rack = '-' }) => rack).join(' ');
const rackOfJoined = (...given: Parameters<typeof joined>) => joined(...given).members.at(-1)?.rack;

function healed(state: TopologyState, name: string): TopologyState {
  const { address: _, ...removed } = state.members.find((each) => each.name === name)!;
  return { ...changed(state, { kind: 'remove', name }, name), healing: { maintenanceUntil: 0, removed: [removed] } };
}

const six = clusterOf('m1@a n1@a o1@b p1@b q1@c r1@c');

describe('naming a rack', () => {
  it.each([
    ['m1 n1 o1', 'm1 n1', 'z z -'],
    ['m1 m2 m3', 'm2', '- z -'],
    ['m1 n1 o1 p1 q1', 'n1', '- z - - -'],
    ['m1@a n1@a o1@b p1@b q1@c r1@c', 'm1 n1 m1', 'z z b b c c'],
    ['m1@a m2@a n1@b n2@b o1@c o2@c', 'n1 n2', 'a a z z c c'],
    ['m1@berlin/a n1@berlin/b o1@paris/a p1@paris/b', 'm1 o1', 'z b z b'],
  ])('of the cluster %s moves nothing for %s', (servers, names, racks) => {
    const before = clusterOf(servers);
    const after = named(before, 'z', names);
    expect([racksOf(after), after.epoch, after.elastic?.moving]).toEqual([racks, before.epoch + 1, []]);
    expect(after.owners).toEqual(before.owners);
    expect(named(after, 'z', names)).toEqual(after);
  });

  it.each([
    ['m1 n1 o1 p1', 3, 'm1 n1', 'kv invite --new HOST@z, and then run kv leave m1'],
    ['m1 n1 o1', 2, 'm1 n1', 'replicas of keyspace default would move'],
    ['m1@a n1@a o1@b p1@b q1@c r1@c', 3, 'm1', 'Rename a whole rack, or move one server at a time'],
    ['m1@a n1@a o1@z p1@z q1@c r1@c', 3, 'm1 n1', 'would move'],
    [
      'm1@a m2@a n1@b n2@b o1@c o2@c',
      3,
      'm1',
      'must be in one rack, or it could get two replicas of a key: also name m2',
    ],
    ['m1 n1 o1', 3, 'm1 x1', 'no node named x1'],
  ])('of the cluster %s with %i replicas is refused for %s', (servers, replicas, names, message) => {
    expect(() => named(clusterOf(servers, replicas), 'z', names)).toThrow(message);
  });

  it('keeps the moves that are under way', () => {
    const moving = grown(joined(six, 's1@a'));
    expect(moving.elastic?.moving).not.toEqual([]);
    expect(named(moving, 'z', 'm1 n1 s1').elastic).toEqual(moving.elastic);
  });

  it('keeps the divided weight of a server, even if only the name of its rack showed the division', () => {
    const shared = grown(joined(clusterOf('m1 n1 o1'), 'm2'));
    const after = named({ ...shared, elastic: { ...shared.elastic!, spread: [] } }, 'z', 'm1 m2');
    expect([after.members.map(({ weight }) => weight), dividesWeights(after)]).toEqual([[0.5, 1, 1, 0.5], true]);
  });
});

describe('after the renaming of a rack', () => {
  const renamed = named(six, 'z', 'm1 n1');

  it('a server that names any former name joins the rack, also as a replacement', () => {
    const again = named(renamed, 'y', 'm1 n1');
    expect(['a', 'z', 'y', 'b', 'new'].map((rack) => rackOfJoined(again, `s1@${rack}`))).toEqual([
      'y',
      'y',
      'y',
      'b',
      'new',
    ]);
    expect(racksOf(changed(again, { kind: 'join', member: server('s1@a'), instead: 'm1' }, 'm1'))).toBe('y b b c c y');
  });

  it('a name that is in use again means its present rack', () => {
    expect(rackOfJoined(named(renamed, 'a', 'o1 p1'), 's1@a')).toBe('a');
    expect(named(renamed, 'a', 'm1 n1').settings).toEqual([{ scope: 'z', name: 'rack.renamed', value: 'a' }]);
  });

  it('each data centre has its own new name', () => {
    const first = clusterOf('m1@berlin/a n1@berlin/b o1@paris/a p1@paris/b');
    const one = named(first, 'berlin-1', 'm1');
    expect(rackOfJoined(one, 's1@paris/a')).toBe('a');
    const both = named(one, 'paris-1', 'o1');
    const racks = ['berlin', 'paris', 'rome'].map((centre) => rackOfJoined(both, `s1@${centre}/a`));
    expect(racks).toEqual(['berlin-1', 'paris-1', 'a']);
  });

  it('a removed node returns into the rack, even if another rack has taken the name in its options', () => {
    const swapped = named(named(healed(six, 'm1'), 'z', 'n1'), 'a', 'o1 p1');
    for (const typed of ['m2', 'm2@a']) expect(rackOfJoined(swapped, typed, { formerly: idOf('m1') })).toBe('z');
    expect(rackOfJoined(swapped, 's1', { instead: 'm1' })).toBe('z');
  });

  it('an invitation finds a rack whose only node healing has removed', () => {
    expect(rackOfJoined(healed(named(clusterOf('m1@a n1@b o1@c p1@d'), 'z', 'm1'), 'm1'), 's1@a')).toBe('z');
  });
});

it('beside a node of 0.12.0, a node can get its first rack, but no other name for it', async () => {
  await using cluster = await TestCluster.start({ turn: () => setImmediate() });
  await cluster.elapseUntil(() => cluster.members.every(({ node }) => node?.ready));
  const name = (rack: string) =>
    cluster.changeMembers(cluster.members[0]!, { kind: 'name-rack', rack, members: ['node-2'] });
  {
    using _ = vi.spyOn(Handshake.prototype, 'lastReleaseOf').mockReturnValue(12);
    expect(await name('a')).toMatchObject({ outcome: 'changed' });
    expect(await name('b')).toMatchObject({ outcome: 'refused', error: { code: 'MEMBERS_TOO_OLD' } });
  }
  expect(await name('b')).toMatchObject({ outcome: 'changed' });
});
