/** The report of `npm run bench -- growth`, its targets, and its text. */
import type { Findings, Run } from '../report/describe.ts';
import { alignColumns, formatDuration, formatMiB, formatNumber, formatSize } from '../report/formatting.ts';
import { describeTargets, judge, type Target, type TargetResult } from '../report/targets.ts';
import type { Operations, SizeResult } from './growth-run.ts';
import type { FittedSeries } from './series.ts';

export interface GrowthReport extends Run {
  readonly suite: 'growth';
  readonly memoryBudgetMib: number;
  /** The delay of each read of the disk. */
  readonly readDelayMs: number;
  readonly series: readonly FittedSeries[];
  readonly sizes: readonly SizeResult[];
  readonly targets: readonly TargetResult[];
}

/** The speeds at the largest size of a series are divided by those at the smallest. @param sizes rising within each series */
export function judgeGrowth(sizes: readonly SizeResult[], memoryBudgetMib: number): TargetResult[] {
  return [...new Set(sizes.map(({ valueBytes }) => valueBytes))].flatMap((valueBytes) => {
    const [smallest, ...larger] = sizes.filter((size) => size.valueBytes === valueBytes);
    const largest = larger.at(-1);
    if (smallest === undefined || largest === undefined) return [];
    const speed = (name: 'put' | 'getCold'): number => largest[name].opsPerSecond / smallest[name].opsPerSecond;
    const beyondBudget = largest.memoryBytes / 2 ** 20 - memoryBudgetMib;
    const figures: [Target, number][] = [
      [{ workload: 'put', valueBytes, must: 0.8, aim: 1, unit: '×' }, speed('put')],
      [{ workload: 'get-cold', valueBytes, must: 0.55, aim: 0.7, unit: '×' }, speed('getCold')],
      [{ workload: 'memory', valueBytes, must: 300, aim: 150, unit: 'MiB' }, beyondBudget],
    ];
    return figures.flatMap(([target, measured]) => judge([target], () => measured));
  });
}

/** Says that a series had to shrink. Empty if it had not. */
export function describeShortage({ valueBytes, keys, askedKeys }: FittedSeries): string[] {
  if (askedKeys === undefined) return [];
  const [asked, loaded] = [askedKeys, keys].map((sizes) => sizes.map(formatCount).join(' and '));
  return [`the disk is too small for ${asked} values of ${formatSize(valueBytes)}: the bench loads ${loaded}`];
}

export function describeSizeResult(size: SizeResult): string[] {
  const { keys, valueBytes, restarts } = size;
  const head = ['', 'ops/s', 'p50', 'p99', 'nodes CPU/op', 'disk reads/op'];
  return [
    `\n${formatCount(keys)} values of ${formatSize(valueBytes)} on each node (${formatMegabytes(keys * valueBytes)})`,
    ...alignColumns([head, describeOperations('put', size.put), describeOperations('get-cold', size.getCold)], 1),
    ...(size.isWarm ? [] : ['the caches had not settled yet, so these speeds are too low']),
    `load: ${formatNumber(size.loadedPerSecond)} keys a second, ${formatNumber(size.writeAmplification)} bytes written for one stored`,
    `one node: ${formatMiB(size.memoryBytes)} of memory, ${formatMegabytes(size.diskBytes)} on disk`,
    ...restarts.map(
      ({ kind, servingSeconds, caughtUpSeconds, readBytes }) =>
        `restart after a ${kind === 'clean' ? 'clean stop' : 'crash'}: serves after ${servingSeconds.toFixed(1)} s, ` +
        `caught up after ${caughtUpSeconds.toFixed(1)} s and ${formatMegabytes(readBytes)} read`,
    ),
  ];
}

export function printConclusion(report: Findings<GrowthReport>, print: (line: string) => void): void {
  if (report.targets.length > 0) {
    print('\nfigures to reach');
    const describe = ({ unit }: Target): string => (unit === '×' ? 'largest size ÷ smallest' : 'beyond the budget');
    for (const line of describeTargets(report.targets, describe)) print(line);
  }
}

function describeOperations(name: string, operations: Operations): string[] {
  const { opsPerSecond, p50Us, p99Us, nodesCpuUs = 0, diskReadsPerOperation = 0 } = operations;
  const times = [p50Us, p99Us, nodesCpuUs].map(formatDuration);
  return [name, formatNumber(opsPerSecond), ...times, formatNumber(diskReadsPerOperation)];
}

function formatCount(count: number): string {
  return count.toLocaleString('en-US');
}

function formatMegabytes(bytes: number): string {
  return `${formatNumber(bytes / 1e6)} MB`;
}
