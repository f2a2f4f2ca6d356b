import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { VirtualTime } from '../../testing/virtual-time.ts';
import { LinkWindow } from './link-window.ts';

const recordBytes = 10_000;

/** Keeps the window full. Each round answers all transfers in flight, and returns how many follow. */
function busyWindow() {
  const time = new VirtualTime();
  const window = new LinkWindow(time);
  const inFlight: (() => void)[] = [];
  const transfer = () => new Promise<void>((end) => inFlight.push(end));
  for (let count = 0; count < 5000; count += 1) void window.run(() => recordBytes, transfer);
  const rounds = async (count: number, tookMs: number, lagMs = 0): Promise<number> => {
    await setImmediate();
    for (let round = 0; round < count; round += 1) {
      time.advance(tookMs);
      for (const end of inFlight.splice(0)) {
        window.measured(recordBytes, tookMs, lagMs);
        end();
      }
      await setImmediate();
    }
    return inFlight.length;
  };
  return { rounds };
}

it('the window grows on a long link without a queue, up to 4 MiB', async () => {
  expect(await busyWindow().rounds(14, 600)).toBe(Math.ceil((4 * 1024 * 1024) / recordBytes));
});

it('a queue shrinks the window to two records, but a busy node does not', async () => {
  const { rounds } = busyWindow();
  const grown = await rounds(4, 100);
  expect(await rounds(1, 500, 300)).toBeGreaterThan(grown);
  expect(await rounds(6, 500)).toBe(2);
});

it('the window grows again when a longer route has lasted for a minute', async () => {
  const { rounds } = busyWindow();
  await rounds(1, 100);
  expect(await rounds(40, 600)).toBe(2);
  expect(await rounds(65, 600)).toBeGreaterThan(10);
});
