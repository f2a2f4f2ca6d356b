/** The report of `npm run bench -- growth`, its targets, and its text. */
import { describeDuration, type Run } from '../report/describe.ts';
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

/** Each target is a figure at the largest size of a series, divided by that at the smallest. */
const figures = [
  { workload: 'put', must: 0.8, read: ({ put }: SizeResult) => put.opsPerSecond },
  { workload: 'get-cold', must: 0.8, read: ({ getCold }: SizeResult) => getCold.opsPerSecond },
  { workload: 'memory', must: 1.2, read: ({ memoryBytes }: SizeResult) => memoryBytes },
];

/** @param sizes rising within each series */
export function judgeGrowth(sizes: readonly SizeResult[]): TargetResult[] {
  return [...new Set(sizes.map(({ valueBytes }) => valueBytes))].flatMap((valueBytes) => {
    const [smallest, ...larger] = sizes.filter((size) => size.valueBytes === valueBytes);
    const largest = larger.at(-1);
    if (smallest === undefined || largest === undefined) return [];
    return figures.flatMap(({ workload, must, read }) => {
      const target: Target = { workload, valueBytes, must, aim: 1, unit: '×' };
      return judge([target], () => read(largest) / read(smallest));
    });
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
    `load: ${formatNumber(size.loadedPerSecond)} keys a second, ${formatNumber(size.writeAmplification)} bytes written for one stored`,
    `one node: ${formatMiB(size.memoryBytes)} of memory, ${formatMegabytes(size.diskBytes)} on disk`,
    ...restarts.map(
      ({ kind, servingSeconds, caughtUpSeconds, readBytes }) =>
        `restart after a ${kind === 'clean' ? 'clean stop' : 'crash'}: serves after ${servingSeconds.toFixed(1)} s, ` +
        `caught up after ${caughtUpSeconds.toFixed(1)} s and ${formatMegabytes(readBytes)} read`,
    ),
  ];
}

export function printConclusion(report: GrowthReport, print: (line: string) => void): void {
  if (report.targets.length > 0) {
    print('\nfigures to reach');
    for (const line of describeTargets(report.targets, () => 'largest size ÷ smallest')) print(line);
  }
  print(describeDuration(report));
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
