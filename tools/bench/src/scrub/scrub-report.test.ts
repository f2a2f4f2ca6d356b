import { expect, it } from 'vitest';
import { judgeScrub, type Sample } from './scrub-report.ts';

const round = (number: number, without: number, during: number, scrubRate = 4e6): Sample[] => [
  { round: number, workload: 'put', scrubs: false, opsPerSecond: without, scrubRate: 0 },
  { round: number, workload: 'put', scrubs: true, opsPerSecond: during, scrubRate },
];

it('judges the median of the ratios within each round', () => {
  const { targets } = judgeScrub([...round(0, 100, 50), ...round(1, 1000, 960), ...round(2, 10, 10)]);
  expect(targets).toMatchObject([{ workload: 'put', measured: 0.96, reached: 'must' }]);
});

it('judges nothing if a node did not scrub', () => {
  expect(judgeScrub([...round(0, 100, 100), ...round(1, 100, 100, 0)]).targets).toEqual([]);
});
