/** Tests members that change their address, members that never return, and tables too large for one message. */
import { describe, expect, it } from 'vitest';
import type { GossipEffect } from './api/gossip-effect.ts';
import type { GossiperOptions } from './api/gossiper-options.ts';
import { Gossiper } from './gossiper.ts';
import type { GossipMessage } from './messages/gossip-message.ts';
import type { MemberState } from './messages/member-state.ts';
import { sizeAsJson } from './messages/size-limit.ts';
import { SeededRandom } from './testing/seeded-random.ts';
import { SimulatedCluster, type SimulatedClusterOptions } from './testing/simulated-cluster.ts';

const head = { clusterId: 'c1', suspects: [] };
const protocols = [
  { protocol: 'digests', readsSummaries: () => false },
  { protocol: 'summaries', readsSummaries: () => true },
];

function newGossiper(options: Partial<GossiperOptions> = {}): Gossiper {
  const base = { id: 'a', clusterId: 'c1', address: 'a:1', generation: 1 };
  return new Gossiper({ random: new SeededRandom(5) }, { ...base, ...options });
}

function stateOf(id: string, change: Partial<MemberState> = {}): MemberState {
  return { id, generation: 1, heartbeat: 1, status: 'normal', address: `${id}:1`, ...change };
}

const tell = (...states: MemberState[]): GossipMessage => ({ ...head, type: 'gossip-ack2', states });
const show = (...digests: MemberState[]): GossipMessage => ({ ...head, type: 'gossip-syn', digests });

/** Ticks in each second from `from` to `to`, and returns the events. */
function tickThrough(gossiper: Gossiper, from: number, to: number): GossipEffect[] {
  const seconds = Array.from({ length: to - from + 1 }, (_, index) => from + index);
  return seconds.flatMap((second) => gossiper.tick(1000 * second)).filter(({ type }) => type !== 'send');
}

function runningAreAlive({ running }: SimulatedCluster): boolean {
  return running.every((gossiper) => running.every(({ id }) => gossiper.member(id)?.liveness === 'alive'));
}

function settled(options: SimulatedClusterOptions): SimulatedCluster {
  const cluster = new SimulatedCluster(options);
  cluster.startAll();
  expect(cluster.runUntil(() => runningAreAlive(cluster), 30_000)).not.toBeNull();
  return cluster;
}

describe('a member that moves', () => {
  it.each(protocols)('rejoins at its new address, with $protocol', ({ readsSummaries }) => {
    for (const absenceMs of [0, 30_000]) {
      const cluster = settled({ seed: 1, members: 5, loss: 0.05, readsSummaries });
      cluster.crash('m003');
      cluster.runFor(absenceMs);
      cluster.start('m003', { address: 'moved:1' });
      expect(cluster.runUntil(() => runningAreAlive(cluster), 10_000)).not.toBeNull();
      expect(new Set(cluster.running.map((each) => each.member('m003')?.address))).toEqual(new Set(['moved:1']));
    }
  });

  it('is no longer reached at its former address', () => {
    const cluster = settled({ seed: 1, members: 2 });
    cluster.start('m001', { address: 'moved:1', seeds: [] });
    cluster.runFor(20_000);
    expect(cluster.gossiper('m001').members()).toHaveLength(1);
  });

  it('gets replies on its own connection, not at its known address, if it sends another generation or is not alive', () => {
    const a = newGossiper();
    const b = stateOf('b', { generation: 2 });
    a.receive('b', tell(b), 0);
    expect(a.receive('b', show(b), 0)).toMatchObject([{ address: 'b:1' }]);
    for (const generation of [1, 3]) {
      expect(a.receive('b', show({ ...b, generation }), 0)).toMatchObject([{ to: 'b', address: null }]);
    }
    tickThrough(a, 0, 5);
    expect(a.receive('b', show(b), 5000)).toMatchObject([{ to: 'b', address: null }]);
  });
});

describe('a member that is down', () => {
  function observerOfExpiry(): Gossiper {
    const a = newGossiper({ downRetentionMs: 10_000 });
    a.receive('b', tell(stateOf('b')), 0);
    expect(tickThrough(a, 0, 15).at(-1)).toMatchObject({ type: 'member-down' });
    expect(tickThrough(a, 16, 20)).toEqual([{ type: 'member-forgotten', id: 'b', generation: 1 }]);
    return a;
  }

  it('stays in the table by default', () => {
    const a = newGossiper();
    a.receive('b', tell(stateOf('b')), 0);
    tickThrough(a, 0, 4000);
    expect(a.member('b')?.liveness).toBe('down');
  });

  it('expires after downRetentionMs, and rejoins with a newer heartbeat but not through old gossip', () => {
    const a = observerOfExpiry();
    expect(a.forgotten).toEqual([]);
    expect(a.receive('c', tell(stateOf('b')), 20_000)).toEqual([]);
    expect(a.receive('c', tell(stateOf('b', { heartbeat: 2 })), 20_000)).toMatchObject([{ type: 'member-joined' }]);
  });

  it('can still be removed permanently with forget() after it has expired', () => {
    const a = observerOfExpiry();
    a.forget('b');
    expect(a.receive('c', tell(stateOf('b', { heartbeat: 2 })), 20_000)).toEqual([]);
    expect(a.tick(21_000)).toEqual([]);
  });

  it('is evicted from a full table for a new member, starting with the member that has been down longest', () => {
    const a = newGossiper({ maxMembers: 2 });
    a.receive('c', tell(stateOf('c')), 0);
    tickThrough(a, 0, 10);
    a.receive('b', tell(stateOf('b')), 10_000);
    tickThrough(a, 11, 30);
    expect(a.receive('d', show(stateOf('d')), 30_000)).toMatchObject([{ message: { digests: [{ id: 'd' }] } }]);
    expect(a.receive('d', tell(stateOf('d')), 30_000)).toMatchObject([
      { type: 'member-forgotten', id: 'c' },
      { type: 'member-joined', member: { id: 'd' } },
    ]);
  });

  it.each(protocols)(
    'expires from every table although new members keep joining, with $protocol',
    { tags: 'thorough' },
    ({ readsSummaries }) => {
      const cluster = new SimulatedCluster({ seed: 2, members: 60, readsSummaries, gossip: { downRetentionMs: 5000 } });
      const [seed = '', ...pods] = cluster.ids;
      cluster.start(seed);
      for (const [index, pod] of pods.entries()) {
        cluster.start(pod);
        if (index >= 4) cluster.crash(pods[index - 4]!);
        cluster.runFor(2000);
      }
      const known = cluster.running.flatMap((each) => each.members().map(({ id }) => id));
      expect(known.filter((id) => id !== seed && id < 'm035')).toEqual([]);
      cluster.runFor(40_000);
      expect(cluster.running.map((each) => each.members().length)).toEqual([5, 5, 5, 5, 5]);
    },
  );

  it.each(protocols)(
    'is found again after a partition that outlasts downRetentionMs, even if the seed has crashed, with $protocol',
    (protocol) => {
      const { readsSummaries } = protocol;
      const cluster = settled({ seed: 3, members: 7, readsSummaries, gossip: { downRetentionMs: 10_000 } });
      cluster.crash('m001');
      for (const one of cluster.ids.slice(1, 4)) {
        for (const other of cluster.ids.slice(4)) {
          cluster.cut(one, other);
          cluster.cut(other, one);
        }
      }
      cluster.runFor(120_000);
      expect(cluster.running.map((each) => each.members().length)).toEqual([3, 3, 3, 3, 3, 3]);
      cluster.heal();
      expect(cluster.runUntil(() => runningAreAlive(cluster), 15_000)).not.toBeNull();
      expect(cluster.running.map((each) => each.member('m001'))).toEqual(Array(6).fill(undefined));
    },
  );
});

it('Gossiper refuses a new member with table-full if its table is full of running members', () => {
  const a = newGossiper({ maxMembers: 1 });
  a.receive('b', tell(stateOf('b')), 0);
  expect(a.receive('b', show(stateOf('b'), stateOf('a', { heartbeat: 0 })), 0)).toMatchObject([{ type: 'send' }]);
  expect(a.receive('c', show(stateOf('c')), 0)).toMatchObject([
    { type: 'send' },
    { type: 'refused', from: 'c', reason: 'table-full', detail: '1 unknown members' },
  ]);
});

describe('the option maxMessageBytes', () => {
  /** Starts the cluster and checks each message that it ever sends. */
  function convergedWithin(maxMessageBytes: number, options: SimulatedClusterOptions): SimulatedCluster {
    const cluster = new SimulatedCluster({ ...options, loss: 0.05, gossip: { ...options.gossip, maxMessageBytes } });
    cluster.onSend = ({ message }) => {
      if (sizeAsJson(message) > maxMessageBytes) expect.fail(`a message has ${sizeAsJson(message)} bytes`);
    };
    cluster.startAll();
    expect(cluster.runUntil(() => runningAreAlive(cluster), 15_000, 500)).not.toBeNull();
    return cluster;
  }

  it('lets 200 members find each other within 1,400 bytes', { tags: 'thorough' }, () => {
    const { observed } = convergedWithin(1400, { seed: 1, members: 200 });
    expect(observed.filter(({ effect }) => ['refused', 'member-down'].includes(effect.type))).toEqual([]);
  });

  it.each(protocols)(
    'lets 20 members notice a crash within 300 bytes, with $protocol',
    { tags: 'thorough' },
    (each) => {
      const { readsSummaries } = each;
      const cluster = convergedWithin(300, {
        seed: 1,
        members: 20,
        readsSummaries,
        gossip: { downRetentionMs: 60_000 },
      });
      cluster.crash('m002');
      cluster.runFor(12_000);
      const noticed = cluster.observed.filter(({ effect }) => ['refused', 'member-down'].includes(effect.type));
      expect(noticed).toMatchObject(Array(19).fill({ effect: { member: { id: 'm002' } } }));
    },
  );

  it('sends digests in place of a summary that is too large', () => {
    const options = { id: 'a', clusterId: 'c1', address: 'a:1', generation: 1, fanout: 1, maxMessageBytes: 300 };
    const a = new Gossiper({ random: new SeededRandom(1), readsSummaries: () => true }, options);
    a.receive('m0', tell(...Array.from({ length: 100 }, (_, index) => stateOf(`m${index}`))), 0);
    const shown = a
      .tick(0)
      .flatMap((each) => (each.type === 'send' && 'digests' in each.message ? each.message.digests : []));
    expect(new Set(shown.map(({ id }) => id)).size).toBe(101);
  });

  it("is rejected if the member's own state does not fit, as measured by sizeOf", () => {
    expect(() => newGossiper({ maxMessageBytes: 100 })).toThrow('option maxMessageBytes must be large enough');
    const options = { id: 'a', clusterId: 'c1', address: 'a:1', generation: 1, maxMessageBytes: 100 };
    expect(new Gossiper({ random: new SeededRandom(1), sizeOf: () => 100 }, options).id).toBe('a');
  });

  it('reports a state that fits into no message, and sends the others', () => {
    const a = newGossiper({ maxMessageBytes: 250 });
    a.receive('b', tell(stateOf('b', { address: 'b'.repeat(255) })), 0);
    expect(a.receive('c', show(), 0)).toMatchObject([
      { type: 'send', message: { states: [{ id: 'a' }] } },
      { type: 'refused', from: 'a', reason: 'oversized' },
    ]);
  });
});
