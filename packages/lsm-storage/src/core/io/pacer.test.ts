import { describe, expect, it } from 'vitest';
import { ManualClock } from '../../testing/manual-clock.ts';
import { isSettled } from '../../testing/turns.ts';
import type { StorageClock } from '../ports/clock.ts';
import { pacer } from './pacer.ts';

/** A clock that advances only through work and pauses. Each pause overshoots by `late` milliseconds. */
class VirtualClock implements StorageClock {
  time = 1_000_000;
  paused = 0;
  readonly #late: number;

  constructor(late = 0) {
    this.#late = late;
  }

  now(): number {
    return this.time;
  }

  async pause(milliseconds: number): Promise<void> {
    this.paused += milliseconds;
    this.time += milliseconds + this.#late;
  }
}

const RATE = 50_000;
const BYTES = 1_000_000;
/** The time that `BYTES` take at `RATE`. */
const NOMINAL_MS = 20_000;

/** Returns the milliseconds needed to process `BYTES` in pieces of `piece` bytes, each of which takes `workMs`. */
async function duration(clock: VirtualClock, piece: number, workMs: number): Promise<number> {
  const start = clock.time;
  const pace = pacer(RATE, clock);
  for (let done = 0; done < BYTES; done += piece) {
    clock.time += workMs;
    await pace(piece);
  }
  return clock.time - start;
}

describe('pacer', () => {
  it('holds work to its rate, for any piece size and any time that the work itself takes', async () => {
    for (const piece of [100, 1000, 5000, 100_000]) {
      const costMs = (piece * 1000) / RATE;
      for (const share of [0, 0.1, 0.5, 0.9, 1]) {
        // The work may end slightly early, because the pacer defers short pauses and the last one may never happen.
        const took = await duration(new VirtualClock(), piece, costMs * share);
        expect(took).toBeGreaterThan(NOMINAL_MS - 10.001);
        expect(took).toBeLessThan(NOMINAL_MS + 0.001);
      }
    }
  });

  it('compensates for pauses that last longer than requested', async () => {
    const took = await duration(new VirtualClock(4), 1000, 1);
    expect(took).toBeGreaterThan(NOMINAL_MS - 10.001);
    expect(took).toBeLessThan(NOMINAL_MS + 5);
  });

  it('never pauses work that is slower than its rate', async () => {
    const clock = new VirtualClock();
    expect(await duration(clock, 1000, 25)).toBe(25 * (BYTES / 1000));
    expect(clock.paused).toBe(0);
  });

  it('allows no burst after the clock jumps forwards or backwards', async () => {
    for (const jump of [3_600_000, -3_600_000]) {
      const clock = new VirtualClock();
      const pace = pacer(RATE, clock);
      await pace(1000);
      clock.time += jump;
      const start = clock.time;
      for (let done = 0; done < BYTES; done += 1000) await pace(1000);
      expect(clock.time - start).toBeGreaterThan(NOMINAL_MS - 100 - 20.001);
      expect(clock.time - start).toBeLessThan(NOMINAL_MS + 20.001);
    }
  });

  it('defers short pauses until they add up to 10 ms', async () => {
    const clock = new ManualClock(0);
    const pace = pacer(1000, clock);
    for (let i = 0; i < 9; i++) expect(await isSettled(pace(1))).toBe(true);
    const owed = pace(1);
    expect(await isSettled(owed)).toBe(false);
    clock.advance(10);
    await owed;
  });

  it('never pauses at a rate of 0, which means no limit', async () => {
    const clock = new ManualClock(0);
    const pace = pacer(0, clock);
    for (let i = 0; i < 100; i++) await pace(1e12);
    expect(clock.sleeping).toBe(0);
  });
});
