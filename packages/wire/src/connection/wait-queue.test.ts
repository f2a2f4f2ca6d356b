import { describe, expect, it } from 'vitest';
import { WaitQueue } from './wait-queue.ts';

/** A queue whose requests all arrived at `at`, and of which some others have started since. */
function queueOf(waiting: number, started: number, at = 0): WaitQueue<number> {
  const queue = new WaitQueue<number>();
  for (let item = 0; item < waiting + started; item += 1) queue.add(item, at);
  for (let item = waiting; item < waiting + started; item += 1) queue.remove(item, true);
  return queue;
}

describe('a wait queue', () => {
  it('takes a burst of any size, and refuses once its oldest request has outwaited the patience', () => {
    const queue = queueOf(100_000, 100);
    expect(queue.isTooLongFor(1000, 1000)).toBe(false);
    expect(queue.isTooLongFor(1000, 1001)).toBe(true);
  });

  it('refuses nothing behind the end of a burst that drains quickly', () => {
    expect(queueOf(10, 1000).isTooLongFor(1000, 2000)).toBe(false);
  });

  it('allows only a short wait after a refusal, except to more patient requests', () => {
    const queue = queueOf(100, 10);
    queue.refused(1000, 0);
    expect(queue.isTooLongFor(1000, 12)).toBe(false);
    expect(queue.isTooLongFor(1000, 13)).toBe(true);
    expect(queue.isTooLongFor(1001, 500)).toBe(false);
  });

  it('allows the whole patience again after five seconds, and refuses only what would exceed it', () => {
    const queue = queueOf(400, 100, 5000);
    queue.refused(1000, 0);
    queue.refused(1000, 4000);
    expect(queue.isTooLongFor(1000, 5250)).toBe(false);
    expect(queue.isTooLongFor(1000, 5251)).toBe(true);
  });

  it('holds half the patience of requests that do not expire, for as long as refusals go on', () => {
    const queue = queueOf(10, 10);
    queue.refused(1000, 0);
    expect(queue.isTooLongFor(1000, 500, false)).toBe(false);
    expect(queue.isTooLongFor(1000, 501, false)).toBe(true);
  });

  it('stops shedding a timeout after its last refusal', () => {
    const queue = queueOf(100, 10, 1900);
    queue.refused(1000, 0);
    expect(queue.isTooLongFor(1000, 1999)).toBe(true);
    expect(queue.isTooLongFor(1000, 2000)).toBe(false);
  });
});
