import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { HintWindow } from './hint-window.ts';

/** Sends `count` full windows to an owner whose latency depends on the number of hints in flight. Returns the final window size. */
function rounds(window: HintWindow, count: number, latencyOf: (inFlight: number) => number): number {
  for (let round = 0; round < count; round += 1) {
    while (window.mayStart(100, 0)) window.started(100);
    const { inFlight } = window;
    for (let i = 0; i < inFlight; i += 1) window.succeeded(100, latencyOf(inFlight));
  }
  return window.size;
}

describe('HintWindow', () => {
  it('grows by about one hint per round while latency is normal, up to maxInFlight', () => {
    const window = new HintWindow({ maxInFlight: 20 });
    const before = window.size;
    const after = rounds(window, 5, () => 3);
    expect(after).toBeGreaterThanOrEqual(before + 4);
    expect(after).toBeLessThanOrEqual(before + 5);
    expect(rounds(window, 100, () => 3)).toBe(20);
  });

  it('settles at the size at which the owner slows down, and grows again when the owner recovers', () => {
    const window = new HintWindow();
    const slowedBy = (inFlight: number): number => (inFlight <= 16 ? 4 : 60);
    const sizes = Array.from({ length: 40 }, () => rounds(window, 1, slowedBy)).slice(20);
    expect(Math.max(...sizes)).toBeLessThanOrEqual(17);
    expect(Math.min(...sizes)).toBeGreaterThanOrEqual(8);
    expect(rounds(window, 100, () => 4)).toBe(64);
  });

  it("stays small if its hints queue with the requests of the owner's clients", () => {
    const window = new HintWindow();
    const queuedWith = (clients: number) => (inFlight: number) => 2 * (clients + inFlight);
    const sizes = Array.from({ length: 300 }, () => rounds(window, 1, queuedWith(8)));
    expect(Math.max(...sizes)).toBeLessThanOrEqual(20);
  });

  it('grows again if the latency stays high at every window size', () => {
    const window = new HintWindow();
    rounds(window, 100, () => 4);
    expect(rounds(window, 200, () => 100)).toBe(64);
  });

  it('halves only once if all replies of a window are slow', () => {
    const window = new HintWindow();
    rounds(window, 12, () => 4);
    const before = window.size;
    const after = rounds(window, 1, () => 100);
    expect(after).toBeGreaterThanOrEqual(Math.floor(before / 2));
    expect(after).toBeLessThan(before - 1);
  });

  it('doubles the pause after each failure up to 4 s, and resets the pause after a success', () => {
    const window = new HintWindow();
    const pauses: number[] = [];
    let now = 0;
    for (let i = 0; i < 6; i += 1) {
      window.started(1);
      window.failed(1, now);
      const failedAt = now;
      while (!window.mayStart(1, now)) now += 50;
      pauses.push(now - failedAt);
    }
    expect(pauses).toEqual([250, 500, 1000, 2000, 4000, 4000]);
    expect(window.size).toBe(1);
    window.started(1);
    window.succeeded(1, 3);
    window.started(1);
    window.failed(1, now);
    expect([window.mayStart(1, now + 249), window.mayStart(1, now + 250)]).toEqual([false, true]);
  });

  it('never exceeds maxInFlight, and exceeds maxBytes only for a single hint', async () => {
    const event = fc.record({
      bytes: fc.integer({ min: 1, max: 2000 }),
      end: fc.constantFrom('none', 'success', 'failure'),
      latencyMs: fc.nat({ max: 50 }),
    });
    await fc.assert(
      fc.property(fc.constantFrom(1, 2, 8), fc.array(event, { maxLength: 200 }), (maxInFlight, events) => {
        const window = new HintWindow({ maxInFlight, maxBytes: 3000 });
        const open: number[] = [];
        for (const [index, { bytes, end, latencyMs }] of events.entries()) {
          const now = index * 1000;
          if (window.mayStart(bytes, now)) {
            window.started(bytes);
            open.push(bytes);
          }
          const sum = open.reduce((total, each) => total + each, 0);
          expect(open.length).toBeLessThanOrEqual(maxInFlight);
          expect(sum <= 3000 || open.length === 1).toBe(true);
          const ending = end === 'none' ? undefined : open.shift();
          if (ending === undefined) continue;
          if (end === 'success') window.succeeded(ending, latencyMs);
          else window.failed(ending, now);
          expect(window.inFlight).toBe(open.length);
          expect(window.size).toBeGreaterThanOrEqual(1);
        }
      }),
    );
  });
});
