import { expect, it } from 'vitest';
import { quick, runCentres } from './run-centres.ts';

it('a data centre that is cut off keeps serving, and catches up soon after the cut', {
  tags: 'thorough',
  timeout: 90_000,
}, async () => {
  const { medianMs, messagesAcross, calls, failed, equalAfterSeconds } = await runCentres(quick);
  expect(failed).toEqual({});
  expect(Math.min(...Object.values(calls))).toBeGreaterThan(quick.perSecond * quick.cutSeconds * 0.9);
  // The other data centre is 100 ms away and back.
  expect(medianMs.both).toBeLessThan(medianMs.one + 25);
  // Two nodes there get each write: one from here, and the other one from that.
  expect(messagesAcross).toBeGreaterThan(0.9);
  expect(messagesAcross).toBeLessThan(1.5);
  expect(equalAfterSeconds).toBeLessThan(60);
});
