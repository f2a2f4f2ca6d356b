import { describe, expect, it } from 'vitest';
import type { Status } from '../api/types.ts';
import { healthOf } from './health.ts';
import type { Member } from './members.ts';

function health(states: string, availability: number, more: object = {}, canLose: object = {}) {
  const members = states.split(' ').map((state, at) => ({ name: `n${at + 1}`, state }) as Member);
  const status: object = { name: 'n1', ready: true, canLose: { data: 1, availability, ...canLose }, ...more };
  const { tone, headline, outlook, warnings } = healthOf(status as Status, members, 0);
  return `${tone}: ${[headline, outlook, ...warnings].join(' ')}`;
}

describe('the health', () => {
  it('names a data centre that is unreachable in place of its nodes, and one that is behind', () => {
    const members = ['berlin', 'paris', 'paris', 'rome'].map(
      (dataCentre, at) => ({ name: `n${at}`, dataCentre, state: dataCentre === 'paris' ? 'down' : 'up' }) as Member,
    );
    const dataCentres = [
      { name: 'berlin', reachable: true, behind: false },
      { name: 'paris', reachable: false, behind: true },
      { name: 'rome', reachable: true, behind: true },
    ];
    const keyspaces = [{ writeLevel: 'local-quorum' }];
    const status: object = { ready: true, canLose: { data: 0, availability: -1 }, keyspaces, dataCentres };
    expect(healthOf(status as Status, members, 0)).toMatchObject({
      headline: 'Data centre paris is unreachable.',
      outlook: expect.stringMatching(/^Keyspaces at local levels need only/) as string,
      warnings: ['Data centre rome lacks recent writes.'],
    });
  });

  it('names the nodes that cannot talk, and does not blame a disk if no quorum is left', () => {
    const brokenLinks = [
      { from: 'n1', to: 'n2', cause: 'unreachable' },
      { from: 'n1', to: 'n3', cause: 'unreachable' },
      { from: 'n3', to: 'n2', cause: 'large-frames' },
    ];
    expect(health('up up up', 0, { brokenLinks })).toBe(
      'warning: All 3 nodes are up. Every key is available, but one failure could make some unavailable. ' +
        'n1 cannot talk to n2, n3. Check the network and the firewall between them. ' +
        'n3 cannot send large messages to n2. Check the MTU of the path between them, or run sysctl net.ipv4.tcp_mtu_probing=1 on their servers.',
    );
    expect(health('up up up', -1, { brokenLinks }, { reads: 1 })).toMatch(/^bad: .* No node can write to a majority/);
  });

  it('does not say that every key is available while one member is down and another has damaged data', () => {
    const members = [{ state: 'up', health: { problems: ['damaged'] } }, { state: 'up' }, { state: 'down' }];
    const named = members.map((member, at) => ({ ...member, name: `n${at + 1}` }) as unknown as Member);
    const { outlook } = healthOf({ canLose: { data: 0, availability: 0 } } as Status, named, 0);
    expect(outlook).toBe('Some keys may have lost the majority of their replicas.');
  });

  it.each([
    ['up up up', 1, 'good: All 3 nodes are up. Every key stays available if one node fails.'],
    ['up', 0, 'good: The only node is up. Every key is available, but one failure could make some unavailable.'],
    ['up stepped-back up up up', 1, 'warning: n2 has stepped back. Every key stays available if one more node fails.'],
    ['up up down up up', 1, 'warning: n3 is down. Every key stays available if one more node fails.'],
    [
      'up silent up',
      1,
      'warning: n2 does not answer. Every key is available, but one more failure could make some unavailable.',
    ],
    [
      'up silent silent',
      1,
      'warning: n2 and n3 do not answer. Some keys may have lost the majority of their replicas.',
    ],
    [
      'up down down',
      -1,
      'bad: n2 and n3 are down. Some keys have lost the majority of their replicas, so requests for them can fail.',
    ],
  ])('of members that are %s', (states, availability, expected) => {
    expect(health(states, availability)).toBe(expected);
  });

  it('names the largest thing that may fail', () => {
    expect(health('up up up', 1, {}, { rack: { availability: true } })).toContain('one node, or a whole rack, fails');
  });

  it('says which nodes are catching up, and how much is left', () => {
    const members = [undefined, { hints: 10_000, ranges: 412 }, { hints: 0, ranges: 1 }].map(
      (catchingUp, at) => ({ name: `n${at + 1}`, state: 'up', figures: { catchingUp } }) as Member,
    );
    expect(healthOf({ ready: true, canLose: { data: 2, availability: 1 } } as Status, members, 0)).toMatchObject({
      tone: 'warning',
      warnings: [
        'n2 is catching up: 10,000 hints to receive and 412 ranges to compare.',
        'n3 is catching up: 1 range to compare.',
      ],
    });
  });

  it('says when keys have no copy', () => {
    expect(health('up down', -1, {}, { data: -1 })).toContain('Some keys have no replica on a node that is up.');
  });

  it('gives the reason of each member, and says why one is not removed', () => {
    const members = [
      { name: 'n1', state: 'stepped-back', health: { reason: 'its disk hangs' } },
      { name: 'n2', state: 'up', health: { reason: 'it has no room' } },
    ] as Member[];
    const healing = { members: [{ name: 'n1', downForMs: 5000, because: 'it may return' }] };
    const status: object = { name: 'n1', ready: false, canLose: { data: 1, availability: -1, reads: 0 }, healing };
    expect(healthOf(status as Status, members, 0)).toMatchObject({
      outlook: 'Too few replicas of some keys have disk space, so writes to them can fail.',
      warnings: [
        'n1: its disk hangs.',
        'n2: it has no room.',
        expect.stringMatching(/^n1 has been down for 5.*: it may return/),
      ],
    });
  });

  it('names the overloaded members, and says what to do', () => {
    const members = [1, 2, 3].map((n) => ({ name: `n${n}`, state: 'up', health: n > 1 ? { overloaded: true } : {} }));
    expect(
      healthOf({ ready: true, canLose: { data: 2, availability: 1 } } as Status, members as Member[], 0),
    ).toMatchObject({
      tone: 'warning',
      headline: 'All 3 nodes are up.',
      warnings: ['n2 and n3 are overloaded: requests wait for CPU time. Send fewer, or add servers.'],
    });
  });

  it('warns of a token that expires', () => {
    const expiring = [{ kind: 'token', name: 'web', expires: new Date(3 * 86_400_000).toISOString() }];
    expect(health('up up up', 1, { expiring })).toMatch(/^warning: .*The token web expires in 3 days/);
  });

  it('warns although all members are up', () => {
    const certificateExpires = new Date(3 * 86_400_000).toISOString();
    expect(health('up up up', 1, { certificateExpires })).toMatch(/^warning: .*expires in 3 days/);
  });
});

it('healthOf names idle cores, and a server with two replicas', () => {
  const server = { crowded: [{ host: 'b', nodes: 2, leave: ['b2'] }] };
  const idleCores = [{ host: 'a', cores: 4, nodes: ['a1'], advised: 2 }];
  const status: object = { ready: true, canLose: { data: 2, availability: 1, server }, idleCores };
  const member: object = { name: 'a1', state: 'up', health: { overloaded: true } };
  const { tone, warnings } = healthOf(status as Status, [member as Member], 0);
  expect(tone).toBe('warning');
  expect(warnings[1]).toContain('kv invite a --per-machine 2');
  expect(warnings[2]).toMatch(/^Server b has two replicas of some keys.*kv leave b2/);
});
