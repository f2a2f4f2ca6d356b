import os from 'node:os';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { checkMemoryBudget, defaultMemoryBudget, watchBudgetOf } from './memory-budget.ts';

afterEach(() => vi.restoreAllMocks());

function runOn(machineMib: number, limitBytes?: number): void {
  vi.spyOn(os, 'totalmem').mockReturnValue(machineMib * 2 ** 20);
  vi.spyOn(process, 'constrainedMemory').mockReturnValue(limitBytes!);
}

describe('the default memory budget', () => {
  it.each([
    [32, 1, 16],
    [1024, 1, 256],
    [24_576, 1, 6144],
    [24_576, 3, 2048],
    [1_048_576, 1, 16_384],
  ])('on a machine with %d MiB and %d nodes is %d MiB', (machineMib, nodes, budget) => {
    runOn(machineMib);
    expect(defaultMemoryBudget(nodes)).toBe(budget);
  });

  it.each([
    [2 ** 29, 128],
    [0, 1024],
    [2 ** 64, 1024],
  ])('with a limit of %d bytes on a machine with 4 GiB is %d MiB', (limitBytes, budget) => {
    runOn(4096, limitBytes);
    expect(defaultMemoryBudget()).toBe(budget);
  });
});

it('warns of a budget that does not fit into the share of the node', () => {
  runOn(65_536, 2 ** 32);
  const log = { warn: vi.fn() };
  checkMemoryBudget({ memoryBudget: 2000, requestBudget: 64 }, log);
  expect(log.warn).not.toHaveBeenCalled();
  checkMemoryBudget({ memoryBudget: 2000, requestBudget: 64, nodesOnMachine: 2 }, log);
  expect(log.warn.mock.calls).toMatchObject([['memory-budget-too-large', { neededMib: 2256, availableMib: 2048 }]]);
});

it.each([
  [1024, undefined, 256],
  [65_536, undefined, 1024],
  [1024, 2000, 2000],
])('with %d MiB of memory and --watch-budget %s, watches get %d MiB', (machineMib, watchBudget, budget) => {
  runOn(machineMib);
  expect(watchBudgetOf({ memoryBudget: 16, requestBudget: 64, watchBudget })).toBe(budget);
});
