import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { QuorumError } from '../base/errors.ts';
import { defaultMaxAheadMs, HybridLogicalClock } from './hybrid-logical-clock.ts';
import { compareStamps, maxStampCounter, nextStamp, type Stamp, zeroStamp } from './stamp.ts';

type Step = { issueAt: number } | { readAt: number } | { merge: Stamp } | { restart: true };

/** Wall clock readings that stand still, jump and go backwards, and stamps that are far ahead or have exhausted counters. */
const wall = fc.oneof(fc.integer({ min: 0, max: 5 }), fc.integer({ min: 0, max: 2_000 }), fc.constant(4.7));
const stamp = fc.record({
  ms: fc.integer({ min: 0, max: 2_000 }),
  counter: fc.oneof(fc.integer({ min: 0, max: 3 }), fc.constantFrom(maxStampCounter - 1, maxStampCounter)),
});
const steps: fc.Arbitrary<Step[]> = fc.array(
  fc.oneof(
    { weight: 4, arbitrary: fc.record({ issueAt: wall }) },
    { weight: 2, arbitrary: fc.record({ merge: stamp }) },
    { weight: 1, arbitrary: fc.record({ readAt: wall }) },
    { weight: 1, arbitrary: fc.constant<Step>({ restart: true }) },
  ),
  { maxLength: 60 },
);

describe('HybridLogicalClock.issue', () => {
  it('follows the wall clock while it moves forward', () => {
    const clock = new HybridLogicalClock();
    expect(clock.issue(10)).toEqual({ ms: 10, counter: 0 });
    expect(clock.issue(11.9)).toEqual({ ms: 11, counter: 0 });
  });

  it('increments the counter within one millisecond, and while the wall clock is behind', () => {
    const clock = new HybridLogicalClock();
    expect(clock.issue(10)).toEqual({ ms: 10, counter: 0 });
    expect(clock.issue(10)).toEqual({ ms: 10, counter: 1 });
    expect(clock.issue(3)).toEqual({ ms: 10, counter: 2 });
  });

  it('advances to the next millisecond after 65,536 stamps within one millisecond, and keeps counting', () => {
    const clock = new HybridLogicalClock({ ms: 10, counter: maxStampCounter });
    expect(clock.issue(10)).toEqual({ ms: 11, counter: 0 });
    expect(clock.issue(10)).toEqual({ ms: 11, counter: 1 });
    expect(clock.issue(11)).toEqual({ ms: 11, counter: 2 });
  });

  it('returns a stamp above all issued and merged stamps, whatever the wall clock does, and across restarts', async () => {
    await fc.assert(
      fc.property(steps, (history) => {
        let clock = new HybridLogicalClock();
        let highest = zeroStamp;
        for (const step of history) {
          if ('restart' in step) {
            clock = new HybridLogicalClock(clock.latest);
          } else if ('merge' in step) {
            clock.merge(step.merge);
            highest = compareStamps(step.merge, highest) > 0 ? step.merge : highest;
          } else if ('readAt' in step) {
            const told = clock.read(step.readAt);
            expect(told.ms).toBeGreaterThanOrEqual(Math.trunc(step.readAt));
            expect(compareStamps(told, highest)).toBeGreaterThanOrEqual(0);
            highest = told;
          } else {
            const issued = clock.issue(step.issueAt);
            expect(compareStamps(issued, highest)).toBeGreaterThan(0);
            highest = issued;
          }
          expect(clock.latest).toEqual(highest);
        }
      }),
    );
  });

  /**
   * Kulkarni et al. 2014, theorem 2, bounds the lead over physical time. This clock may also advance a millisecond when its
   * counter runs out.
   */
  it('never runs ahead of the highest known time, except when its counter overflows into the next millisecond', async () => {
    await fc.assert(
      fc.property(steps, (history) => {
        const clock = new HybridLogicalClock();
        let highestTime = 0;
        let issuedSoFar = 0;
        for (const step of history) {
          if ('merge' in step) {
            clock.merge(step.merge);
            highestTime = Math.max(highestTime, step.merge.ms);
          } else if ('readAt' in step) {
            highestTime = Math.max(highestTime, step.readAt);
            expect(clock.read(step.readAt).ms).toBeLessThanOrEqual(highestTime + issuedSoFar);
          } else if ('issueAt' in step) {
            highestTime = Math.max(highestTime, step.issueAt);
            issuedSoFar += 1;
            const borrowed = Math.ceil(issuedSoFar / (maxStampCounter + 1));
            expect(clock.issue(step.issueAt).ms).toBeLessThanOrEqual(highestTime + borrowed);
          }
        }
      }),
    );
  });
});

describe('HybridLogicalClock.merge', () => {
  it('makes later stamps sort after the merged stamp', async () => {
    await fc.assert(
      fc.property(wall, stamp, wall, (before, heard, after) => {
        const clock = new HybridLogicalClock();
        const first = clock.issue(before);
        clock.merge(heard);
        const second = clock.issue(after);
        expect(compareStamps(second, heard)).toBeGreaterThan(0);
        expect(compareStamps(second, first)).toBeGreaterThan(0);
      }),
    );
  });

  it('ignores older and equal stamps', () => {
    const clock = new HybridLogicalClock({ ms: 10, counter: 5 });
    clock.merge({ ms: 10, counter: 4 });
    clock.merge({ ms: 10, counter: 5 });
    clock.merge({ ms: 9, counter: 9 });
    expect(clock.latest).toEqual({ ms: 10, counter: 5 });
  });
});

describe('the floor of a HybridLogicalClock', () => {
  it('prevents duplicate stamps if the wall clock is set back across a restart', () => {
    const earlier = new HybridLogicalClock();
    const issued = [10, 11, 12].map((now) => earlier.issue(now));
    const highWaterMark = { ms: 20, counter: 0 };
    const later = new HybridLogicalClock(highWaterMark);
    const reissued = [10, 11, 12].map((now) => later.issue(now));
    for (const old of issued) {
      for (const fresh of reissued) expect(compareStamps(fresh, old)).toBeGreaterThan(0);
    }
    expect(reissued).toEqual([1, 2, 3].map((counter) => ({ ms: 20, counter })));
  });
});

describe('HybridLogicalClock.judge and HybridLogicalClock.read', () => {
  const wallMs = 1_000_000;
  const near = wallMs + defaultMaxAheadMs;
  const far = wallMs + 60_000;

  it.each<[string, Stamp, Stamp, 'accepted' | 'refused']>([
    ['far behind', { ms: 0, counter: 0 }, zeroStamp, 'accepted'],
    ['at the current time', { ms: wallMs, counter: 9 }, zeroStamp, 'accepted'],
    ['at the limit', { ms: near, counter: maxStampCounter }, zeroStamp, 'accepted'],
    ['one millisecond beyond the limit', { ms: near + 1, counter: 0 }, zeroStamp, 'refused'],
    ['a minute ahead', { ms: far, counter: 0 }, zeroStamp, 'refused'],
    ['a minute ahead, where a later stamp is known', { ms: far, counter: 0 }, { ms: far, counter: 1 }, 'accepted'],
    ['a minute ahead, known here', { ms: far, counter: 1 }, { ms: far, counter: 1 }, 'accepted'],
    ['right after one that is known', { ms: far, counter: 2 }, { ms: far, counter: 1 }, 'accepted'],
    ['many counts after a known stamp', { ms: far, counter: 900 }, { ms: far, counter: 1 }, 'accepted'],
    ['after an exhausted counter', { ms: far + 1, counter: 0 }, { ms: far, counter: maxStampCounter }, 'accepted'],
    [
      'two milliseconds ahead of the latest known stamp',
      { ms: far + 2, counter: 0 },
      { ms: far, counter: 1 },
      'refused',
    ],
  ])('a stamp %s', (_, judged, latest, expected) => {
    const clock = new HybridLogicalClock(latest);
    const judge = (): void => clock.judge(judged, wallMs);
    if (expected === 'accepted') expect(judge).not.toThrow();
    else expect(judge).toThrow(expect.objectContaining({ code: 'STAMP_TOO_FAR_AHEAD' }));
    expect(clock.latest, 'judging is not hearing').toEqual(latest);
  });

  it('reports the lead of the stamp and the allowed lead in the error', () => {
    const judge = (): void => new HybridLogicalClock().judge({ ms: wallMs + 251, counter: 0 }, wallMs, 250);
    expect(judge).toThrow(QuorumError);
    expect(judge).toThrow("at most 250 ms ahead of this server's clock, got 251 ms");
  });

  /** After one stamp of a fast clock has been merged, clients that follow the merged clock must not be refused. */
  it('accepts the stamps of a client that follows this clock, even after this clock has merged a stamp from far ahead', async () => {
    const burst = fc.integer({ min: 1, max: 200 });
    await fc.assert(
      fc.property(stamp, burst, fc.array(wall, { maxLength: 20 }), (ahead, count, walls) => {
        const server = new HybridLogicalClock({ ms: far + ahead.ms, counter: ahead.counter });
        const client = new HybridLogicalClock();
        for (const now of [wallMs, ...walls]) {
          client.merge(server.latest);
          const issued = Array.from({ length: count }, () => client.issue(now)).reverse();
          for (const mine of issued) {
            server.judge(mine, now); // Throws when it refuses.
            server.merge(mine);
          }
        }
      }),
      { numRuns: 30 },
    );
  });

  it('accepts a stamp from another clock with the same wall time', () => {
    const clock = new HybridLogicalClock();
    const judge = new HybridLogicalClock();
    const issued = clock.issue(wallMs);
    expect(() => judge.judge(nextStamp(issued), wallMs)).not.toThrow();
  });

  it('read() returns at least the wall time without issuing a stamp, and later stamps sort after the result', () => {
    const clock = new HybridLogicalClock({ ms: 5, counter: 6 });
    expect(clock.read(3)).toEqual({ ms: 5, counter: 6 });
    expect(clock.read(8.9)).toEqual({ ms: 8, counter: 0 });
    expect(clock.issue(8)).toEqual({ ms: 8, counter: 1 });
  });
});
