import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { CopyLimit } from './copy-limit.ts';

/** Returns the number of copies in each round of 100 ms. */
async function rounds(utilisations: readonly number[], running = 0) {
  const time = { now: 0, busyMs: 0 };
  const clock = { wallMs: () => 0, monotonicMs: () => time.now, busyMs: () => time.busyMs };
  const limit = new CopyLimit({ clock, work: { running } });
  const copying: (() => void)[] = [];
  for (let copy = 0; copy < 500; copy += 1) void limit.run(() => new Promise<void>((end) => copying.push(end)));
  const counts: number[] = [];
  for (const utilisation of utilisations) {
    await setImmediate();
    counts.push(copying.length);
    time.now += 100;
    time.busyMs += 100 * utilisation;
    for (const end of copying.splice(0)) end();
  }
  return counts;
}

it('copies double while the CPU has capacity, and halve while it is the bottleneck', async () => {
  expect(await rounds([0.1, 0.5, 0.6, 0.8, 0.8, 1, 1, 1])).toEqual([2, 4, 8, 16, 8, 4, 2, 2]);
});

it('a saturated node runs a copy for every four keys in progress', async () => {
  expect(await rounds([1, 1, 1], 32)).toEqual([8, 8, 8]);
});
