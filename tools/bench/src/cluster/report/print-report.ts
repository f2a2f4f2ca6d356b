/** The report as text: its tables, and after them the figures to reach. */
import { readDelayMs } from '../../measurement/slow-disk.ts';
import { describeFailures, describeOptions, describeSize } from '../../report/describe.ts';
import { formatDuration, formatNumber, formatSize } from '../../report/formatting.ts';
import { describeTargets } from '../../report/targets.ts';
import { describeColdData } from '../run/cold-data.ts';
import type { Table } from '../run/plan.ts';
import { findWorkload } from '../workloads/all-workloads.ts';
import type { ClusterReport, ClusterRow } from './cluster-report.ts';
import type { ClusterTarget } from './cluster-targets.ts';

export function describeTable(report: ClusterReport, { valueBytes, cold }: Table): string[] {
  const rows = report.rows.filter(({ workload }) => (findWorkload(workload).cold === true) === cold);
  return [
    `\nvalues of ${formatSize(valueBytes)}${cold ? `, ${readDelayMs} ms for each read of the disk` : ''}`,
    ...(cold ? [describeColdData(report.memoryBudgetMib)] : []),
    ...describeSize(rows, valueBytes, cold ? [...head, 'disk reads/op'] : head, (row) => describeRow(row, report)),
  ];
}

export function printConclusion(report: ClusterReport, print: (line: string) => void): void {
  if (report.targets.length > 0) {
    print('\nfigures to reach');
    for (const line of describeTargets(report.targets, describeFigure)) print(line);
  }
  print('\noptions');
  for (const line of describeOptions(report.rows)) print(line);
  for (const line of describeFailures(report.failures)) print(line);
  for (const { engine, install } of report.missing) print(`missing: ${engine}; this installs it: ${install}`);
  for (const { workload, install } of report.skipped) print(`skipped: ${workload}; it needs: ${install}`);
}

const head = ['', 'engine', 'ops/s', 'ours is', 'p50', 'p99', 'p99.9', 'nodes CPU/op', 'client CPU/op'];

function describeRow(row: ClusterRow, { ratios }: ClusterReport): string[] {
  const found = ratios.find(
    ({ workload, valueBytes, against }) =>
      workload === row.workload && valueBytes === row.valueBytes && against === row.engine,
  );
  const times = [row.p50Us, row.p99Us, row.p999Us, row.nodesCpuUs, row.clientCpuUs];
  return [
    row.engine,
    formatNumber(row.opsPerSecond),
    found === undefined ? '' : `${found.ratio.toFixed(2)} ×${found.void === true ? ' (void)' : ''}`,
    ...times.map((us) => (us === undefined ? '' : formatDuration(us))),
    ...(row.diskReadsPerOperation === undefined ? [] : [formatNumber(row.diskReadsPerOperation)]),
  ];
}

function describeFigure({ against, figure }: ClusterTarget): string {
  if (figure === 'memory') return "a node's memory for each watched key";
  if (figure === 'cpu') return `CPU time over that of ${against}`;
  return `${figure ?? 'operations'} over ${figure === undefined ? 'those' : 'that'} of ${against}`;
}
