import { expect, it } from 'vitest';
import { isFaultless, judgeSplit } from './split-report.ts';

const phase = (p99Us: number | undefined) => ({ seconds: 30, done: 1, failed: {}, p50Us: 1, p99Us });
const split = { before: phase(1000), splitting: phase(2000), after: phase(9000), staleReads: 0, lost: 0 };

it('a split is judged by its p99 against that before', () => {
  expect(judgeSplit(split)).toMatchObject([{ measured: 2, reached: 'must' }]);
  expect(judgeSplit({ ...split, splitting: phase(3001) })).toMatchObject([{ reached: 'missed' }]);
  expect(judgeSplit({ ...split, splitting: phase(undefined) })).toEqual([]);
});

it('a failed call or a lost write spoils the run', () => {
  expect(isFaultless(split)).toBe(true);
  expect(isFaultless({ ...split, lost: 1 })).toBe(false);
  expect(isFaultless({ ...split, after: { ...phase(1), failed: { UNREACHABLE: 1 } } })).toBe(false);
});
