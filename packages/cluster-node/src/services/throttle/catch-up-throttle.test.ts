import { expect, it } from 'vitest';
import { createCounters } from '../../base/counters.ts';
import { CatchUpThrottle } from './catch-up-throttle.ts';

/** Catches up for 20 s at 0.2 ms a record, beside clients that keep the processor busy for a share of the time. */
function recordsPerSecond(requestsPerSecond: number, clientShare: number): number {
  let [now, busyMs, records] = [0, 0, 0];
  const counters = createCounters();
  const pass = (ms: number) => {
    now += ms;
    busyMs += clientShare * ms;
    counters.writesApplied += (requestsPerSecond * ms) / 1000;
  };
  const throttle = new CatchUpThrottle({
    counters,
    clock: { monotonicMs: () => now, wallMs: () => now, busyMs: () => busyMs },
    timers: { set: (ms) => (pass(ms), { cancel: () => undefined }) },
  });
  for (; now < 20_000; records += 1) {
    void throttle.turn();
    busyMs += 0.2;
    pass(0.2);
  }
  return records / 20;
}

it('catches up at full speed without clients', () => {
  expect(recordsPerSecond(0, 0)).toBeCloseTo(5000, -1);
});

it('uses most of the time that a few clients leave', () => {
  expect(recordsPerSecond(50, 0.02)).toBeGreaterThan(2500);
});

it('leaves spare time to clients that use half of the processor', () => {
  const records = recordsPerSecond(2000, 0.5);
  expect(records).toBeGreaterThan(600);
  expect(records).toBeLessThan(1100);
});

it('goes on in proportion to clients that use all of it', () => {
  const records = recordsPerSecond(1600, 1);
  expect(records).toBeGreaterThanOrEqual(400);
  expect(records).toBeLessThan(550);
});
