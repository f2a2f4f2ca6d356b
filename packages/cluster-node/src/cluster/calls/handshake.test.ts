import { setImmediate } from 'node:timers/promises';
import { noCodec } from '@kv/lsm-storage/core';
import { features, type TopologyState } from '@kv/wire';
import { describe, expect, it } from 'vitest';
import { TestCluster } from '../../testing/test-cluster.ts';
import type { TopologyChangeResult } from '../consensus/topology-changer.ts';
import { firstTopology } from '../topology/first-topology.ts';
import { emptyElastic } from '../topology/next-ring.ts';
import { RingTopology } from '../topology/ring-topology.ts';
import { Handshake } from './handshake.ts';

const idOf = (n: number): string => `00000000-0000-4000-8000-00000000000${n}`;
const handshakeOf = (n: number) => new Handshake({ clusterId: idOf(0), nodeId: idOf(n), generation: 1 }, noCodec);

it.each([
  { former: [], epoch: 0 },
  { former: [idOf(2)], epoch: 9 },
])('a node that is no member is told the epoch only if some member has left: $former', ({ former, epoch }) => {
  const members = [{ id: idOf(1), name: 'm1', address: 'm:1' }];
  const keyspaces = [{ id: 1, name: 'default', replicas: 1 }];
  const first = firstTopology({ clusterId: idOf(0), partitions: 8, members, keyspaces });
  const later = new RingTopology({ ...first, epoch: 9, elastic: { ...emptyElastic, former } });
  const check = () => handshakeOf(1).check(handshakeOf(2).hello('node'), later);
  expect(check).toThrow(expect.objectContaining({ code: 'NOT_A_MEMBER', epoch }));
});

describe('a topology that gains a part that only later releases read', () => {
  const first = firstTopology({
    clusterId: idOf(0),
    partitions: 8,
    members: [1, 2, 3].map((n) => ({ id: idOf(n), name: `m${n}`, address: `m:${n}` })),
    keyspaces: [{ id: 1, name: 'default', replicas: 1 }],
  });
  const spread = [{ keyspaceId: 1, dataCentre: 'berlin', copies: 1 }];

  it('needs every remaining member to have announced that it can read it', () => {
    const handshake = handshakeOf(1);
    const check = (after: Partial<TopologyState>) => () => handshake.checkReaders(first, { ...first, ...after });
    expect(check({ epoch: 2 })).not.toThrow();
    expect(check({ elastic: emptyElastic })).toThrow('m2, m3 cannot read');
    const { features: known, ...hello } = handshakeOf(2).hello('node');
    handshake.check({ ...hello, features: known - features.centres }, new RingTopology(first));
    expect(check({ access: [] })).toThrow(expect.objectContaining({ code: 'MEMBERS_TOO_OLD' }));
    const members = first.members.slice(0, 2);
    expect(check({ elastic: emptyElastic, members })).not.toThrow();
    expect(check({ elastic: { ...emptyElastic, spread }, members })).toThrow('m2 cannot read');
  });

  it('is refused for any change until all members are upgraded', async () => {
    const cluster = await TestCluster.start({ turn: () => setImmediate() });
    await cluster.elapse(1000);
    const [node, third] = [cluster.members[0]!.node!, cluster.members[2]!.node!];
    const hello = third.hello('node');
    const results: TopologyChangeResult[] = [];
    const done = (result: TopologyChangeResult): void => void results.push(result);
    const rights = { admin: true, metrics: false, grants: [] };
    const entry = { id: 'abcdefgh', name: 'web', sha256: '0'.repeat(64), createdMs: 0, ...rights };
    const join = { kind: 'join', member: { id: idOf(4), name: 'm4', address: 'm:4', weight: 1 } } as const;
    const tooOld = { outcome: 'refused', error: { code: 'MEMBERS_TOO_OLD' } };

    node.checkHello({ ...hello, features: hello.features - features.elastic });
    await expect(node.plans.preview(join)).rejects.toThrow('node-3 cannot read');
    node.access.change({ kind: 'create', entry }, 2000, done);
    node.changeMembers(join, 2000, done);
    await cluster.elapse(1000);
    expect(results.splice(0)).toMatchObject([tooOld, tooOld]);
    node.checkHello(hello);
    node.access.change({ kind: 'create', entry }, 2000, done);
    await cluster.elapse(1000);
    expect(results).toMatchObject([{ outcome: 'changed', topology: { epoch: 2 } }]);
    await cluster.close();
  });
});
