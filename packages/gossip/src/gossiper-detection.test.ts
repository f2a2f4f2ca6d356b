/** Tests how a silent member becomes suspect and then down, and how local trouble delays that. */
import { describe, expect, it } from 'vitest';
import type { GossipEffect } from './api/gossip-effect.ts';
import type { GossiperOptions } from './api/gossiper-options.ts';
import { Gossiper } from './gossiper.ts';
import type { GossipMessage } from './messages/gossip-message.ts';
import type { MemberState } from './messages/member-state.ts';
import { SeededRandom } from './testing/seeded-random.ts';

type Told = Exclude<GossipEffect, { type: 'send' }> & { readonly at: number };

function newGossiper(options: Partial<GossiperOptions> = {}): Gossiper {
  const base = { id: 'a', clusterId: 'c1', address: 'a:1', generation: 1 };
  return new Gossiper({ random: new SeededRandom(5) }, { ...base, ...options });
}

function stateOf(id: string, heartbeat: number): MemberState {
  return { id, generation: 1, heartbeat, status: 'normal', address: `${id}:1` };
}

function tell(states: readonly MemberState[], suspects: readonly string[] = []): GossipMessage {
  return { type: 'gossip-ack2', clusterId: 'c1', states, suspects };
}

/** An ack for this member's rounds, which keeps its local health good. */
const answer: GossipMessage = { type: 'gossip-ack', clusterId: 'c1', digests: [], states: [], suspects: [] };

/** Ticks every 250 ms in [from, until). Once a second, each `heartbeating` member sends a new heartbeat and an ack. */
function run(a: Gossiper, from: number, until: number, heartbeating: readonly string[]): Told[] {
  const happened: Told[] = [];
  for (let now = from; now < until; now += 250) {
    const effects = [...a.tick(now)];
    if (now % 1000 === 0) {
      for (const id of heartbeating) {
        effects.push(...a.receive(id, tell([stateOf(id, 1 + now / 1000)]), now), ...a.receive(id, answer, now));
      }
    }
    for (const effect of effects) if (effect.type !== 'send') happened.push({ ...effect, at: now });
  }
  return happened;
}

function brief(happened: readonly Told[]): string[] {
  return happened.map((effect) => `${effect.at} ${effect.type}${'member' in effect ? ` ${effect.member.id}` : ''}`);
}

describe('a member that falls silent', () => {
  it('is suspect after about 4 s, and down 2 s later when no peer could confirm', () => {
    const a = newGossiper();
    run(a, 0, 60_000, ['b']);
    const happened = run(a, 60_000, 80_000, []);
    // b was last heard at 59 s, so it becomes suspect at the first tick after 59 + 3.8 s.
    expect(brief(happened)).toEqual(['63000 member-suspected b', '65000 member-down b']);
    expect(happened[0]).toMatchObject({
      type: 'member-suspected',
      member: { liveness: 'suspect', lastHeardAt: 59_000 },
    });
    expect((happened[0] as { phi: number }).phi).toBeGreaterThanOrEqual(8);
    // The silence is twenty standard deviations beyond the mean. The expected value was computed with mpmath.
    expect(a.phi('b', 70_000)).toBeCloseTo(88.560_095_343, 6);
  });

  it('is declared down later if other peers could confirm the suspicion but do not', () => {
    const a = newGossiper();
    run(a, 0, 60_000, ['b', 'c', 'd', 'e']);
    expect(brief(run(a, 60_000, 90_000, ['c', 'd', 'e']))).toEqual(['63000 member-suspected b', '75000 member-down b']);
  });

  it('stays suspect longer in a larger cluster, by a factor of log10 of the member count', () => {
    const a = newGossiper();
    const others = Array.from({ length: 98 }, (_, index) => `m${index}`);
    run(a, 0, 20_000, ['b', ...others]);
    // b is suspected at 23 s, and declared down 12 s × log10(100) = 24 s later.
    expect(brief(run(a, 20_000, 60_000, others))).toEqual(['23000 member-suspected b', '47000 member-down b']);
  });

  it('is declared down sooner with each distinct peer that confirms the suspicion', () => {
    const downAt = [0, 1, 2, 3].map((confirmations) => {
      const a = newGossiper();
      run(a, 0, 60_000, ['b', 'c', 'd', 'e']);
      const happened = run(a, 60_000, 64_000, ['c', 'd', 'e']);
      for (const peer of ['c', 'd', 'e'].slice(0, confirmations)) {
        a.receive(peer, tell([], ['b']), 64_000);
        a.receive(peer, tell([], ['b']), 64_000);
      }
      happened.push(...run(a, 64_000, 90_000, ['c', 'd', 'e']));
      const down = happened.find(({ type }) => type === 'member-down');
      expect(down).toMatchObject({ confirmations });
      return down?.at;
    });
    // The suspicion begins at 63 s. Lifeguard's formula gives timeouts of 12, 7, 4.08 and 2 s.
    expect(downAt).toEqual([75_000, 70_000, 67_250, 65_000]);
  });

  it('is not declared down sooner by confirmations from unknown senders or from the suspect itself', () => {
    const a = newGossiper();
    run(a, 0, 60_000, ['b', 'c', 'd', 'e']);
    run(a, 60_000, 64_000, ['c', 'd', 'e']);
    for (const from of ['stranger-1', 'stranger-2', 'stranger-3', 'b']) a.receive(from, tell([], ['b']), 64_000);
    expect(brief(run(a, 64_000, 90_000, ['c', 'd', 'e']))).toEqual(['75000 member-down b']);
  });

  it.each([63_500, 80_000])('is alive again when its next heartbeat arrives at %i ms', (now) => {
    const a = newGossiper();
    run(a, 0, 60_000, ['b']);
    run(a, 60_000, now, []);
    expect(a.receive('c', tell([stateOf('b', 61)]), now)).toMatchObject([
      { type: 'member-alive', member: { id: 'b', liveness: 'alive', heartbeat: 61 } },
    ]);
    expect(a.receive('c', tell([stateOf('b', 61)]), now + 100)).toEqual([]);
  });

  it('is listed in the suspects of outgoing messages while suspect or down, but not once alive again', () => {
    const a = newGossiper();
    run(a, 0, 60_000, ['b', 'c']);
    const named = (now: number): unknown => {
      const syn: GossipMessage = { type: 'gossip-syn', clusterId: 'c1', digests: [], suspects: [] };
      const [ack] = a.receive('c', syn, now);
      return ack?.type === 'send' && ack.message.suspects;
    };
    expect(named(60_000)).toEqual([]);
    run(a, 60_000, 63_250, ['c']);
    expect(named(63_250)).toEqual(['b']);
    run(a, 63_250, 80_000, ['c']);
    expect(named(80_000)).toEqual(['b']);
    a.receive('b', tell([stateOf('b', 500)]), 80_100);
    expect(named(80_200)).toEqual([]);
  });

  it('is declared down without a member-suspected event if known only through peers and never seen alive', () => {
    const a = newGossiper();
    const happened = run(a, 0, 1000, ['c']);
    a.receive('c', tell([stateOf('ghost', 9)]), 1000);
    happened.push(...run(a, 1000, 30_000, ['c']));
    expect(brief(happened)).toEqual(['0 member-joined c', '13000 member-down ghost']);
  });
});

describe('a pause of the local process', () => {
  it.each([3000, 30_000, 3_600_000])('of %i ms makes no member suspect or down', (pause) => {
    const a = newGossiper();
    const peers = ['b', 'c', 'd'];
    run(a, 0, 60_000, peers);
    const resumed = 60_000 + pause;
    expect(brief(run(a, resumed, resumed + 60_000, peers))).toEqual([]);
    expect(a.statistics).toMatchObject({ pauses: 1, lateTicks: 1 });
  });

  it('is noticed when messages come in before the first tick', () => {
    const a = newGossiper();
    run(a, 0, 60_000, ['b', 'c']);
    a.receive('b', tell([stateOf('b', 100)]), 90_000);
    expect(a.statistics.pauses).toBe(1);
    // c had been silent for 0.75 s when the pause began, so 3.06 s are left of its 3.8 s.
    expect(brief(run(a, 90_000, 93_000, ['b']))).toEqual([]);
    expect(brief(run(a, 93_000, 93_500, ['b']))).toEqual(['93250 member-suspected c']);
  });

  it('does not shorten the time that a suspect has to refute the suspicion', () => {
    const a = newGossiper();
    run(a, 0, 60_000, ['b', 'c']);
    run(a, 60_000, 64_000, ['c']);
    expect(a.member('b')?.liveness).toBe('suspect');
    const happened = run(a, 164_000, 190_000, ['c']);
    // The suspicion began at 63 s and lasts 12 s, of which 0.75 s had passed before the pause.
    const down = happened.find(({ type }) => type === 'member-down');
    expect(down?.at).toBeGreaterThanOrEqual(164_000 + 11_250);
  });

  it.each(['tick', 'message'])('worsens localHealth by only one, if a %s ends the pause', (end) => {
    const a = newGossiper();
    run(a, 0, 60_000, ['b', 'c', 'd']);
    if (end === 'message') a.receive('b', answer, 100_000);
    a.tick(100_000);
    expect(a.localHealth).toBe(1);
  });
});

describe('local health', () => {
  it('worsens with late ticks, and recovers with answered rounds', () => {
    const a = newGossiper();
    run(a, 0, 10_000, ['b', 'c']);
    for (const now of [11_600, 13_200, 14_800]) {
      for (const id of ['b', 'c']) a.receive(id, tell([stateOf(id, now)]), now);
      a.tick(now);
    }
    expect(a.localHealth).toBe(3);
    for (let now = 15_000; now < 20_000; now += 250) {
      a.tick(now);
      a.receive('b', answer, now);
    }
    expect(a.localHealth).toBe(0);
  });

  it('worsens when no peer answers, so that an isolated member is slow to suspect the others', () => {
    const a = newGossiper();
    run(a, 0, 60_000, ['b', 'c', 'd']);
    const happened = run(a, 60_000, 120_000, []);
    const suspected = happened.filter(({ type }) => type === 'member-suspected');
    // At the worst health score of 4, a member is suspected after 5 × 3.8 s of silence instead of 3.8 s.
    expect(suspected.map(({ at }) => at)).toEqual([78_250, 78_250, 78_250]);
    expect(a.localHealth).toBe(4);
  });

  it('does not worsen if only one member falls silent', () => {
    const a = newGossiper();
    run(a, 0, 60_000, ['b']);
    run(a, 60_000, 80_000, []);
    expect(a.localHealth).toBe(0);
    const c = newGossiper();
    run(c, 0, 60_000, ['b', 'c', 'd']);
    run(c, 60_000, 80_000, ['c', 'd']);
    expect(c.localHealth).toBe(0);
  });

  it('worsens when peers suspect this member', () => {
    const a = newGossiper();
    run(a, 0, 10_000, ['b', 'c']);
    a.receive('b', tell([], ['a']), 10_000);
    a.tick(11_000);
    expect(a.localHealth).toBe(1);
  });
});
