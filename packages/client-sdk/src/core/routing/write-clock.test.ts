import { compareVersions, formatVersion } from '@kv/quorum';
import { describe, expect, it } from 'vitest';
import * as fc from 'fast-check';
import { WriteClock } from './write-clock.ts';

const actor = 'a'.repeat(32);

/** A machine whose wall clock is off by `skewMs`, and a cluster whose clocks show `1e12` plus the elapsed time. */
function machine(skewMs: number): { clock: WriteClock; pass: (ms: number) => void; cluster: () => number } {
  let elapsed = 0;
  const ports = { wallMs: () => 1e12 + skewMs + elapsed, monotonicMs: () => 500 + elapsed };
  let actors = 0;
  const newActor = (): string => (actors++ === 0 ? actor : String(actors).padStart(32, '0'));
  return { clock: new WriteClock(ports, newActor), pass: (ms) => (elapsed += ms), cluster: () => 1e12 + elapsed };
}

const told = (ms: number, ageMs = 0) => ({ ms, ageMs });

describe('WriteClock', () => {
  it('follows the local clock until a node has answered', () => {
    const { clock, cluster } = machine(1000);
    expect(clock.stamp()).toEqual({ ms: cluster() + 1000, counter: 0, actor });
    expect(clock.deadlineAfter(5)).toBeUndefined();
  });

  it.each([-86_400_000, -1000, 0, 1000, 86_400_000])(
    'follows the nodes if the local clock is off by %i ms, and computes deadlines by their time',
    (skewMs) => {
      const { clock, pass, cluster } = machine(skewMs);
      for (let round = 0; round < 20; round += 1) {
        const sentAt = cluster();
        pass(3);
        clock.heard({ ms: sentAt, counter: 0 }, told(sentAt));
        pass(1000);
        expect(clock.stamp().ms).toBe(cluster() - 3);
        expect(clock.deadlineAfter(5000)).toBe(cluster() - 3 + 5000);
      }
    },
  );

  it('computes deadlines from the clock of a node, not from a stamp that is ahead of that clock', () => {
    const { clock, cluster } = machine(0);
    clock.heard({ ms: cluster() + 86_400_000, counter: 0 }, told(cluster()));
    expect(clock.stamp().ms).toBe(cluster() + 86_400_000);
    expect(clock.deadlineAfter(3000)).toBe(cluster() + 3000);
    expect(clock.deadlineAfter(2 ** 48 - 1)).toBe(253_402_300_799_999);
  });

  it('lowers its estimate of the time after a prompt answer, but not after an answer that was delayed in transit', () => {
    const { clock, pass, cluster } = machine(0);
    clock.heard({ ms: cluster(), counter: 0 }, told(cluster()));
    pass(10_000);
    for (const ageMs of [9500, Number.POSITIVE_INFINITY]) {
      clock.heard({ ms: cluster() - 9000, counter: 0 }, told(cluster() - 9000, ageMs));
      expect(clock.deadlineAfter(1000)).toBe(cluster() + 1000);
    }
    clock.heard({ ms: cluster() - 9000, counter: 0 }, told(cluster() - 9000, 5));
    expect(clock.deadlineAfter(1000)).toBe(cluster() - 9000 + 5 + 1000);
  });

  it('lets the nodes set deadlines after the machine slept, and advances its stamps by the time asleep', () => {
    const slept = { wallMs: 1e12, monotonicMs: 500 };
    const clock = new WriteClock({ wallMs: () => slept.wallMs, monotonicMs: () => slept.monotonicMs }, () => actor);
    clock.heard({ ms: 2e12, counter: 0 }, told(2e12));
    slept.wallMs += 3_600_000;
    expect(clock.deadlineAfter(5000)).toBeUndefined();
    expect(clock.stamp().ms).toBe(2e12 + 3_600_000);
    clock.heard({ ms: 2e12 + 3_600_000, counter: 0 }, told(2e12 + 3_600_000));
    expect(clock.deadlineAfter(5000)).toBe(2e12 + 3_605_000);
  });

  it('does not follow a small step of the wall clock, but no longer vouches for its estimate', () => {
    const own = { wallMs: 1e12, monotonicMs: 500 };
    const clock = new WriteClock({ wallMs: () => own.wallMs, monotonicMs: () => own.monotonicMs }, () => actor);
    clock.heard({ ms: 2e12, counter: 0 }, told(2e12, 7));
    expect(clock.lagMs()).toBe(7);
    own.wallMs += 300;
    expect([clock.stamp().ms, clock.lagMs()]).toEqual([2e12, Infinity]);
  });

  it('is set back once to the stamp of the refusing node, however many refusals follow', () => {
    const { clock, pass, cluster } = machine(0);
    clock.heard({ ms: cluster() + 3000, counter: 0 }, told(cluster() + 3000));
    const refused = clock.stamp();
    clock.heard({ ms: cluster(), counter: 7 }, told(cluster()));
    clock.refusedAsAhead();
    const first = clock.stamp();
    expect(first).toMatchObject({ ms: cluster(), counter: 8 });
    expect(first.actor).not.toBe(refused.actor);
    clock.refusedAsAhead();
    expect(clock.stamp()).toEqual({ ...first, counter: 9 });
    pass(10);
    expect(clock.stamp().ms).toBe(cluster());
  });

  it('ignores a node that is starting and has no clock yet', () => {
    const { clock, pass, cluster } = machine(5000);
    clock.heard({ ms: cluster(), counter: 0 }, told(cluster()));
    pass(1000);
    clock.heard({ ms: 0, counter: 0 }, undefined);
    expect(clock.stamp().ms).toBe(cluster());
    expect(clock.deadlineAfter(5000)).toBe(cluster() + 5000);
  });

  it('stays above every observed version after a refusal', () => {
    const { clock, cluster } = machine(0);
    const observed = { ms: cluster() + 2000, counter: 1 };
    clock.observed(observed);
    clock.heard({ ms: cluster() + 9000, counter: 0 }, told(cluster() + 9000));
    clock.heard({ ms: cluster(), counter: 0 }, told(cluster()));
    clock.refusedAsAhead();
    expect(clock.stamp()).toMatchObject({ ms: observed.ms, counter: 2 });
  });

  it('stops stamping above an observed version only after three seconds of refusals by nodes that do not know that version', () => {
    const { clock, pass, cluster } = machine(0);
    const observed = { ms: cluster() + 86_400_000, counter: 1 };
    const refuseAfter = (ms: number): number => {
      pass(ms);
      clock.heard({ ms: cluster(), counter: 0 }, told(cluster()));
      clock.refusedAsAhead();
      return clock.stamp().ms;
    };
    clock.observed(observed);
    expect([refuseAfter(60_000), refuseAfter(2999)]).toEqual([observed.ms, observed.ms]);
    clock.heard(observed, told(cluster()));
    expect([refuseAfter(1), refuseAfter(2999)]).toEqual([observed.ms, observed.ms]);
    expect(refuseAfter(1)).toBe(cluster());
  });

  it.each([-86_400_000, -1000, 0])(
    'stamps above every stamp that it heard if the local clock is off by %i ms',
    (skewMs) => {
      const { clock, pass, cluster } = machine(skewMs);
      for (let round = 0; round < 20; round += 1) {
        const heard = { ms: cluster(), counter: round };
        clock.heard(heard, told(heard.ms));
        pass(7);
        expect(compareVersions(clock.stamp(), { ...heard, actor })).toBeGreaterThan(0);
      }
    },
  );

  it('never gives two writes the same version, however often it is set back', async () => {
    const step = fc.constantFrom('stamp', 'refused', 'pass', 'hear');
    await fc.assert(
      fc.property(fc.integer({ min: -2000, max: 2000 }), fc.array(step, { maxLength: 60 }), (skewMs, steps) => {
        const { clock, pass, cluster } = machine(skewMs);
        const versions = new Set<string>();
        let stamped = 0;
        for (const next of steps) {
          if (next === 'refused') clock.refusedAsAhead();
          else if (next === 'pass') pass(1);
          else if (next === 'hear') clock.heard({ ms: cluster(), counter: 0 }, told(cluster()));
          else versions.add(formatVersion(clock.stamp()));
          if (next === 'stamp') stamped += 1;
        }
        expect(versions.size).toBe(stamped);
      }),
    );
  });

  it('stamps above every earlier stamp that it heard or issued, unless that stamp was refused', async () => {
    const heard = fc.record({ ms: fc.integer({ min: 0, max: 2e12 }), counter: fc.integer({ min: 0, max: 65_535 }) });
    await fc.assert(
      fc.property(fc.array(fc.tuple(heard, fc.nat(5000), fc.boolean()), { minLength: 1 }), (steps) => {
        const { clock, pass } = machine(0);
        for (const [stamp, ms, refused] of steps) {
          if (refused) clock.refusedAsAhead();
          const before = { ...clock.latest, actor };
          clock.heard(stamp, told(1e12));
          pass(ms);
          const version = clock.stamp();
          expect(compareVersions(version, { ...stamp, actor })).toBeGreaterThan(0);
          expect(compareVersions(version, before)).toBeGreaterThan(0);
        }
      }),
    );
  });
});
