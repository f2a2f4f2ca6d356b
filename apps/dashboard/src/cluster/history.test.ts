import { expect, it } from 'vitest';
import type { ClusterActivity, History } from '../api/types.ts';
import { joinSamples, type Sample, sampleOf, samplesIn, withSample } from './history.ts';

it('charts a failed request only as failed', () => {
  const traffic = (perSecond: number, failedPerSecond: number) => ({ perSecond, failedPerSecond, bytesPerSecond: 0 });
  const operations = { read: traffic(100, 30), scan: traffic(5, 1), write: traffic(50, 50) };
  const activity = { total: traffic(155, 81), operations, refusedPerSecond: 0 } as ClusterActivity;
  expect(sampleOf(activity, [], 0)).toMatchObject({ reads: 74, writes: 0, failed: 81 });
});

const at = (reads: number, ...seconds: number[]) => seconds.map((second) => ({ atMs: second * 1000, reads }));

it('forgets live samples after five minutes', () => {
  expect(at(1, 0, 200, 301).reduce<Sample[]>(withSample, [])).toEqual(at(1, 200, 301));
});

it("fills the times without live samples from the members' history, and leaves a gap where neither has any", () => {
  const joined = joinSamples(at(1, 5, 100, 105, 300, 305, 310, 315, 320), at(2, 304, 305, 319), '5m');
  const gap = { atMs: 105_001 };
  expect(joined).toEqual([
    ...at(1, 100, 105),
    gap,
    ...at(1, 300),
    ...at(2, 304, 305),
    ...at(1, 310, 315),
    ...at(2, 319),
  ]);
});

it("shifts the members' history to the clock of the browser", () => {
  const history = { atMs: 9000, samples: [{ atMs: 5000, readsPerSecond: 3 }] } as History;
  expect(samplesIn(history, 100_000)).toMatchObject(at(3, 96));
});
