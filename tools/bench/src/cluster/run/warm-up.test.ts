import { expect, it } from 'vitest';
import { warmUp } from './warm-up.ts';

it.each([
  ['is warm at once', [100, 101, 99, 100], [], 3],
  ['gets faster', [50, 80, 100, 102, 98, 100], [], 5],
  ['reads the disk less and less', [100, 100, 100, 100, 100, 100, 100], [0.5, 0.25, 0.08, 0.03, 0.03, 0.028, 0], 6],
  ['never settles', [1, 2, 3, 4, 5, 6, 7, 8, 9, 10], [], 8],
])('the warm-up of work that %s', async (_, speeds: number[], reads: number[], expected) => {
  let at = 0;
  const isWarm = await warmUp(async () => ({ opsPerSecond: speeds[at]!, diskReadsPerOperation: reads[at++] }), 8);
  expect(at).toBe(expected);
  expect(isWarm).toBe(expected < 8);
});
