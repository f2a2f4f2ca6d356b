import { describe, expect, it } from 'vitest';
import { describeShortage, judgeGrowth } from './growth-report.ts';
import type { SizeResult } from './growth-run.ts';
import { growthSuite } from './growth-suite.ts';
import { fitSeries } from './series.ts';

const parseGrowthArguments = growthSuite.commandLine.parse;

describe('the command line', () => {
  it('asks for 1 and 10 GB, and for 1 and 10 million small keys', () => {
    expect(parseGrowthArguments([])).toMatchObject({
      series: [
        { valueBytes: 10_000, keys: [100_000, 1_000_000] },
        { valueBytes: 100, keys: [1_000_000, 10_000_000] },
      ],
      memoryBudgetMib: 256,
      restarts: ['clean', 'crash'],
    });
  });

  it('takes other sizes in any order, and then leaves the other values out', () => {
    expect(parseGrowthArguments(['--megabytes', '50,5', '--restarts', 'none'])).toMatchObject({
      series: [{ valueBytes: 10_000, keys: [500, 5000] }],
      restarts: [],
    });
  });

  it('refuses a budget that no node takes', () => {
    expect(() => parseGrowthArguments(['--memory-budget', '8'])).toThrow('at least 16 MiB');
  });
});

describe('a series of sizes', () => {
  const series = { valueBytes: 9900, keys: [100, 1000] };

  it('stays as it is if the disk has room', () => {
    expect(fitSeries(series, 40e6)).toEqual(series);
    expect(describeShortage(series)).toEqual([]);
  });

  it('shrinks as a whole on a small disk, and the report says so', () => {
    expect(describeShortage(fitSeries(series, 18.75e6))).toEqual([
      'the disk is too small for 100 and 1,000 values of 9.9 kB: the bench loads 50 and 500',
    ]);
  });
});

describe('the targets', () => {
  function size(keys: number, puts: number, gets: number, memoryBytes: number): SizeResult {
    const speeds = { put: { opsPerSecond: puts }, getCold: { opsPerSecond: gets } };
    return { valueBytes: 100, keys, memoryBytes, ...speeds } as SizeResult;
  }

  it('compare the largest size with the smallest, and its memory with the budget', () => {
    const targets = judgeGrowth([size(1, 100, 100, 100), size(5, 1, 1, 1), size(10, 90, 100, 600 * 2 ** 20)], 256);
    expect(targets.map(({ workload, measured, reached }) => [workload, measured, reached])).toEqual([
      ['put', 0.9, 'must'],
      ['get-cold', 1, 'aim'],
      ['memory', 344, 'missed'],
    ]);
  });

  it('need two sizes', () => {
    expect(judgeGrowth([size(1, 100, 100, 100)], 256)).toEqual([]);
  });
});
