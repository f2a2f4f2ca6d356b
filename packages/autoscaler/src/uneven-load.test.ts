import { describe, expect, it } from 'vitest';
import { Autoscaler, type Decision, type MemberLoad, type Situation } from './index.ts';

const calm: MemberLoad = { operations: 0, loop: 0.05, disk: 0.1, latencyMs: 0 };

/** The first `busy` members have this load. */
function loadsOf(members: number, busy: number, load: Partial<MemberLoad>): MemberLoad[] {
  return Array.from({ length: members }, (_, at) => ({ ...calm, name: `node-${at + 1}`, ...(at < busy && load) }));
}

/** Returns a function that keeps a situation up for some seconds, and returns the last decision. */
function watch(maxMembers = 20, targets = {}) {
  const autoscaler = new Autoscaler({ minMembers: 3, maxMembers, ...targets });
  let nowMs = 0;
  return (seconds: number, situation: Omit<Situation, 'nowMs'>): Decision =>
    Array.from({ length: seconds }, () => autoscaler.decide({ nowMs: (nowMs += 1000), copies: 3, ...situation })).at(
      -1,
    )!;
}

it.each([
  [{ diskLoad: 1 }, 7, 'diskLoad', 'disks 100 % busy, above the target of 60 % for 60 s'],
  [{ refused: 0.2 }, 5, 'refused', '20.0 % of the requests refused as busy, above the target of 1.0 % for 60 s'],
])('members with idle event loops and %o get help', (load, members, rule, because) => {
  expect(watch()(400, { loads: loadsOf(4, 4, load) })).toEqual({ members, rule, because });
});

describe('a few members', () => {
  it.each([
    [3, { loop: 1 }, 'the event loop of node-1 at work 100 % of the time, above the limit of 80 % for 60 s'],
    [1, { disk: 0.9 }, 'the disk of node-1 90 % full, above the limit of 85 % for 60 s'],
  ])('above the limit get one more, whatever the average is (%i with %o)', (busy, load, because) => {
    expect(watch()(400, { loads: loadsOf(12, busy, load) })).toMatchObject({ members: 13, because });
  });

  it('that would come close to the limit keep the cluster from shrinking', () => {
    expect(watch()(400, { loads: loadsOf(12, 1, { loop: 0.7 }) })).toMatchObject({ members: 12, rule: 'steady' });
    expect(watch()(400, { loads: loadsOf(12, 1, { loop: 0.5 }) })).toMatchObject({ members: 11, rule: 'spare' });
  });

  it.each([{ diskLoad: 1 }, { refused: 0.5 }])('get no second one if the first did not help: %o', (load) => {
    const run = watch();
    expect(run(70, { loads: loadsOf(6, 1, load) })).toMatchObject({ members: 7 });
    const because = expect.stringContaining('but more servers would not help') as string;
    expect(run(3600, { loads: loadsOf(7, 1, load) })).toEqual({ members: 7, rule: 'uneven', because });
    run(70, { loads: loadsOf(7, 0, load) });
    expect(run(70, { loads: loadsOf(7, 1, load) })).toMatchObject({ members: 8 });
  });

  it('get a second one if the first relieved one of them, as in a cluster of three racks', () => {
    const run = watch();
    run(70, { loads: loadsOf(4, 2, { loop: 0.9 }) });
    expect(run(70, { loads: loadsOf(5, 1, { loop: 0.9 }) })).toMatchObject({ members: 6, rule: 'loop' });
  });

  it('get a second one if the first helped', () => {
    const run = watch();
    run(70, { loads: loadsOf(8, 1, { disk: 0.99 }) });
    expect(run(70, { loads: loadsOf(9, 1, { disk: 0.88 }) })).toMatchObject({ members: 10, rule: 'disk' });
  });
});

describe('overload', () => {
  const starved = { overloaded: 1, diskLoad: 1, refused: 0.5, latencyMs: 900 };

  it.each([
    [4, 0.5, 5, 'overloaded', 'nodes short of CPU time 100 % of the time, above the target of 50 % for 60 s'],
    [1, 0.5, 5, 'overloaded', 'node-1 short of CPU time 100 % of the time, above the limit of 67 % for 60 s'],
    [4, 1, 7, 'loop', 'event loops at work 100 % of the time, above the target of 60 % for 60 s'],
  ])('of %i members with event loops at %d is blamed on the processor', (busy, loop, members, rule, because) => {
    const loads = loadsOf(4, busy, { ...starved, loop });
    expect(watch(20, { latencyMs: 20 })(70, { loads })).toEqual({ members, rule, because });
  });

  it('keeps the cluster from shrinking, from its first second on', () => {
    const run = watch();
    expect(run(400, { loads: loadsOf(6, 0, {}) })).toMatchObject({ members: 5, rule: 'spare' });
    expect(run(1, { loads: loadsOf(6, 1, starved) })).toMatchObject({ members: 6, rule: 'steady' });
  });

  it('that recurs keeps the cluster from shrinking in between', () => {
    const run = watch();
    for (let round = 0; round < 20; round += 1) {
      run(2, { loads: loadsOf(6, 1, starved) });
      expect(run(28, { loads: loadsOf(6, 0, {}) }).members).toBe(6);
    }
  });

  it('that one key causes gets no more members', () => {
    const situation = { loads: loadsOf(6, 3, starved), hotSpot: { name: 'one key', share: 0.9 } };
    expect(watch()(400, situation)).toMatchObject({ members: 6, rule: 'hot' });
  });
});

describe('a hot spot', () => {
  const hotSpot = { name: 'one key', share: 0.9 };

  it.each([3, 4, 12])('is named, and gets no more than its %i members', (members) => {
    const because = expect.stringMatching(
      /, but more servers would not help: one key gets 90 % of the requests$/,
    ) as string;
    const decision = watch()(400, { loads: loadsOf(members, 3, { loop: 1 }), hotSpot });
    expect(decision).toEqual({ members, rule: 'hot', because });
  });

  /** Follows the decisions for an hour, and returns the last one. `demand` is the load, where one node can serve 1. */
  function follow(demand: number, share: number, racks: readonly string[] = []): Decision {
    const run = watch(100);
    let decision = { members: 3 } as Decision;
    for (let minute = 0; minute < 60; minute += 1) {
      const { members } = decision;
      const loads = loadsOf(members, 0, {}).map((load, at) => {
        const rack = racks[at % racks.length];
        const replicas = rack === undefined ? 1 / members : 1 / 3 / Math.ceil((members - (at % 3)) / 3);
        const used = demand * ((at < 3 ? share / 3 : 0) + (1 - share) * replicas);
        return { ...load, rack, loop: Math.min(1, used), overloaded: Number(used > 1) };
      });
      decision = run(60, { loads, hotSpot: { ...hotSpot, share } });
    }
    return decision;
  }

  it.each([
    { demand: 3.5, share: 0.7, racks: [], members: 7 },
    { demand: 3.5, share: 0.7, racks: ['a', 'b', 'c'], members: 9 },
    { demand: 6, share: 0.65, racks: [], members: 9 },
    { demand: 30, share: 0.9, racks: [], members: 3 },
  ])('gets $members nodes with $share of a load of $demand, so that other keys cause under a sixth', (given) => {
    expect(follow(given.demand, given.share, given.racks)).toMatchObject({ members: given.members, rule: 'hot' });
  });

  it('gets only as many nodes as bring its owners to the target', () => {
    expect(follow(2.4, 0.55)).toMatchObject({ members: 7, rule: 'steady' });
  });

  it.each([
    [{ diskLoad: 1 }, 'does not own it', 'node-4'],
    [{ loop: 1 }, 'does not own it', 'node-4'],
    [{ refused: 0.1 }, 'does not own it', 'node-4'],
    [{ diskLoad: 1 }, 'owns it beside calm owners', 'node-1'],
    [{ refused: 0.1 }, 'owns it beside calm owners', 'node-1'],
  ])('is not blamed for %o at a member that %s, so one trial ends the growth', (load, _, owner) => {
    const run = watch(100);
    const popular = { ...hotSpot, share: 0.25, owners: ['node-2', 'node-3', owner] };
    const decide = (members: number) => run(70, { loads: loadsOf(members, 1, load), hotSpot: popular });
    expect(decide(12).members).toBe(13);
    expect(decide(13)).toMatchObject({ members: 13, rule: 'uneven' });
  });

  it.each([
    [3, { diskLoad: 0.85 }],
    [1, { loop: 0.85 }],
  ])('gets its nodes at once if %i of its owners have %o', (busy, load) => {
    const popular = { ...hotSpot, share: 0.55, owners: ['node-1', 'node-2', 'node-3'] };
    expect(watch(100)(70, { loads: loadsOf(6, busy, load), hotSpot: popular }).members).toBe(13);
  });

  it.each([
    ['the other members are overloaded too', loadsOf(6, 6, { loop: 0.9 }), 0.9],
    ['it causes only a small part of the load', loadsOf(3, 3, { loop: 1 }), 0.2],
    ['disks are full', loadsOf(3, 3, { disk: 0.8 }), 0.9],
  ])('does not stop growth if %s', (_, loads, share) => {
    expect(watch()(70, { loads, hotSpot: { ...hotSpot, share } }).members).toBeGreaterThan(loads.length);
  });
});

describe('while a member is down', () => {
  it('the others get help, up to the maximum of live members', () => {
    expect(watch(4)(70, { loads: loadsOf(3, 3, { loop: 1 }), down: 1 })).toEqual({
      members: 5,
      rule: 'loop',
      because: 'event loops at work 100 % of the time, above the target of 60 % for 60 s; 1 node is down',
    });
  });

  it('a server is wanted for the minimum, but not during a restart', () => {
    const run = watch(3);
    expect(run(50, { loads: loadsOf(2, 0, {}), down: 1 })).toMatchObject({ members: 3, rule: 'steady' });
    expect(run(20, { loads: loadsOf(2, 0, {}), down: 1 })).toMatchObject({ members: 4, rule: 'bounds' });
  });

  it('no member is removed', () => {
    expect(watch(4)(3600, { loads: loadsOf(5, 0, {}), down: 1 })).toMatchObject({ members: 6, rule: 'steady' });
  });
});
