import { expect, it } from 'vitest';
import { quick, runCentres } from './run-centres.ts';

// A slow machine sends writes again to owners that are late. So only `npm run e2e -- centres` bounds the messages and the latency.
it('a data centre that is cut off keeps serving, and catches up soon after the cut', {
  tags: 'thorough',
  timeout: 90_000,
}, async () => {
  const { relayedAcross, calls, failed, equalAfterSeconds } = await runCentres(quick);
  expect(failed).toEqual({});
  expect(Math.min(...Object.values(calls))).toBeGreaterThan(quick.perSecond * quick.cutSeconds * 0.9);
  expect(relayedAcross).toBeGreaterThan(0.9);
  expect(equalAfterSeconds).toBeLessThan(60);
});
