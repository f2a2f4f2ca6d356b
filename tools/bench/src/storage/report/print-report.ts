/** The report as text: where it was measured, a table per size of values, and the figures to reach. */
import { describeFailures, describeOptions, describeSize } from '../../report/describe.ts';
import { formatDuration, formatMiB, formatNumber, formatSize } from '../../report/formatting.ts';
import { findRatio } from '../../report/ratios.ts';
import { describeTargets } from '../../report/targets.ts';
import type { Row } from './rows.ts';
import type { StorageReport } from './storage-report.ts';
import { type StorageTarget, targets } from './storage-targets.ts';

export function printReport(report: StorageReport, print: (line: string) => void): void {
  for (const valueBytes of new Set(report.rows.map((row) => row.valueBytes))) {
    print(`\nvalues of ${formatSize(valueBytes)}`);
    for (const line of describeSize(report.rows, valueBytes, head, (row) => describeRow(row, report))) print(line);
  }
  if (report.targets.length > 0) {
    print('\nfigures to reach');
    for (const line of describeTargets(report.targets, describeFigure)) print(line);
  }
  print('\noptions');
  for (const line of describeOptions(report.rows)) print(line);
  for (const name of report.refused) print(`refused: ${name}: nothing is durable on a file system in memory`);
  if (report.leftOut > 0) print(`late: ${report.leftOut} measurements of later rounds were left out`);
  for (const line of describeFailures(report.failures)) print(line);
}

const head = [
  '',
  'engine',
  'ops/s',
  'ours is',
  'figure',
  'p50',
  'p99',
  'w-amp',
  's-amp',
  'peak RSS',
  'VmHWM',
  'loop p99',
  'left',
];

function describeRow(row: Row, { ratios }: StorageReport): string[] {
  const show = (value: number | undefined, format: (value: number) => string): string =>
    value === undefined ? '' : format(value);
  const ratio = findRatio(ratios, { ...row, against: row.engine });
  return [
    row.engine,
    formatNumber(row.opsPerSecond),
    show(ratio, (value) => `${value.toFixed(2)} ×`),
    show(row.figure, (figure) => `${formatNumber(figure)} ${unitOf(row.workload)}`),
    show(row.p50Us, formatDuration),
    show(row.p99Us, formatDuration),
    show(row.writeAmplification, formatNumber),
    show(row.spaceAmplification, formatNumber),
    formatMiB(row.peakRssBytes),
    show(row.highWaterRssBytes, formatMiB),
    show(row.eventLoopDelayP99Ms, (value) => `${value.toFixed(1)} ms`),
    row.debt ?? '',
  ];
}

/** What the figure of a row is. */
const meanings: Readonly<Record<string, string>> = {
  'write-amplification': 'bytes written over bytes given',
  memory: 'resident set over the budget',
  'event-loop': '99th percentile of the delay of timers',
  recovery: 'opening after kill -9',
};

function unitOf(workload: string): string {
  return targets.find((target) => target.workload === workload)?.unit ?? '';
}

function describeFigure({ workload, against }: StorageTarget): string {
  return against === undefined ? (meanings[workload] ?? '') : `operations over those of ${against}`;
}
