import { expect, it } from 'vitest';
import type { ClusterActivity } from '../api/types.ts';
import { sampleOf } from './history.ts';

it('charts a failed request only as failed', () => {
  const traffic = (perSecond: number, failedPerSecond: number) => ({ perSecond, failedPerSecond, bytesPerSecond: 0 });
  const operations = { read: traffic(100, 30), scan: traffic(5, 1), write: traffic(50, 50) };
  const activity = { total: traffic(155, 81), operations, refusedPerSecond: 0 } as ClusterActivity;
  expect(sampleOf(activity, [], 0)).toMatchObject({ reads: 74, writes: 0, failed: 81 });
});
