import { describe, expect, it } from 'vitest';
import { TickClock } from './tick-clock.ts';

describe('TickClock', () => {
  it('never reports the first tick as late or paused, however high the clock reads', () => {
    expect(new TickClock(1000, 2000).tick(9e9)).toEqual({ now: 9e9, pausedMs: 0, late: false });
  });

  it('reports ticks one interval apart as neither late nor paused', () => {
    const clock = new TickClock(1000, 2000);
    clock.tick(0);
    expect(clock.tick(1000)).toEqual({ now: 1000, pausedMs: 0, late: false });
  });

  it('reports a moderate gap as late, and a gap above the maximum also as a pause', () => {
    const clock = new TickClock(1000, 2000);
    clock.tick(0);
    expect(clock.tick(1800)).toEqual({ now: 1800, pausedMs: 0, late: true });
    expect(clock.tick(3801)).toEqual({ now: 3801, pausedMs: 2001, late: true });
  });

  it('reports a pause only once, even if a message arrives before the next tick', () => {
    const clock = new TickClock(1000, 2000);
    clock.tick(0);
    expect(clock.receive(10_000).pausedMs).toBe(10_000);
    expect(clock.receive(10_000).pausedMs).toBe(0);
    expect(clock.tick(10_100).pausedMs).toBe(0);
  });

  it('ignores a time that goes backwards or is NaN', () => {
    const clock = new TickClock(1000, 2000);
    clock.tick(500);
    expect(clock.tick(100).now).toBe(500);
    expect(clock.tick(Number.NaN).now).toBe(500);
    expect(clock.tick(600).now).toBe(600);
  });
});
