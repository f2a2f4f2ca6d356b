import { expect, it } from 'vitest';
import { quick, runCentres } from './run-centres.ts';

// In CI, data-centres.test.ts of cluster-node and the simulator cut data centres off.
// A slow machine sends writes again to owners that are late. So only `npm run e2e -- centres` bounds messages and times.
it('a data centre that is cut off keeps serving, and catches up after the cut', { tags: 'soak' }, async () => {
  const { relayedAcross, calls, failed, isEqual } = await runCentres(quick);
  expect(failed).toEqual({});
  const made = quick.perSecond * quick.cutSeconds;
  expect(calls).toEqual({ berlin: made, paris: made });
  expect(relayedAcross).toBeGreaterThan(0.9);
  expect(isEqual).toBe(true);
});
