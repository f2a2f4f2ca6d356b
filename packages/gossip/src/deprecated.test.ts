import { expect, it } from 'vitest';
import { PhiAccrualDetector } from './index.ts';

it('still offers the timeout of a detector as patienceMs', () => {
  const options = { expectedIntervalMs: 1000, threshold: 8, minDeviationMs: 500, windowSize: 8, maxIntervalMs: 5000 };
  const detector = new PhiAccrualDetector(options, 0);
  expect(detector.patienceMs).toBe(detector.timeoutMs);
});
