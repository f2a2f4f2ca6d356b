import { expect, it } from 'vitest';
import { runMirror } from './run-mirror.ts';

it('a mirror that follows changes through a kill, a join and a partition ends equal to the store', {
  tags: 'thorough',
  timeout: 400_000,
}, async () => {
  const report = await runMirror({ rounds: 1, faultMs: 1500, seed: 7 });
  expect(report.violations).toEqual([]);
  expect(report.writes).toBeGreaterThan(30);
});
