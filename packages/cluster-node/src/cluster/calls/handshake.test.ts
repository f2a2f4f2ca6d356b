import { noCodec } from '@kv/lsm-storage/core';
import type { Hello } from '@kv/wire';
import { features } from '@kv/wire/internal';
import { describe, expect, it } from 'vitest';
import { firstTopology } from '../topology/first-topology.ts';
import { emptyElastic } from '../topology/next-ring.ts';
import { RingTopology } from '../topology/ring-topology.ts';
import { Handshake } from './handshake.ts';

const idOf = (n: number): string => `00000000-0000-4000-8000-00000000000${n}`;
const handshakeOf = (n: number) => new Handshake({ clusterId: idOf(0), nodeId: idOf(n), generation: 1 }, noCodec);

it.each([
  { former: [], epoch: 0 },
  { former: [idOf(2)], epoch: 9 },
])('a refused non-member is told the epoch only if the cluster has former members: $former', ({ former, epoch }) => {
  const members = [{ id: idOf(1), name: 'm1', address: 'm:1' }];
  const keyspaces = [{ id: 1, name: 'default', replicas: 1 }];
  const first = firstTopology({ clusterId: idOf(0), partitions: 8, members, keyspaces });
  const later = new RingTopology({ ...first, epoch: 9, elastic: { ...emptyElastic, former } });
  const check = () => handshakeOf(1).check(handshakeOf(2).hello('node'), later);
  expect(check).toThrow(expect.objectContaining({ code: 'NOT_A_MEMBER', epoch }));
});

describe('in a cluster with nodes of other releases', () => {
  const first = firstTopology({
    clusterId: idOf(0),
    partitions: 8,
    members: [1, 2, 3].map((n) => ({ id: idOf(n), name: `m${n}`, address: `m:${n}` })),
    keyspaces: [{ id: 1, name: 'default', replicas: 1 }],
  });
  const helloWithout = (lacking: number, role: Hello['role'] = 'node'): Hello => {
    const hello = handshakeOf(2).hello(role);
    return { ...hello, features: hello.features & ~lacking };
  };

  it('check refuses an older node and names both ways to upgrade, but accepts 0.12.0 and any client', () => {
    const handshake = handshakeOf(1);
    const check = (hello: Hello) => () => handshake.check(hello, new RingTopology(first));
    expect(check({ ...helloWithout(features.release10), highestProtocol: 1 })).toThrow(
      /^m2 runs a release before 0\.12\.0.* upgrade all nodes to 0\.12\.0 first, or stop all nodes/,
    );
    expect(check({ ...helloWithout(0), highestProtocol: 11 })).toThrow('m2 runs a release before 0.12.0');
    expect(check(helloWithout(~0, 'client'))).not.toThrow();
    expect(handshake.hasGreeted(idOf(2))).toBe(false);
    expect(check({ ...helloWithout(0), highestProtocol: 12 })).not.toThrow();
    expect(handshake.hasGreeted(idOf(2))).toBe(true);
  });

  it('a member counts as knowing the release in its last hello, and all earlier releases', () => {
    const handshake = handshakeOf(1);
    const knownAfter = (hello: Hello) => {
      handshake.check(hello, new RingTopology(first));
      return [10, 11, 12, 13].filter((release) => handshake.knowsRelease(idOf(2), release));
    };
    expect(handshake.knowsRelease(idOf(2), 10)).toBe(false);
    expect(knownAfter({ ...helloWithout(0), highestProtocol: 12 })).toEqual([10, 11, 12]);
    expect(knownAfter(helloWithout(0))).toEqual([10, 11, 12, 13]);
  });

  it('check refuses a node that lacks a feature which the topology requires, even if that feature has the highest bit', () => {
    const requiring = new RingTopology({ ...first, required: { features: 2 ** 31 } });
    const hello = helloWithout(0);
    const check = (known: number) => () => handshakeOf(1).check({ ...hello, features: known }, requiring);
    expect(check(hello.features)).toThrow('cannot read the topology');
    expect(check(hello.features + 2 ** 31)).not.toThrow();
  });

  it('hello sets every feature bit, because clients of 0.10.0 test them', () => {
    expect(helloWithout(0).features.toString(2)).toBe('111111111111110011111111111111');
  });
});
