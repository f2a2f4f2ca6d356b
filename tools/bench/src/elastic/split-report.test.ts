import { expect, it } from 'vitest';
import { judgeSplit } from './split-report.ts';

const phase = (p99Us: number | undefined) => ({ seconds: 30, done: 1, failed: {}, p50Us: 1, p99Us });
const split = { before: phase(1000), splitting: phase(2000) };

it('a split is judged by its p99 against that before', () => {
  expect(judgeSplit(split)).toMatchObject([{ measured: 2, reached: 'must' }]);
  expect(judgeSplit({ ...split, splitting: phase(3001) })).toMatchObject([{ reached: 'missed' }]);
  expect(judgeSplit({ ...split, splitting: phase(undefined) })).toEqual([]);
});
