import { setImmediate } from 'node:timers/promises';
import type { CopiedRange } from '@kv/wire';
import { expect, it } from 'vitest';
import { createCounters } from '../../base/counters.ts';
import { VirtualTime } from '../../testing/virtual-time.ts';
import { TransferThrottle } from './transfer-throttle.ts';

function start() {
  const time = new VirtualTime();
  const clock = { monotonicMs: () => time.monotonicMs(), wallMs: () => time.wallMs() };
  const counters = createCounters();
  return { time, counters, throttle: new TransferThrottle({ clock, counters, timers: time }) };
}

/** How many pages are copied in a second of this time, if each takes so long. */
async function pagesASecond(
  throttle: TransferThrottle,
  time: VirtualTime,
  tookMs: number,
  seconds: number,
  busyForMs: number,
): Promise<number> {
  let [pages, isOver] = [0, false];
  const copy = () =>
    new Promise<Pick<CopiedRange, 'entries' | 'busyForMs'>>(
      (done) => void time.set(tookMs, () => done({ entries: [], busyForMs })),
    );
  const range = async (): Promise<void> => {
    while (!isOver) {
      await throttle.giveWay(copy);
      pages += 1;
    }
  };
  for (let ranges = 0; ranges < 16; ranges += 1) void range();
  for (let passed = 0; passed < seconds * 1000; passed += 5) {
    time.advance(5);
    await setImmediate();
  }
  isOver = true;
  time.advance(1000);
  await setImmediate();
  return pages / seconds;
}

it('an idle cluster copies without a pause, and a busy one leaves most of the time to its users', async () => {
  const { throttle, time } = start();
  expect(await pagesASecond(throttle, time, 10, 1, 1000)).toBeGreaterThan(180);
  // However long that lasts.
  const busy = await pagesASecond(throttle, time, 40, 60, 1000);
  expect(busy).toBeGreaterThan(5);
  expect(busy).toBeLessThan(25);
  // Nobody is served any more, and the disk is slow.
  expect(await pagesASecond(throttle, time, 40, 10, 0)).toBeGreaterThan(45);
});

it('a member is busy while clients are served, and for a second after that', () => {
  const { throttle, time, counters } = start();
  expect(throttle.busyForMs()).toBe(0);
  counters.replicaReads += 1;
  expect(throttle.busyForMs()).toBe(1000);
  time.advance(900);
  expect(throttle.busyForMs()).toBe(100);
  time.advance(200);
  expect(throttle.busyForMs()).toBe(0);
  // Seconds pass between two calls.
  time.advance(5000);
  counters.replicaReads += 1;
  expect(throttle.busyForMs()).toBe(0);
  time.advance(5000);
  counters.replicaReads += 100;
  expect(throttle.busyForMs()).toBe(1000);
});

it('requests that a member served before the first call do not make it busy', () => {
  const { throttle, counters } = start();
  counters.replicaWrites += 1000;
  expect(throttle.busyForMs()).toBe(0);
  counters.replicaWrites += 1;
  expect(throttle.busyForMs()).toBe(1000);
});

it('pages are large while they arrive quickly and neither member serves clients', async () => {
  const { throttle, counters, time } = start();
  const after = async (busyForMs: number, tookMs = 0): Promise<number> => {
    await throttle.giveWay(() => {
      time.advance(tookMs);
      return Promise.resolve({ entries: [], busyForMs });
    });
    return throttle.pageBytes;
  };
  const [idle, busy] = [await after(0), await after(1)];
  expect(idle).toBeGreaterThan(4 * busy);
  expect(await after(0)).toBe(idle);
  expect(await after(0, 1000)).toBe(busy);
  expect(await after(0)).toBe(idle);
  await expect(throttle.giveWay(() => Promise.reject(new Error('the link is lost')))).rejects.toThrow('lost');
  expect(throttle.pageBytes).toBe(busy);
  expect(await after(0)).toBe(idle);
  counters.replicaReads += 1;
  expect(throttle.pageBytes).toBe(busy);
});
