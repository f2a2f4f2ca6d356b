/** The short form of `npm run e2e -- fuzz` for frames. */
// @module-tag thorough
import { expect, it } from 'vitest';
import { startFuzzedCluster } from '../fuzzed-cluster.ts';
import { runFrameFuzz } from './frame-fuzz.ts';

const frames = 2000;

it('damaged frames are answered or refused one by one, and harm neither members nor their memory', async () => {
  await using running = await startFuzzedCluster();
  const seed = Math.floor(Math.random() * 2 ** 31);
  const { failures, ...counts } = await runFrameFuzz(running.cluster, { frames, seed });
  expect(failures, `seed ${seed}`).toEqual([]);
  // Were nearly all refused, or none, the damage would prove nothing.
  expect(counts.answered).toBeGreaterThan(frames / 5);
  expect(counts.refused).toBeGreaterThan(frames / 5);
});
