import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { boundWork, maxWaiting } from './bounded-work.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Makes the calls at once. Two run at a time, and each takes 100 ms. */
async function run(calls: number, timeoutMs: number | undefined) {
  const sent: (number | undefined)[] = [];
  const call = (leftMs: number | undefined) => {
    sent.push(leftMs);
    return new Promise((resolve) => setTimeout(resolve, 100));
  };
  const work = boundWork({ call, explain: () => undefined }, 2);
  const failures: unknown[] = [];
  for (let begun = 0; begun < calls; begun++) {
    work.call(timeoutMs).catch((error: unknown) => failures.push(work.explain(error)));
  }
  await vi.runAllTimersAsync();
  return { sent, failures };
}

const notSent = { code: 'NOT_SENT', isUnknown: false };

it('sends a call with the time that it has left, but not with less than half', async () => {
  expect(await run(7, 500)).toEqual({ sent: [500, 500, 400, 400, 300, 300], failures: [notSent] });
});

it('refuses a call with a timeout if too many wait', async () => {
  expect((await run(2 + maxWaiting + 1, 60_000)).failures).toEqual([notSent]);
});

it('lets any number of calls without a timeout wait', async () => {
  expect((await run(2 * maxWaiting, undefined)).sent).toHaveLength(2 * maxWaiting);
});
