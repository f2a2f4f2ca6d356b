import { expect, it } from 'vitest';
import { Autoscaler } from './index.ts';

it.each([
  [1, 2],
  [5, 4],
])('still takes the bounds as least and most: %i members become %i', (length, members) => {
  const loads = Array.from({ length }, () => ({ operations: 0, loop: 0, disk: 0, latencyMs: 0 }));
  const decision = new Autoscaler({ least: 2, most: 4 }).decide({ nowMs: 0, loads });
  expect(decision).toMatchObject({ members, rule: 'bounds' });
});
