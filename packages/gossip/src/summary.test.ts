import { describe, expect, it } from 'vitest';
import { resolveOptions } from './api/gossiper-options.ts';
import { Gossiper } from './gossiper.ts';
import { Membership } from './members/membership.ts';
import type { GossipMessage } from './messages/gossip-message.ts';
import type { MemberState } from './messages/member-state.ts';
import { Summaries } from './summary.ts';
import { SimulatedCluster, type SimulatedClusterOptions } from './testing/simulated-cluster.ts';

const own = { id: 'self', clusterId: 'c', address: 'self:1', generation: 1 };

/** A table of `count` other members, in which the state of `m7` is changed. */
function tableOf(count: number, change: Partial<MemberState> = {}): Summaries {
  const membership = new Membership(resolveOptions(own), () => true);
  for (let index = 0; index < count; index += 1) {
    const id = `m${index}`;
    const state = { id, generation: 1, heartbeat: 100 + index, status: 'normal', address: `${id}:1` } as const;
    membership.merge({ ...state, ...(id === 'm7' && change) }, id, 0);
  }
  return new Summaries(membership);
}

describe('a summary', () => {
  it('has the same hash in every release', () => {
    expect(tableOf(3).summarize()).toEqual([{ hash: 142_752_273_225_451, digits: [4, 5, 6, 0] }]);
  });

  it.each([-3, -1, 0, 1, 4])('decodes a heartbeat that differs by %i', (lead) => {
    const { newer, differing } = tableOf(300).compare(tableOf(300, { heartbeat: 107 + lead }).summarize());
    expect(differing).toEqual([]);
    expect(newer.map(({ id, heartbeat }) => [id, heartbeat])).toEqual(lead > 0 ? [['m7', 107 + lead]] : []);
  });

  it.each<Partial<MemberState>>([
    { heartbeat: 103 },
    { heartbeat: 112 },
    { heartbeat: 100 },
    { heartbeat: 115 },
    { generation: 2, heartbeat: 108 },
    { status: 'leaving', heartbeat: 108 },
    { address: 'moved:1', heartbeat: 108 },
    { status: 'left' },
  ])('infers no state from the change %o, and marks only the affected group as differing', (change) => {
    const { newer, differing } = tableOf(300).compare(tableOf(300, change).summarize());
    expect(newer).toEqual([]);
    expect(differing.map((group) => group.some(({ id }) => id === 'm7'))).toEqual([true]);
  });

  it("can be compared even if one extra member gives the peer's summary one more group", () => {
    const theirs = tableOf(128).summarize();
    expect([tableOf(127).summarize().length, theirs.length]).toEqual([2, 3]);
    expect(tableOf(127).compare(theirs).differing.length).toBe(1);
  });

  it.each([
    ['malformed', 'summary', 'text'],
    ['oversized', 'summary', new Array(65).fill({ hash: 0, digits: [] })],
    ['malformed', 'summary[0]', [null]],
    ['malformed', 'summary[0].hash', [{ hash: -1, digits: [] }]],
    ['malformed', 'summary[0].digits', [{ hash: 0 }]],
    ['oversized', 'summary[0].digits', [{ hash: 0, digits: new Array(1025).fill(0) }]],
    ['malformed', 'summary[0].digits[1]', [{ hash: 0, digits: [7, 8] }]],
  ])('is refused as %s if the field %s is invalid', (reason, detail, summary) => {
    const syn = { type: 'gossip-syn', clusterId: 'c', digests: [], suspects: [], summary } as GossipMessage;
    const effects = new Gossiper({ random: { next: () => 0 } }, own).receive('peer', syn, 0);
    expect(effects).toEqual([{ type: 'refused', from: 'peer', reason, detail }]);
  });
});

describe('members that exchange summaries', () => {
  function settled(options: SimulatedClusterOptions): SimulatedCluster {
    const cluster = new SimulatedCluster({ readsSummaries: () => true, ...options });
    cluster.startAll();
    cluster.runFor(12_000);
    for (const id of cluster.ids) expect(seenAs(cluster, id)).toEqual(['alive']);
    cluster.observed.length = 0;
    return cluster;
  }

  function seenAs(cluster: SimulatedCluster, id: string): (string | undefined)[] {
    const others = cluster.running.filter((gossiper) => gossiper.id !== id);
    return [...new Set(others.map((gossiper) => gossiper.member(id)?.liveness))];
  }

  it('list at most two members in a message while the cluster is stable', { tags: 'thorough' }, () => {
    const cluster = settled({ seed: 1, members: 70 });
    let most = 0;
    cluster.onSend = ({ message }) => {
      most = Math.max(most, (message.type === 'gossip-syn' ? message.digests : message.states).length);
    };
    cluster.runFor(5000);
    expect([1, 2]).toContain(most);
    expect(cluster.observed).toEqual([]);
  });

  it.each([
    ['all', () => true],
    ['half', (id: string) => id < 'm007'],
  ])(
    'notice a crash and a restart, and suspect no other member, if %s of them read summaries',
    { tags: 'thorough' },
    (_, readsSummaries) => {
      const cluster = settled({ seed: 2, members: 12, loss: 0.1, delayMs: [1, 200], readsSummaries });
      cluster.crash('m002');
      cluster.runFor(12_000);
      expect(seenAs(cluster, 'm002')).toEqual(['down']);
      cluster.start('m002');
      cluster.runFor(60_000);
      for (const id of cluster.ids) expect(seenAs(cluster, id)).toEqual(['alive']);
      const suspected = cluster.observed.flatMap(({ effect }) =>
        effect.type === 'member-suspected' ? [effect.member.id] : [],
      );
      expect(new Set(suspected)).toEqual(new Set(['m002']));
    },
  );

  it('report a member as down that sends but cannot receive', () => {
    const cluster = settled({ seed: 3, members: 8 });
    for (const id of cluster.ids) cluster.cut(id, 'm002');
    cluster.runFor(15_000);
    expect(seenAs(cluster, 'm002')).toEqual(['down']);
  });

  it('learn of a new address, and of a leave', () => {
    const cluster = settled({ seed: 4, members: 8 });
    cluster.gossiper('m002').setAddress('moved:1');
    cluster.leave('m003');
    cluster.runFor(5000);
    const seen = cluster.running.map((each) => `${each.member('m002')?.address} ${each.member('m003')?.status}`);
    expect(new Set(seen)).toEqual(new Set(['moved:1 left']));
  });
});
